package cli

import (
	"slices"
	"strings"

	"github.com/palisade/palisade/httpapi/client"
)

// batchError says what became of each target of a command that has failed for at least one of them.
type batchError struct {
	errs    []error
	targets []string // of errs

	done, failed, unknown, skipped []string

	unchanged bool // the errors were found before the first change
	dryRun    bool
}

// isCommitted reports whether a change was made, even if it does not have its full effect yet.
func isCommitted(err error) bool {
	return slices.Contains([]int{ExitOK, ExitUnconfirmed, ExitNotCutOff}, ExitCode(err))
}

func (e *batchError) record(target string, err error) {
	if err != nil {
		e.errs, e.targets = append(e.errs, err), append(e.targets, target)
	}
	switch {
	case isCommitted(err):
		e.done = append(e.done, target)
	case ExitCode(err) == ExitUnknown:
		e.unknown = append(e.unknown, target)
	default:
		e.failed = append(e.failed, target)
	}
}

// stopped reports whether the last error would repeat for the next target, as a lost quorum does.
func (e *batchError) stopped() bool {
	if len(e.errs) == 0 {
		return false
	}
	last := e.errs[len(e.errs)-1]
	return !isCommitted(last) && ExitCode(last) != ExitRefused
}

// Unwrap returns the error that decides the exit code. That code says "committed" only if it is true of all targets.
func (e *batchError) Unwrap() error {
	for _, err := range slices.Backward(e.errs) {
		if !isCommitted(err) {
			return err
		}
	}
	return slices.MaxFunc(e.errs, func(a, b error) int { return ExitCode(a) - ExitCode(b) })
}

func (e *batchError) Error() string { return e.message(nil) }

func (e *batchError) message(names TypedNames) string {
	var lines []string
	for i, err := range e.errs {
		line := e.targets[i] + ": " + message(err, names)
		if HasType[*client.UnknownError](err) && names["key"] != "" {
			line += " (for " + e.targets[i] + " alone)"
		}
		lines = append(lines, line)
	}
	if e.unchanged || e.dryRun {
		return strings.Join(append(lines, "nothing was done, for any of the targets"), "\n")
	}
	list := func(label string, targets []string) {
		if len(targets) > 0 {
			lines = append(lines, label+": "+strings.Join(targets, " "))
		}
	}
	list("done", e.done)
	list("failed", e.failed)
	list("outcome unknown", e.unknown)
	list("not tried", e.skipped)
	return strings.Join(lines, "\n")
}
