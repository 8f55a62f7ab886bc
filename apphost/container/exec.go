package container

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

// Exec runs a command in the container, with the app's user, variables and limits. It returns an error with the end of the command's
// output unless the command succeeds. The command is killed when ctx ends. Only one may run at a time.
func (c *Container) Exec(ctx context.Context, args []string) error {
	process := c.process
	process.Args = args
	text, err := json.Marshal(process)
	if err != nil {
		return err
	}
	processFile, pidFile := filepath.Join(c.o.Dir, "exec.json"), filepath.Join(c.o.Dir, "exec.pid")
	if old, _ := os.ReadFile(processFile); string(old) != string(text) {
		if err := os.WriteFile(processFile, text, 0o600); err != nil {
			return err
		}
	}
	_ = os.Remove(pidFile) // there is none before the first command
	cmd, output := c.runtime.exec(ctx, c.o.ID, processFile, pidFile), &tail{}
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(string(output.last)))
	}
	return nil
}

// exec returns the command that starts another process in a container.
func (r runtime) exec(ctx context.Context, id, processFile, pidFile string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, r.program, "--root", r.state, "exec", "--process", processFile, "--pid-file", pidFile, id)
	// The command is killed, and not the runtime: if nobody waited for the command, the container could never end.
	cmd.Cancel = func() error {
		for range 100 {
			text, _ := os.ReadFile(pidFile)
			if pid, err := strconv.Atoi(string(text)); err == nil && pid > 1 {
				// Its children are in its process group. With crun, the command does not lead that group.
				if group, err := unix.Getpgid(pid); err == nil && group > 1 && group != unix.Getpgrp() {
					return unix.Kill(-group, unix.SIGKILL)
				}
				return unix.Kill(pid, unix.SIGKILL)
			}
			time.Sleep(10 * time.Millisecond) // the runtime is still starting it
		}
		return nil
	}
	cmd.WaitDelay = 5 * time.Second
	return cmd
}

// Command is a command for a running container, which another process may have created. It has the app's user, variables and limits.
type Command struct {
	ID, Dir        string // as in Options
	Args           []string
	Stdout, Stderr io.Writer // are written concurrently
	User           string    // as in Program; "" for the app's user
	// Input writes the standard input; nil for none. If it fails, the command is killed without seeing the end of its input.
	Input func(context.Context, io.Writer) error
}

// Run returns the exit code once all output is written. The command is killed when ctx ends, or a write fails.
func (c Command) Run(ctx context.Context) (int, error) {
	r, err := findRuntime(c.Dir)
	if err != nil {
		return 0, err
	}
	scratch, err := os.MkdirTemp(c.Dir, "exec-")
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	processFile := filepath.Join(scratch, "process.json")
	user, err := c.writeProcess(processFile)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	cmd := r.exec(ctx, c.ID, processFile, filepath.Join(scratch, "pid"))
	if c.Input != nil {
		out, in, err := os.Pipe()
		if err != nil {
			return 0, err
		}
		defer out.Close()
		defer in.Close()
		_ = out.Chown(user, -1) // only needed to open /dev/stdin by name
		cmd.Stdin = out
		go func() {
			if err := c.Input(ctx, in); err != nil {
				cancel(fmt.Errorf("its input is incomplete: %w", err))
				return
			}
			_ = in.Close()
		}()
	}
	stdout, awaitStdout, err := outputPipe(ctx, user, c.Stdout, cancel)
	if err != nil {
		return 0, err
	}
	stderr, awaitStderr, err := outputPipe(ctx, user, c.Stderr, cancel)
	if err != nil {
		awaitStdout()
		return 0, err
	}
	cmd.Stdout, cmd.Stderr = stdout, stderr
	err = cmd.Run()
	awaitStdout()
	awaitStderr()
	if code := cmd.ProcessState.ExitCode(); code >= 0 {
		return code, context.Cause(ctx)
	}
	return 0, cmp.Or(context.Cause(ctx), err)
}

// writeProcess describes the command for the runtime, and returns the id that its user has on this machine.
func (c Command) writeProcess(file string) (user int, _ error) {
	text, err := os.ReadFile(filepath.Join(c.Dir, "config.json"))
	if err != nil {
		return 0, err
	}
	config := specs.Spec{Process: &specs.Process{}}
	if err := json.Unmarshal(text, &config); err != nil {
		return 0, err
	}
	config.Process.Args = c.Args
	if c.User != "" {
		if err := setUser(config.Process, disk{dir: c.Dir}.root(), c.User); err != nil {
			return 0, err
		}
	}
	if text, err = json.Marshal(config.Process); err != nil {
		return 0, err
	}
	return int(config.Process.User.UID) + Shift, os.WriteFile(file, text, 0o600)
}

// outputPipe returns a pipe that is copied to w until ctx ends, and a function that closes it and waits for the rest. The pipes of
// exec.Cmd would drop what a slow w has not taken within WaitDelay.
func outputPipe(ctx context.Context, user int, w io.Writer, failed func(error)) (_ *os.File, await func(), _ error) {
	out, in, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	_ = in.Chown(user, -1) // only needed to open /dev/stdout by name
	context.AfterFunc(ctx, func() { _ = out.Close() })
	done := make(chan struct{})
	go func() {
		defer close(done)
		if _, err := io.Copy(w, out); err != nil {
			failed(err)
		}
	}()
	return in, func() {
		_ = in.Close()
		<-done
	}, nil
}

// tail keeps the end of what is written to it.
type tail struct{ last []byte }

func (t *tail) Write(b []byte) (int, error) {
	const kept = 200
	t.last = append(t.last, b[max(0, len(b)-kept):]...)
	t.last = t.last[max(0, len(t.last)-kept):]
	return len(b), nil
}
