// Package nstest gives tests a network namespace or a virtual machine of their own.
package nstest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/linux/namespace"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// NS is a named network namespace that exists until the test ends.
type NS struct {
	Name string
	t    testing.TB
}

// New creates a namespace.
func New(t testing.TB) NS {
	t.Helper()
	testenv.NeedRoot(t)
	n := NS{Name: fmt.Sprintf("palns-%d-%d", os.Getpid(), time.Now().UnixNano()%1e6), t: t}
	n.run("netns", "add", n.Name)
	t.Cleanup(func() { n.run("netns", "del", n.Name) })
	return n
}

// Unnamed creates a namespace that exists until the test ends, and returns its file descriptor.
func Unnamed(t testing.TB) int {
	t.Helper()
	testenv.NeedRoot(t)
	file, err := namespace.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return int(file.Fd())
}

// NewContainer creates a namespace that belongs to a user namespace of its own, as the network namespaces of containers do.
func NewContainer(t testing.TB) NS {
	t.Helper()
	testenv.NeedRoot(t)
	c := exec.CommandContext(t.Context(), "sh", "-c", "read line")
	self := []syscall.SysProcIDMap{{HostID: 0, Size: 1}}
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWUSER | unix.CLONE_NEWNET, UidMappings: self, GidMappings: self}
	in, err := c.StdinPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	n := NS{Name: fmt.Sprintf("palns-%d-%d", os.Getpid(), c.Process.Pid), t: t}
	n.run("netns", "attach", n.Name, strconv.Itoa(c.Process.Pid))
	t.Cleanup(func() { n.run("netns", "del", n.Name) })
	_ = in.Close()
	_ = c.Wait() // the process may end, because the name keeps the namespace alive
	return n
}

// IP runs "ip" with the arguments of the line in the namespace.
func (n NS) IP(line string) {
	n.t.Helper()
	n.run(append([]string{"-n", n.Name}, strings.Fields(line)...)...)
}

func (n NS) run(args ...string) {
	n.t.Helper()
	if out, err := exec.CommandContext(context.Background(), "ip", args...).CombinedOutput(); err != nil {
		n.t.Fatalf("ip %v: %v\n%s", args, err, out)
	}
}

// Do runs f on a thread in the namespace. Goroutines that f starts are not in it.
func (n NS) Do(f func() error) error {
	fd, err := unix.Open("/run/netns/"+n.Name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open the namespace %s: %w", n.Name, err)
	}
	defer func() { _ = unix.Close(fd) }()
	return namespace.Do(fd, f)
}
