package sandbox

import (
	"bufio"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// The argument withDir tells a child that the descriptor dirFD is its working directory.
const withDir, dirFD = "--dir", 3

// ServeIfChild does the job and exits if Run has started this process for it. Call it from an init function of the job's package, so
// that it works in every program that has the package.
func (j Job[Args, Result]) ServeIfChild() {
	if len(os.Args) == 0 || os.Args[0] != j.Name {
		return
	}
	if err := j.serve(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func (j Job[Args, Result]) serve() error {
	// Fail closed: a child that is not confined reads no input.
	if err := errors.Join(checkUnprivileged(), limitMemory(j.MemoryBytes), limitFiles()); err != nil {
		return err
	}
	if _, err := os.Stdout.WriteString(ready); err != nil {
		return err
	}
	var args Args
	input := bufio.NewReader(os.Stdin) // or gob would read ahead into a buffer of its own
	if err := gob.NewDecoder(input).Decode(&args); err != nil {
		return err
	}
	result, err := j.Do(args, input)
	answer := response[Result]{Result: result}
	if err != nil {
		answer = response[Result]{Error: err.Error()}
	}
	return gob.NewEncoder(os.Stdout).Encode(answer)
}

func limitMemory(bytes uint64) error {
	// The agent's protection from the OOM killer is inherited. Some containers forbid this write; the limit below holds there too.
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0)
	statm, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return err
	}
	var pages uint64
	if _, err := fmt.Sscan(string(statm), &pages); err != nil {
		return fmt.Errorf("read /proc/self/statm: %w", err)
	}
	debug.SetMemoryLimit(int64(bytes / 2)) // so that garbage alone does not reach the limit
	return errors.Join(lowerLimit(unix.RLIMIT_AS, pages*uint64(os.Getpagesize())+bytes*raceFactor), lowerLimit(unix.RLIMIT_CORE, 0))
}

func limitFiles() error {
	if slices.Contains(os.Args, withDir) {
		return unix.Fchdir(dirFD)
	}
	time.Sleep(time.Nanosecond) // the runtime opens its poller with the first timer
	return lowerLimit(unix.RLIMIT_NOFILE, 0)
}

func lowerLimit(resource int, value uint64) error {
	var old unix.Rlimit
	if err := unix.Getrlimit(resource, &old); err != nil {
		return os.NewSyscallError("getrlimit", err)
	}
	value = min(value, old.Max)
	return os.NewSyscallError("setrlimit", unix.Setrlimit(resource, &unix.Rlimit{Cur: value, Max: value}))
}
