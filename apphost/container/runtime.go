package container

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// runtime is a program that starts containers by the OCI's runtime specification.
type runtime struct {
	program string
	state   string // folder for its state
}

// Runtime returns the name and version of the runtime that is installed.
func Runtime(ctx context.Context) (string, error) {
	r, err := findRuntime("")
	if err != nil {
		return "", err
	}
	out, err := exec.CommandContext(ctx, r.program, "--version").Output()
	if err != nil {
		return "", fmt.Errorf("%s --version: %w", r.program, err)
	}
	line, _, _ := strings.Cut(string(out), "\n")
	return strings.Replace(line, " version ", " ", 1), nil
}

// findRuntime prefers crun, which starts in half of the time. But crun refuses machines with cgroup version 1; runc works there.
func findRuntime(dir string) (runtime, error) {
	names := []string{"crun", "runc"}
	if !unified() {
		names = names[1:]
	}
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return runtime{path, filepath.Join(dir, "runtime")}, nil
		}
	}
	return runtime{}, fmt.Errorf("no container runtime is installed: install the package %s", strings.Join(names, " or "))
}

// unified reports whether this machine has only cgroup version 2.
func unified() bool {
	var s unix.Statfs_t
	return unix.Statfs("/sys/fs/cgroup", &s) == nil && s.Type == unix.CGROUP2_SUPER_MAGIC
}

func (r runtime) run(ctx context.Context, args ...string) error {
	_, err := r.command(ctx, args...).Output()
	return r.explain(args[0], err)
}

// end ends a container that a crash has left.
func (r runtime) end(ctx context.Context, id string) {
	_ = r.run(ctx, "delete", "--force", id) // it fails if there is none
}

func (r runtime) command(ctx context.Context, args ...string) *exec.Cmd {
	_ = os.Remove(r.log())
	return exec.CommandContext(ctx, r.program, append([]string{"--root", r.state, "--log", r.log(), "--log-format", "json"}, args...)...)
}

func (r runtime) log() string { return r.state + ".log" }

// create makes a container. Its processes write to out.
func (r runtime) create(ctx context.Context, o Options, pidFile string, out *os.File) error {
	c := r.command(ctx, "create", "--bundle", o.Dir, "--pid-file", pidFile, o.ID)
	c.Stdout, c.Stderr = out, out
	return r.explain("create", c.Run())
}

// explain takes the reason for an error from the runtime's log.
func (r runtime) explain(what string, err error) error {
	if err == nil {
		return nil
	}
	b, _ := os.ReadFile(r.log())
	text := ""
	for line := range strings.Lines(string(b)) {
		if fault := logged(line); fault != "" {
			text = fault
		}
	}
	// If the app itself can't be started, the customer needs the reason, without what runc writes before "exec:".
	if _, reason, ok := strings.Cut(text, "exec: "); ok {
		return fmt.Errorf("the app can't be started: %s", reason)
	}
	if strings.Contains(text, "executable") { // from crun
		return fmt.Errorf("the app can't be started: %s", text)
	}
	if text != "" {
		err = errors.New(text)
	}
	return fmt.Errorf("%s %s: %w", filepath.Base(r.program), what, err)
}

// logged returns the message of an error in a runtime's log, or "".
func logged(line string) string {
	var entry struct{ Level, Msg string }
	if json.Unmarshal([]byte(line), &entry) != nil || entry.Level != "error" {
		return ""
	}
	return entry.Msg
}

// plain returns the last output line of an app, as people should read it. If the kernel refuses to run the app's program, the last line is
// one of crun's JSON log, and plain returns the message in it.
func plain(line string) string {
	if fault := logged(line); strings.HasPrefix(fault, "exec container process") {
		return fault
	}
	return line
}
