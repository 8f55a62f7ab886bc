package matrix_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent/links"
	"github.com/palisade/palisade/enforce/page"
	"github.com/palisade/palisade/fsm"
	netlinks "github.com/palisade/palisade/internal/node/links"
)

// TestAnswersOnBridges visits the web sites of redirected and of rejected guests on bridges, from other guests and from outside.
func TestAnswersOnBridges(t *testing.T) {
	b := newBed(t)
	f := newFleet(t, b)
	b.servePage(int(f.nodes[0].local.PagePort))
	for _, kind := range []fsm.Kind{fsm.Redirect, fsm.Reject} {
		blocks := f.block(block{by: byVM, kind: kind, direction: fsm.Both}, b.topologies, f.nodes)
		for _, bridged := range []bool{false, true} {
			b.set(environment{bridged: bridged})
			for _, p := range b.topologies[:2] {
				for _, visitor := range []*end{p.free, p.others[near], p.others[far], p.others[outside], b.topologies[0].free} {
					if visitor == p.others[far] && kind == fsm.Reject {
						continue // the visitor's node has no address in this network from which it could answer
					}
					for _, a := range []netip.Addr{p.blocked.v4, p.blocked.v6} {
						text, err := visit(t.Context(), visitor, a)
						if refused := errors.Is(err, unix.ECONNREFUSED); refused != (kind == fsm.Reject) || !refused && !strings.Contains(text, "suspended") {
							t.Errorf("br_netfilter %t, %s, %s: %s visits %s: %q, %v", bridged, p.name, kind, visitor.name, a, text, err)
						}
					}
				}
			}
		}
		f.lift(blocks)
	}
}

// bridgePorts returns the bridge ports of a node, as the agent finds them.
func bridgePorts(t testing.TB, ns netNS) map[string]fsm.MAC {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	found, done := make(chan map[string]fsm.MAC, 1), make(chan struct{}, 2)
	monitor := netlinks.New(slog.New(slog.DiscardHandler))
	bridges := links.NewBridges(monitor, func(ports map[string]fsm.MAC) {
		select {
		case found <- maps.Clone(ports):
		default:
		}
	})
	go func() { ns.do(func() error { return monitor.Run(ctx) }); done <- struct{}{} }()
	go func() { _ = bridges.Run(ctx); done <- struct{}{} }()
	ports := <-found
	cancel()
	<-done
	<-done
	return ports
}

// servePage serves the page for redirected visitors on the first node.
func (b *bed) servePage(port int) {
	b.t.Helper()
	server, err := page.New(page.Options{Lookup: func(netip.Addr) (page.Redirect, bool) { return page.Redirect{Title: "suspended"}, true }})
	if err != nil {
		b.t.Fatal(err)
	}
	var listeners []net.Listener
	b.n1.do(func() error {
		listeners, err = page.Listen(b.t.Context(), uint16(port))
		return err
	})
	ctx, cancel := context.WithCancel(b.t.Context())
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(ctx, listeners...) }()
	b.t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			b.t.Error(err)
		}
	})
}

// visit returns the answer of a web server to a visitor.
func visit(ctx context.Context, visitor *end, address netip.Addr) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second) // no visitor should have to wait, but the machine can be busy
	defer cancel()
	dial := func(ctx context.Context, network, address string) (c net.Conn, err error) {
		visitor.ns.do(func() error { c, err = (&net.Dialer{}).DialContext(ctx, network, address); return nil })
		return c, err
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+netip.AddrPortFrom(address, 80).String()+"/", http.NoBody)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}
