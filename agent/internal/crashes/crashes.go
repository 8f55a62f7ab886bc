// Package crashes counts the agent's crashes across restarts, and decides whether it starts in safe mode.
//
// A run has crashed if it leaves something in the crash file. Go's runtime writes there after a panic, a fatal error or the SIGABRT of
// systemd's watchdog. A stop, a SIGKILL or a power cut leaves the file empty.
package crashes

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/files"
	"github.com/palisade/palisade/internal/util/text"
)

const (
	crashFile, historyFile = "crash.log", "crashes.json"

	maxCrashes = 3         // within window, for safe mode
	window     = time.Hour // also the length of safe mode
)

type crash struct {
	At    time.Time `json:"at"`
	Cause string    `json:"cause"`
}

// Recorder records a crash of this process. There must be only one at a time.
type Recorder struct {
	// SafeUntil is the end of safe mode; zero if the agent starts normally.
	SafeUntil time.Time

	dir    string
	log    *slog.Logger
	recent []crash
	output *os.File // nil if it could not be opened
}

// Start reads how the last runs have ended, and begins to record this one. It only logs errors, because the agent must also start with a
// full disk.
func Start(dataDir string, log *slog.Logger) *Recorder {
	r := &Recorder{dir: dataDir, log: log}
	if err := errors.Join(r.updateHistory(), r.openOutput()); err != nil {
		log.Warn("crashes may not be counted for safe mode", "err", err)
	}
	if len(r.recent) >= maxCrashes {
		r.SafeUntil = time.Now().Add(window)
	}
	return r
}

func (r *Recorder) updateHistory() error {
	path := filepath.Join(r.dir, historyFile)
	if data, err := os.ReadFile(path); err != nil || json.Unmarshal(data, &r.recent) != nil {
		r.recent = nil
	}
	last, crashed := readCrash(filepath.Join(r.dir, crashFile))
	if crashed && !slices.ContainsFunc(r.recent, func(c crash) bool { return c.At.Equal(last.At) }) {
		r.recent = append(r.recent[max(0, len(r.recent)-maxCrashes+1):], last)
	}
	r.recent = slices.DeleteFunc(r.recent, func(c crash) bool { return time.Since(c.At).Abs() > window })
	if !crashed {
		return nil
	}
	data, err := json.Marshal(r.recent)
	if err != nil {
		return err
	}
	return files.ReplaceBytes(path, data)
}

func readCrash(path string) (c crash, crashed bool) {
	const maxCause = 200
	f, err := os.Open(path)
	if err != nil {
		return c, false
	}
	defer f.Close()
	info, err := f.Stat()
	start, _ := io.ReadAll(io.LimitReader(f, maxCause))                             // what was read is enough
	if err != nil || len(start) == 0 || bytes.HasPrefix(start, []byte("SIGQUIT")) { // SIGQUIT is how an admin asks for the stacks
		return c, false
	}
	line, _, _ := bytes.Cut(bytes.TrimSpace(start), []byte("\n"))
	return crash{At: info.ModTime(), Cause: text.OneLine(string(line), ' ')}, true
}

func (r *Recorder) openOutput() (err error) {
	if r.output, err = os.OpenFile(filepath.Join(r.dir, crashFile), os.O_CREATE|os.O_TRUNC|os.O_APPEND|os.O_WRONLY, 0o600); err != nil {
		return err
	}
	return debug.SetCrashOutput(r.output, debug.CrashOptions{})
}

// Close ends the recording after an orderly stop. It forgets all crashes, so an admin's restart ends safe mode.
func (r *Recorder) Close() error {
	return errors.Join(debug.SetCrashOutput(nil, debug.CrashOptions{}), r.output.Close(),
		os.RemoveAll(filepath.Join(r.dir, crashFile)), os.RemoveAll(filepath.Join(r.dir, historyFile)))
}

// Problem returns the check that reports safe mode.
func (r *Recorder) Problem() feature.Problem {
	return feature.Problem{
		Code: "safe_mode", Severity: fsm.Critical,
		Advice: "Find the cause in this node's log. If it is a feature, add that to node.disabled_features. Then restart the agent.",
		Look: func(now time.Time) string {
			if !now.Before(r.SafeUntil) {
				return ""
			}
			return fmt.Sprintf("the agent has crashed %d times within an hour (%s), so it runs only blocks and restrictions until %s",
				len(r.recent), r.recent[len(r.recent)-1].Cause, r.SafeUntil.UTC().Format(time.RFC3339))
		},
	}
}
