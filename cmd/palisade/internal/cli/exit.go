package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/util/errtext"
	"github.com/palisade/palisade/internal/util/jsonescape"
	"github.com/palisade/palisade/internal/util/when"
)

// Exit codes. Scripts rely on them, so they must not change.
const (
	ExitOK          = 0
	ExitOther       = 1
	ExitUsage       = 2
	ExitRefused     = 3
	ExitUnavailable = 4
	ExitUnknown     = 5
	ExitUnconfirmed = 6
	ExitNotCutOff   = 7
	ExitDrift       = 8
)

// UnconfirmedError says that a write is committed, but some live node did not confirm it in time. The result was printed.
type UnconfirmedError struct{ Nodes []string }

func (e *UnconfirmedError) Error() string {
	return "committed, but not confirmed in time by every live node: " + strings.Join(e.Nodes, ", ")
}

// LiftedError is returned if the idempotency key belongs to a block that was lifted or has ended, so nothing is blocked. The block was
// printed before.
type LiftedError struct{ Block, State string }

func (e *LiftedError) Error() string {
	return fmt.Sprintf("nothing is blocked: this key made %s before, which is %s since. To block again, use another key", e.Block, e.State)
}

// NotCutOffError says that a block is committed, but not in force for some of its VMs. The result was printed.
type NotCutOffError struct {
	VMs       []client.NotCutOff
	Condition string // what the block makes of a VM, such as "cut off" or "protected"
}

func (e NotCutOffError) Error() string {
	const limit = 5
	var lines []string
	for _, vm := range e.VMs[:min(len(e.VMs), limit)] {
		lines = append(lines, fmt.Sprintf("%s is NOT %s yet: it runs on %s; %s", cmp.Or(vm.Name, vm.VM), e.Condition, vm.Node, vm.Why))
	}
	if more := len(e.VMs) - limit; more > 0 {
		lines = append(lines, fmt.Sprintf("nor are %d more VMs", more))
	}
	return strings.Join(lines, "\n")
}

// CutsNobodyError says that a block is in force, but that its target has no VM now. The result was printed.
type CutsNobodyError string

func (e CutsNobodyError) Error() string { return string(e) }

// SeveralError holds the errors of a command that was given several names. The last error decides the exit code, because a command stops at
// an error that would repeat for the next name.
type SeveralError []error

func (e SeveralError) Error() string { return errors.Join(e...).Error() }

func (e SeveralError) Unwrap() []error { return e }

// exitCoder is the error of a feature's command that has an exit code of its own.
type exitCoder interface {
	error
	CommandExitCode() int // not ExitCode, which errors of kong and of child processes have, too
}

