// Package container runs one app with runc or crun, whichever is installed: with limits, a writable root, and no rights over its host. The
// container has no network until the caller puts a device into its network namespace, between Create and Start.
package container

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/apphost/hostapi"
)

// Shift is added to every user and group id of a container, so that its root is an unprivileged user on the host. The ids are above those
// that useradd, systemd and Docker give.
const Shift = 1_900_000_000

// Program is the part of an image's config that says how to start and stop the app.
type Program struct {
	Args []string // entry point and arguments
	Env  []string // NAME=VALUE; later ones win
	Dir  string
	User string // name or id, and maybe ":" and a group
	Stop string // the signal that asks it to end, "" for SIGTERM
}

// Options of a container.
type Options struct {
	ID    string // letters, digits, "-" and "_"
	Dir   string // for the container's files. Everybody needs x permission on its parents: the container's root is unprivileged
	Image string // folder with the image's files; they are not changed, so containers can share them
	Program
	Limits  hostapi.Limits
	DNS     string                // address of the name server
	Address netip.Addr            // to which the container's host name resolves; by default one of its loopback
	Names   map[string]netip.Addr // more host names that the app can resolve
	Folders map[string]string     // folders of this machine that the app can write to, by their path in the container
	Volume  Volume                // has the Folders, if they are on a volume. It is thawed while the app is being stopped
	Files   map[string][]byte     // contents of read-only files, by their path in the container
	Output  func(s string)        // is called with each line that the app writes, by one goroutine at a time
}

// Container is a created container.
type Container struct {
	o       Options
	runtime runtime
	init    *os.Process
	output  *output
	disk    disk
	process specs.Process // of the app

	done chan struct{} // closed when the app has ended and exit is set
	exit error
	code int
}

// Create prepares a container and its namespaces. The app does not run yet. Files that it wrote in an earlier container with the same Dir
// are still there.
func Create(ctx context.Context, o Options) (_ *Container, err error) {
	r, err := findRuntime(o.Dir)
	if err != nil {
		return nil, err
	}
	// The runtime ends after it has created the container. Its child, the app, must then become a child of this process, which can wait for
	// it.
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("become the reaper of containers: %w", err)
	}
	if o.Folders, err = resolveFolders(o); err != nil {
		return nil, err
	}
	r.end(ctx, o.ID) // a crash may have left a container with this id
	c := &Container{o: o, runtime: r, disk: disk{dir: o.Dir}, done: make(chan struct{})}
	if err := c.disk.mount(ctx, o.Image, o.Limits.Disk); err != nil {
		return nil, err
	}
	defer func() { //nolint:contextcheck // it is deleted although ctx may have ended
		if err != nil {
			err = errors.Join(err, c.Delete())
		}
	}()
	s, err := spec(o, c.disk.root())
	if err != nil {
		return nil, err
	}
	files, err := c.stageFiles()
	if err != nil {
		return nil, err
	}
	s.Mounts = append(s.Mounts, files...) // last, because a file may be inside the volume
	b, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(o.Dir, "config.json"), b, 0o600); err != nil {
		return nil, err
	}
	c.process = *s.Process
	if c.output, err = newOutput(int(s.Process.User.UID)+Shift, o.Output); err != nil {
		return nil, err
	}
	pidFile := filepath.Join(o.Dir, "pid")
	if err := r.create(ctx, o, pidFile, c.output.in); err != nil {
		return nil, err
	}
	text, err := os.ReadFile(pidFile)
	if err != nil {
		return nil, err
	}
	pid, err := strconv.Atoi(string(text))
	if err != nil {
		return nil, err
	}
	if c.init, err = os.FindProcess(pid); err != nil {
		return nil, err
	}
	go c.wait()
	_ = unix.Unmount(c.disk.staging(), unix.MNT_DETACH) // it fails if there are no files; Delete tries again
	return c, nil
}

// Namespace is the path of the container's network namespace. It is valid while the app runs.
func (c *Container) Namespace() string { return fmt.Sprintf("/proc/%d/ns/net", c.init.Pid) }

// Start runs the app.
func (c *Container) Start(ctx context.Context) error {
	return c.runtime.run(ctx, "start", c.o.ID)
}

// Done is closed when the app has ended.
func (c *Container) Done() <-chan struct{} { return c.done }

// Err says why the app has ended, in one line for people. Call it after Done is closed.
func (c *Container) Err() error { return c.exit }

// ExitCode returns the app's exit code; after a signal, 128 plus its number, as shells do. Call it after Done is closed.
func (c *Container) ExitCode() int { return c.code }

func (c *Container) wait() {
	defer close(c.done)
	state, err := c.init.Wait()
	if c.code = state.ExitCode(); err == nil {
		if w, ok := state.Sys().(syscall.WaitStatus); ok && w.Signaled() {
			c.code = 128 + int(w.Signal())
		}
	}
	last := plain(c.output.last())
	limits := c.o.Limits
	switch {
	case err != nil:
		c.exit = fmt.Errorf("wait for the app: %w", err)
	case c.MemoryKills() > 0:
		c.exit = fmt.Errorf("the app needed more than its %d MiB of memory", limits.Memory>>20)
	case c.disk.full():
		c.exit = fmt.Errorf("the app has filled its disk of %d MiB: %s", limits.Disk>>20, last)
	case last == "":
		c.exit = fmt.Errorf("the app ended without output (%s)", describe(state))
	default:
		c.exit = fmt.Errorf("the app ended (%s): %s", describe(state), last)
	}
}

// describe says how a process ended. An exit code above 128 mostly comes from a shell: 128 plus the number of the signal that ended its
// command.
func describe(s *os.ProcessState) string {
	if w, ok := s.Sys().(syscall.WaitStatus); ok && w.Signaled() {
		return "signal " + unix.SignalName(w.Signal())
	}
	return fmt.Sprintf("exit code %d", s.ExitCode())
}

// Delete kills the app and removes the container. What the app has written stays in Dir for the next container.
func (c *Container) Delete() error {
	if c.init != nil {
		_ = c.init.Kill()
		c.awaitEnd()
	}
	if c.output != nil {
		c.output.close()
	}
	err := c.runtime.run(context.Background(), "delete", "--force", c.o.ID)
	for path := range c.o.Files {
		c.removeMountPoint(path)
	}
	return errors.Join(err, c.disk.unmount())
}

// End kills what is left of a container after the process that created it has crashed. What the app has written stays.
func End(ctx context.Context, id, dir string) {
	if r, err := findRuntime(dir); err == nil {
		r.end(ctx, id)
	}
}

// Remove does what End does, and deletes the container's Dir with all that the app wrote.
func Remove(ctx context.Context, id, dir string) error {
	End(ctx, id, dir)
	if err := (disk{dir: dir}).unmount(); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}
