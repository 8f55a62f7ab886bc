// Package sandbox parses untrusted input in a short-lived child process, without capabilities and with limits on memory and time. See
// DESIGN.md.
package sandbox

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

var (
	// ErrAborted means that the input has made the child exceed a limit or crash. Another try would end the same way.
	ErrAborted = errors.New("the parser was aborted")
	// ErrUnavailable means that the child could not run, whatever its input.
	ErrUnavailable = errors.New("the parser's process can't run")
)

// Job is a function that runs in a child process. Args and Result are encoded with gob, so only their exported fields arrive.
type Job[Args, Result any] struct {
	Name        string // the child's argv[0]; unique in the program
	MemoryBytes uint64 // address space that the child may add to what it has at its start
	ResultBytes int    // size of the largest encoded result
	Timeout     time.Duration
	// Dir is the child's working directory. Without one, the child can't open any file or socket.
	Dir string
	Do  func(args Args, input io.Reader) (Result, error)
}

// The child writes ready once it is confined, and a response when it is done.
const ready = "ready\n"

type response[Result any] struct {
	Result Result
	Error  string
}

// Run calls Do in a child process and waits for it. An error wraps ErrAborted or ErrUnavailable, or else has the text of Do's error.
// The caller limits how many children run at once.
func (j Job[Args, Result]) Run(ctx context.Context, args Args, input []byte) (Result, error) {
	var answer response[Result]
	output, err := j.execute(ctx, args, input)
	if err != nil {
		return answer.Result, err
	}
	if err := gob.NewDecoder(bytes.NewReader(output)).Decode(&answer); err != nil {
		return answer.Result, fmt.Errorf("%w: its result can't be decoded: %w", ErrAborted, err)
	}
	if answer.Error != "" {
		return answer.Result, errors.New(answer.Error)
	}
	return answer.Result, nil
}

// execute returns the child's encoded response.
func (j Job[Args, Result]) execute(ctx context.Context, args Args, input []byte) ([]byte, error) {
	var request bytes.Buffer
	if err := gob.NewEncoder(&request).Encode(args); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	limited, cancel := context.WithTimeout(ctx, j.Timeout)
	defer cancel()
	// Unlike the program's path, this link leads to the running build even after an upgrade has replaced the file.
	cmd := exec.CommandContext(limited, "/proc/self/exe")
	cmd.Args = []string{j.Name}
	// Our own environment may have secrets. In a build with cgo, each thread's malloc arena would take 64 MiB of the limit.
	cmd.Env = []string{"GOMAXPROCS=1", "GOTRACEBACK=none", "MALLOC_ARENA_MAX=1", "GORACE=atexit_sleep_ms=0"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	stdout, stderr := &limitedBuffer{limit: j.ResultBytes}, &limitedBuffer{limit: 1 << 10}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = io.MultiReader(&request, bytes.NewReader(input)), stdout, stderr
	if j.Dir != "" {
		dir, err := os.Open(j.Dir) // without capabilities, root may be unable to follow the path
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
		defer dir.Close()
		cmd.ExtraFiles, cmd.Args = []*os.File{dir}, append(cmd.Args, withDir)
	}

	err := runUnprivileged(cmd)
	output, confined := bytes.CutPrefix(stdout.buffer.Bytes(), []byte(ready))
	complaint := stderr.buffer.String()
	firstLine, _, _ := strings.Cut(complaint, "\n")
	reason := strings.TrimSuffix(fmt.Sprintf("%v: %s", err, firstLine), ": ")
	switch {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, ctx.Err())
	case !confined || terminated(cmd.ProcessState):
		return nil, fmt.Errorf("%w: %s", ErrUnavailable, reason)
	case stdout.exceeded:
		return nil, fmt.Errorf("%w: its result is larger than %d MiB", ErrAborted, j.ResultBytes>>20)
	case err == nil:
		return output, nil
	case limited.Err() != nil:
		return nil, fmt.Errorf("%w: it took longer than %s", ErrAborted, j.Timeout)
	case strings.Contains(complaint, "out of memory") || strings.Contains(complaint, "allocate"):
		return nil, fmt.Errorf("%w: it needed more than %d MiB of memory", ErrAborted, j.MemoryBytes>>20)
	}
	return nil, fmt.Errorf("%w: %s", ErrAborted, reason)
}

// terminated reports whether a child was told to end. systemd and terminals signal all processes of an agent that they stop.
func terminated(state *os.ProcessState) bool {
	status, _ := state.Sys().(syscall.WaitStatus)
	return status.Signal() == syscall.SIGTERM || status.Signal() == syscall.SIGINT
}

// limitedBuffer discards what exceeds its limit.
type limitedBuffer struct {
	buffer   bytes.Buffer
	limit    int
	exceeded bool
}

func (b *limitedBuffer) Write(p []byte) (int, error) {
	room := b.limit - b.buffer.Len()
	b.exceeded = b.exceeded || len(p) > room
	b.buffer.Write(p[:min(len(p), room)])
	return len(p), nil
}
