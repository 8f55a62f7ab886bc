package page

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestTheKernelSaysWhatWasWanted redirects connections with nftables in a network namespace of its own, and asks the kernel for their
// original destinations.
func TestTheKernelSaysWhatWasWanted(t *testing.T) {
	nstest.Unshare(t)
	if err := redirected(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func redirected(ctx context.Context) (err error) {
	for _, args := range []string{
		"ip link set lo up",
		"ip addr add 203.0.113.7/32 dev lo",
		"ip addr add 2001:db8::7/128 dev lo nodad",
		"nft add table inet t",
		"nft add chain inet t out { type nat hook output priority -100 ; }",
		"nft add rule inet t out tcp dport 80 redirect to :8079",
	} {
		if out, err := exec.CommandContext(ctx, "sh", "-c", strings.ReplaceAll(strings.ReplaceAll(args, "{", "'{"), "}",
			"}'")).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", args, err, out)
		}
	}
	asked := make(chan netip.Addr, 10)
	s, err := New(Options{Lookup: func(a netip.Addr) (Redirect, bool) {
		if a.IsLoopback() { // the node's own address
			return Redirect{}, false
		}
		asked <- a
		return Redirect{Title: "it was " + a.String()}, true
	}})
	if err != nil {
		return err
	}
	var listeners []net.Listener
	for _, network := range []string{"tcp4", "tcp6"} {
		l, err := net.Listen(network, ":8079")
		if err != nil {
			return err
		}
		listeners = append(listeners, l)
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(ctx, listeners...) }()
	defer func() {
		cancel()
		err = errors.Join(err, <-ended)
	}()
	for _, wanted := range []string{"203.0.113.7", "2001:db8::7"} {
		body, err := fetch(net.JoinHostPort(wanted, "80"))
		if err != nil {
			return fmt.Errorf("%s: %w", wanted, err)
		}
		if a := <-asked; a.String() != wanted || !strings.Contains(body, "it was "+wanted) {
			return fmt.Errorf("%s was taken for %s", wanted, a)
		}
	}
	for _, own := range []string{"127.0.0.1", "::1"} {
		if body, err := fetch(net.JoinHostPort(own, "8079")); err == nil {
			return fmt.Errorf("a connection to the port itself was answered: %s", body)
		}
	}
	return nil
}

// fetch connects from this thread, which is in the namespace.
func fetch(address string) (string, error) {
	c, err := net.Dial("tcp", address)
	if err != nil {
		return "", err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(wait.Patience)); err != nil {
		return "", err
	}
	if _, err := io.WriteString(c, get("/")); err != nil {
		return "", err
	}
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	return string(b), err
}
