package matrix_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/linux/namespace"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// netNS is a network namespace that lives as long as its descriptor.
type netNS struct {
	t  testing.TB
	fd int
}

func newNetNS(t testing.TB) netNS {
	t.Helper()
	return netNS{t, nstest.Unnamed(t)}
}

// do runs a function on a thread in the namespace; sockets that it opens belong there.
func (n netNS) do(f func() error) {
	n.t.Helper()
	if err := namespace.Do(n.fd, f); err != nil {
		n.t.Fatal(err)
	}
}

func (n netNS) path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), n.fd) }

// run runs a command in the namespace and returns what it printed.
func (n netNS) run(input, name string, args ...string) string {
	n.t.Helper()
	cmd := exec.CommandContext(n.t.Context(), "nsenter", append([]string{"--net=" + n.path(), name}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	out, err := nstest.Output(cmd)
	if err != nil {
		n.t.Fatalf("%s %s: %v\n%s%s", name, strings.Join(args, " "), err, out, input)
	}
	return out
}

func (n netNS) ip(lines ...string) {
	n.t.Helper()
	n.run(strings.Join(lines, "\n")+"\n", "ip", "-batch", "-")
}

func (n netNS) sysctl(settings ...string) {
	n.t.Helper()
	n.run("", "sysctl", append([]string{"-qw"}, settings...)...)
}
