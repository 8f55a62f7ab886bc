// Package routertest runs BIRD as the BGP router of a test.
package routertest

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// AS is the router's AS number.
const AS = 64500

// Router waits for one neighbour.
type Router struct {
	t      testing.TB
	socket string // BIRD's control socket
	bird   *exec.Cmd
	Addr   netip.AddrPort
}

// Options describe the neighbour that the router expects.
type Options struct {
	AS       uint32
	Password string
	FlowSpec bool
	Local    string // address of both ends; "" is 127.0.0.1
}

// New starts a router that runs until the test ends. It needs Debian's package bird2.
func New(t testing.TB, o Options) *Router {
	t.Helper()
	testenv.NeedPrograms(t, "bird")
	if o.Local == "" {
		o.Local = "127.0.0.1"
	}
	free, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", net.JoinHostPort(o.Local, "0"))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	r := &Router{t: t, socket: filepath.Join(dir, "control"), Addr: free.Addr().(*net.TCPAddr).AddrPort()}
	_ = free.Close()
	path := filepath.Join(dir, "bird.conf")
	if err := os.WriteFile(path, []byte(config(r.Addr, o)), 0o600); err != nil {
		t.Fatal(err)
	}
	r.bird = exec.CommandContext(t.Context(), "bird", "-f", "-s", r.socket, "-c", path)
	r.bird.Stderr = t.Output()
	if err := r.bird.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Stop)
	wait.Until(t, "BIRD listens", func() bool {
		out, err := r.ask("show protocols neighbour")
		return err == nil && strings.Contains(out, "Passive")
	})
	return r
}

// config returns BIRD's configuration. With multihop, BIRD takes routes whose next hop it can't reach.
func config(listen netip.AddrPort, o Options) string {
	families := []string{"ipv4", "ipv6"}
	if o.FlowSpec {
		families = append(families, "flow4", "flow6")
	}
	lines := []string{
		"router id 192.0.2.1;", "flow4 table flows4;", "flow6 table flows6;", "protocol device { }",
		"protocol bgp neighbour {",
		fmt.Sprintf("local %s port %d as %d;", listen.Addr(), listen.Port(), AS),
		fmt.Sprintf("neighbor %s as %d;", listen.Addr(), o.AS),
		"multihop;", "passive;", "strict bind;",
	}
	if o.Password != "" {
		lines = append(lines, fmt.Sprintf("password %q;", o.Password))
	}
	for _, family := range families {
		lines = append(lines, family+" { import all; export none; };")
	}
	return strings.Join(append(lines, "}"), "\n")
}

func (r *Router) ask(command string) (string, error) {
	out, err := exec.CommandContext(context.WithoutCancel(r.t.Context()), "birdc", "-s", r.socket, command).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("birdc %s: %w: %s", command, err, out)
	}
	return string(out), nil
}

// Stop ends the router.
func (r *Router) Stop() { _, _ = r.bird.Process.Kill(), r.bird.Wait() } // both fail if it has ended already

// Routes returns what the neighbour has announced, sorted, one route a line. The destination and each attribute are written as BIRD writes
// them, with a comma and a space between them.
func (r *Router) Routes() string {
	out, err := r.ask("show route all table all")
	if err != nil {
		return err.Error()
	}
	var routes []string
	for line := range strings.Lines(out) {
		if attribute, ok := strings.CutPrefix(line, "\tBGP."); ok {
			routes[len(routes)-1] += ", " + strings.TrimSpace(attribute)
		} else if destination, _, ok := strings.Cut(line, " [neighbour "); ok {
			routes = append(routes, strings.TrimSpace(strings.TrimSuffix(destination, "unreachable")))
		}
	}
	slices.Sort(routes)
	return strings.Join(routes, "\n")
}
