// Emulate runs the demo, or a test program, in an emulated VM, for machines that allow no namespaces. It is not shipped: make builds it
// where it is needed.
//
// The VM has no NIC. Its only link is a virtual serial port, over which SSH carries commands and connections. Only this machine opens
// channels on it, so the VM can reach nothing.
//
// On a busy machine, the agents in the VM miss their time limits, and "palisade demo attack" may be too slow to be detected. To read an
// agent's log, run: palisade demo exec node-1 -- cat /var/tmp/palisade-demo/node-1/agent.log
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/palisade/palisade/deploy/fleet/cloudkernel"
	"github.com/palisade/palisade/internal/testutil/emulator"
)

const usage = `usage:
  emulate up DIR KERNEL PALISADE        start the demo in DIR; KERNEL is what deploy/demo/kernel.sh prints
  emulate run DIR ARGUMENT...           run palisade in its VM
  emulate down DIR                      remove it
  emulate test KERNEL PROGRAM FLAG...   run a test program, for go test -exec`

// exitError is the exit code of a command in the VM, which has printed its own message.
type exitError int

func (e exitError) Error() string { return fmt.Sprint("exit code ", int(e)) }

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	err := dispatch(ctx, os.Args[1:])
	stop()
	if code, ok := errors.AsType[exitError](err); ok {
		os.Exit(int(code))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "emulate:", err)
		os.Exit(1)
	}
}

func dispatch(ctx context.Context, args []string) error {
	if len(args) < 2 {
		return errors.New(usage)
	}
	verb, rest := args[0], args[2:]
	path, err := filepath.Abs(args[1])
	if err != nil {
		return err
	}
	if err := os.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin:/sbin"); err != nil { // for modprobe
		return err
	}
	switch {
	case verb == "up" && len(rest) == 2:
		return demoDir(path).up(ctx, rest[0], rest[1])
	case verb == "run":
		return demoDir(path).run(ctx, os.Stdin, rest...)
	case verb == "down":
		return demoDir(path).down(ctx)
	case verb == "test" && len(rest) > 0:
		return runTests(ctx, path, rest)
	case verb == "host" && len(rest) == 2: // started by up
		return demoDir(path).host(ctx, rest[0], rest[1])
	case verb == "guest": // started by the VM
		return serveGuest(ctx, path, rest)
	}
	return errors.New(usage)
}

func runTests(ctx context.Context, kernel string, argv []string) error {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	m, err := emulator.ForTests(argv[0], argv[1:]...)
	if err != nil {
		return err
	}
	m.Kernel, m.Modules = cloudkernel.Tree(kernel), []string{"br_netfilter", "veth", "nf_tables"}
	m.Script = "export PALISADE_TEST_STRICT=1; " + m.Script
	dir, err := os.MkdirTemp("", "palisade-vm-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	qemu, err := m.Command(ctx, dir)
	if err != nil {
		return err
	}
	out, err := qemu.CombinedOutput()
	fmt.Print(plainText(out))
	if err == nil && !bytes.Contains(out, []byte(emulator.Passed)) {
		return exitError(1)
	}
	return err
}

// plainText returns the console's output without carriage returns, and without the escape characters by which the BIOS clears a terminal.
func plainText(console []byte) string {
	return strings.NewReplacer("\r", "", "\x1b", "").Replace(string(console))
}
