package testnet

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/linux/namespace"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// Namespace is a network namespace that lives as long as its descriptor.
type Namespace struct {
	FD int
	t  testing.TB
}

// NewNamespace returns a new namespace, in which the loopback interface is up.
func NewNamespace(t testing.TB) Namespace {
	t.Helper()
	n := Namespace{FD: nstest.Unnamed(t), t: t}
	n.Run("ip", "link", "set", "lo", "up")
	// A new namespace inherits the machine's reverse path filter, which would drop the forged packets of tests.
	n.Run("sh", "-ec", "for c in all default; do echo 0 > /proc/sys/net/ipv4/conf/$c/rp_filter; done")
	return n
}

// OpenNamespace returns a namespace that "ip netns" has made.
func OpenNamespace(t testing.TB, name string) Namespace {
	t.Helper()
	fd, err := unix.Open("/run/netns/"+name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Close(fd) })
	return Namespace{FD: fd, t: t}
}

// Path returns a path by which other programs can enter the namespace.
func (n Namespace) Path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), n.FD) }

// Run runs a command in the namespace and returns what it printed.
func (n Namespace) Run(name string, args ...string) string {
	n.t.Helper()
	return n.RunInput("", name, args...)
}

// RunInput is Run for a command that reads input.
func (n Namespace) RunInput(input, name string, args ...string) string {
	n.t.Helper()
	out, err := n.Try(input, name, args...)
	if err != nil {
		n.t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return out
}

// Try is RunInput for a command that may fail.
func (n Namespace) Try(input, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(context.Background(), "nsenter", append([]string{"--net=" + n.Path(), name}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	return nstest.Output(cmd)
}

// Do runs a function on a thread in the namespace. Sockets that the function opens belong to the namespace.
func (n Namespace) Do(f func() error) {
	n.t.Helper()
	if err := namespace.Do(n.FD, f); err != nil {
		n.t.Fatal(err)
	}
}
