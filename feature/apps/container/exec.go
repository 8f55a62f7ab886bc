package container

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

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
	cmd := exec.CommandContext(ctx, c.runtime.program, "--root", c.runtime.state,
		"exec", "--process", processFile, "--pid-file", pidFile, c.o.ID)
	// The command is killed, and not the runtime: if nobody waited for the command, the container could never end.
	cmd.Cancel = func() error {
		for range 100 {
			text, _ := os.ReadFile(pidFile)
			if pid, err := strconv.Atoi(string(text)); err == nil && pid > 1 {
				return unix.Kill(pid, unix.SIGKILL)
			}
			time.Sleep(10 * time.Millisecond) // the runtime is still starting it
		}
		return nil
	}
	output := &tail{}
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = output, output, 5*time.Second
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(string(output.last)))
	}
	return nil
}

// tail keeps the end of what is written to it.
type tail struct{ last []byte }

func (t *tail) Write(b []byte) (int, error) {
	const kept = 200
	t.last = append(t.last, b[max(0, len(b)-kept):]...)
	t.last = t.last[max(0, len(t.last)-kept):]
	return len(b), nil
}