// HasType reports whether an error, or one that it wraps, has the type E.
func HasType[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

// IsNotFound reports whether the fleet refused a request because it does not have the object.
func IsNotFound(err error) bool {
	p, ok := errors.AsType[*client.Problem](err)
	return ok && p.Status == http.StatusNotFound
}

// ExitCode returns the exit code for a command's error, which may be nil.
func ExitCode(err error) int {
	if several, ok := errors.AsType[SeveralError](err); ok {
		err = several[len(several)-1]
	}
	if own, ok := errors.AsType[exitCoder](err); ok {
		return own.CommandExitCode()
	}
	var problem *client.Problem
	switch {
	case err == nil:
		return ExitOK
	case HasType[UsageError](err):
		return ExitUsage
	case HasType[*LiftedError](err):
		return ExitRefused
	case HasType[NotCutOffError](err), HasType[NotLiftedError](err), HasType[CutsNobodyError](err):
		return ExitNotCutOff
	case HasType[*UnconfirmedError](err):
		return ExitUnconfirmed
	case HasType[*client.UnknownError](err):
		return ExitUnknown
	case errors.As(err, &problem):
		switch {
		case problem.Status == http.StatusServiceUnavailable:
			return ExitUnavailable
		case problem.Status == http.StatusGatewayTimeout:
			return ExitUnknown
		case problem.Status >= 400 && problem.Status < 500:
			return ExitRefused
		}
	case HasType[*client.ConnectError](err), HasType[*net.OpError](err), errors.Is(err, client.ErrNoAnswer):
		return ExitUnavailable
	}
	return ExitOther
}

// Fail prints an error as text or JSON, and returns the exit code.
func (g *Globals) Fail(stderr io.Writer, err error) int {
	code := ExitCode(err)
	if g.JSON() {
		if code != ExitUnconfirmed && code != ExitNotCutOff && code != ExitDrift { // the document on standard output already shows the problem
			enc := json.NewEncoder(jsonescape.Writer{To: stderr})
			enc.SetEscapeHTML(false)
			enc.SetIndent("", "  ")
			_ = enc.Encode(problemFor(err, code))
		}
		return code
	}
	said := when.Brief(errtext.Plain(message(err, g.Names)))
	if IsTerminal(stderr) {
		said = actors.InText(said)
	}
	fmt.Fprintln(stderr, "palisade:", Clean(said))
	return code
}

// message returns the text of an error for people: a problem's detail, and the errors that the detail does not mention. names has the names
// Of the command's flags.
func message(err error, names TypedNames) string {
	if batch, ok := errors.AsType[*batchError](err); ok {
		return batch.message(names)
	}
	if several, ok := errors.AsType[SeveralError](err); ok {
		var lines []string
		for _, e := range several {
			lines = append(lines, message(e, names))
		}
		return strings.Join(lines, "\n")
	}
	if refused, ok := errors.AsType[*RefusedError](err); ok {
		return refused.Error()
	}
	if unknown, ok := errors.AsType[*client.UnknownError](err); ok {
		if unknown.Key == "" || names["key"] == "" {
			return (&client.UnknownError{Err: unknown.Err}).Error()
		}
		return unknown.Error() + "\nTry again with: --key " + unknown.Key
	}
	if errors.Is(err, context.Canceled) {
		return "interrupted"
	}
	if text := untrusted(err); text != "" {
		return text
	}
	problem, ok := errors.AsType[*client.Problem](err)
	if !ok {
		return err.Error() + advice(err, os.Geteuid())
	}
	var b strings.Builder
	b.WriteString(names.Rewrite(problem.Detail))
	if hint, ok := strings.CutPrefix(err.Error(), problem.Detail+"; "); ok { // added by the command
		b.WriteString("; " + hint)
	}
	for _, f := range problem.Errors {
		if !strings.Contains(problem.Detail, f.Message) {
			b.WriteString("\n  " + names.Rewrite(f.Location+": "+f.Message))
		}
	}
	if problem.Code != "" {
		fmt.Fprintf(&b, " [%s]", problem.Code)
	}
	if problem.Code == wire.CodeKeyUsed {
		b.WriteString("\nIf that was this same change, sent before, it is done.")
	}
	if strings.HasPrefix(problem.Detail, "target.vm: no VM has") || strings.HasPrefix(problem.Detail, "target.prefix: ") &&
		strings.Contains(problem.Detail, " IPv4 or IPv6 address") {
		b.WriteString("\nAn account is a target with --account, a list with --list.")
	}
	return b.String()
}

// advice returns a hint for the user with this id on an error that did not come from the fleet, or "".
func advice(err error, uid int) string {
	connect, denied := HasType[*client.ConnectError](err), errors.Is(err, fs.ErrPermission) && uid != 0
	switch {
	case connect && denied:
		return "\nRun it as root, or call a node with --server and a token."
	case denied:
		return "\nRun it as root."
	case connect && errors.Is(err, fs.ErrNotExist):
		return "\nIs the agent running there? --socket and --server say which one is called." +
			"\nIf this machine is not a node yet: palisade init forms a new fleet, and palisade join TOKEN joins one."
	case connect:
		return "\nIs the agent running there? --socket and --server say which one is called."
	}
	return ""
}

// untrusted returns the message for a server certificate that is not trusted, or "" for any other error.
func untrusted(err error) string {
	failed, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok {
		return ""
	}
	return fmt.Sprintf("nothing was sent: the server's certificate is not trusted (%v)\n", failed.Err) +
		"Name the CA that issued it with --ca FILE; \"palisade keys ca show --pem\" on a node prints the fleet's CA."
}

// problemFor returns the error as a problem document. The status is 504 if the outcome is unknown, and 0 for other errors that did not come
// from the API.
func problemFor(err error, code int) *client.Problem {
	if batch, ok := errors.AsType[*batchError](err); ok {
		p := *problemFor(batch.Unwrap(), code)
		p.Detail = batch.Error()
		return &p
	}
	if several, ok := errors.AsType[SeveralError](err); ok && len(several) > 1 {
		p := *problemFor(several[len(several)-1], code)
		p.Detail = several.Error()
		return &p
	}
	var unknown *client.UnknownError
	var problem *client.Problem
	switch {
	case errors.As(err, &unknown):
		return &client.Problem{Type: "urn:palisade:problem:outcome_unknown", Title: "Outcome unknown", Code: "outcome_unknown",
			Status: http.StatusGatewayTimeout, Detail: errtext.Plain(unknown.Error()), Instance: unknown.Key}
	case errors.As(err, &problem):
		return problem
	}
	p := &client.Problem{Type: "about:blank", Title: "Error", Code: "error", Detail: errtext.Plain(err.Error())}
	switch code {
	case ExitUsage:
		p.Title, p.Code = "Wrong usage", "usage"
	case ExitUnavailable:
		p.Title, p.Code, p.Detail = "Cannot connect", "cannot_connect", cmp.Or(untrusted(err), p.Detail)
	}
	return p
}

// UsageError is the error of a command line that can't be parsed, or whose arguments don't go together.
type UsageError struct{ Err error }

func (e UsageError) Error() string { return e.Err.Error() }

func (e UsageError) Unwrap() error { return e.Err }

// Usagef returns a UsageError with a formatted text.
func Usagef(format string, args ...any) error { return UsageError{Err: fmt.Errorf(format, args...)} }

// RefusedError says that some elements of a bulk request were refused. The refusals were printed before.
type RefusedError struct {
	Refused, Of int
	First       *client.Problem
}

// Error implements error.
func (e *RefusedError) Error() string {
	return fmt.Sprintf("%d of %s refused", e.Refused, Count(e.Of, "element"))
}

// Unwrap gives the first refusal.
func (e *RefusedError) Unwrap() error { return e.First }

// NotLiftedError says that a block is lifted, but that the nodes of VMs may still enforce it. The result was printed.
type NotLiftedError struct {
	VMs       []client.StillBlocked
	Condition string // as in NotCutOffError
}

func (e NotLiftedError) Error() string {
	var lines []string
	for _, vm := range e.VMs {
		lines = append(lines, fmt.Sprintf("%s may still be %s: it runs on %s; %s", cmp.Or(vm.Name, vm.VM), e.Condition, vm.Node, vm.Why))
	}
	return FirstOf(lines)
}

// IsAbsent reports whether a look-up found nothing that the caller may see, or the word can't be the name of such an object.
func IsAbsent(err error) bool {
	p, ok := errors.AsType[*client.Problem](err)
	return ok && p.Code != wire.CodeAmbiguous &&
		slices.Contains([]int{http.StatusNotFound, http.StatusForbidden, http.StatusUnprocessableEntity}, p.Status)
}
