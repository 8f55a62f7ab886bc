package uninstall

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/util/loop"
)

// Node says where a node has its files.
type Node struct {
	Config, DataDir, Socket string
	Service                 bool // the config is the one that the package's service reads
	// Backups are the steps for the node's backups. They follow the stop of the agent, which could otherwise make a new key.
	Backups []Step
}

// Steps returns the steps that remove the node from this machine. Each can be repeated, and the config and the program go last, so that a
// removal that broke off can be run again.
func (n Node) Steps(ctx context.Context) []Step {
	var steps []Step
	command := func(argv ...string) {
		steps = append(steps, Step{Text: "run " + strings.Join(argv, " "), Do: func() error { return run(ctx, argv...) }})
	}
	if n.Service && exists("/run/systemd/system") && run(ctx, "systemctl", "cat", "palisade.service") == nil {
		command("systemctl", "disable", "--now", "palisade.service")
		if run(ctx, "systemctl", "is-active", "palisade-pins.service") == nil {
			command("systemctl", "stop", "palisade-pins.service")
		}
	} else {
		steps = append(steps, stopAgent(ctx, n.Socket))
	}
	steps = append(steps, n.Backups...)
	steps = append(steps,
		Step{Text: "remove Palisade's interfaces, programs and routing rules from the kernel", Do: cleanNetwork},
		deleteTables(), // after the tunnels, which they protect
		deleteData(n.DataDir))
	if exists(n.Config) {
		steps = append(steps, Step{Text: "delete " + n.Config, Do: func() error { return os.Remove(n.Config) }})
	}
	switch {
	case !n.Service, run(ctx, "systemctl", "is-enabled", "palisade-host.service") == nil: // a host of apps still needs the program
	case run(ctx, "dpkg", "-s", "palisade") == nil:
		command("dpkg", "-P", "palisade")
	case run(ctx, "rpm", "-q", "palisade") == nil:
		command("rpm", "-e", "palisade")
	}
	return steps
}

// stopAgent ends an agent that systemd does not run: the process that listens on the socket now. The socket may be closed later, while the
// node leaves the fleet.
func stopAgent(ctx context.Context, socket string) Step {
	pid, err := listener(socket)
	return Step{Text: "stop the agent", Do: func() error {
		switch {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ECONNREFUSED):
			return nil
		case err != nil:
			return err
		case pid <= 1:
			return fmt.Errorf("the process behind %s is not known; stop it yourself", socket)
		}
		return terminate(ctx, pid)
	}}
}

func terminate(ctx context.Context, pid int) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := unix.Kill(pid, unix.SIGTERM); err != nil && !errors.Is(err, unix.ESRCH) {
		return err
	}
	for exists(fmt.Sprintf("/proc/%d/exe", pid)) { // unlike its directory, this goes before the process is reaped
		if !loop.Sleep(ctx, 50*time.Millisecond) {
			return fmt.Errorf("process %d still runs: %w", pid, ctx.Err())
		}
	}
	return nil
}

func listener(socket string) (pid int, err error) {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: socket, Net: "unix"})
	if err != nil {
		return 0, err
	}
	defer func() { _ = conn.Close() }()
	file, err := conn.File()
	if err != nil {
		return 0, err
	}
	defer func() { _ = file.Close() }()
	peer, err := unix.GetsockoptUcred(int(file.Fd()), unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil {
		return 0, err
	}
	return int(peer.Pid), nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func run(ctx context.Context, argv ...string) error {
	if out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}
