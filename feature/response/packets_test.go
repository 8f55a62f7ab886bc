package response

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink/nl"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// withSynProxies runs a test with IPv4 and with IPv6. to is the address of the routed guest. Each call of node opens the table of the
// host's kernel again.
func withSynProxies(t *testing.T, run func(t *testing.T, b *testnet.Net, to netip.Addr, node func() *synTable)) {
	for _, v6 := range []bool{false, true} {
		t.Run(map[bool]string{false: "IPv4", true: "IPv6"}[v6], func(t *testing.T) {
			b := testnet.New(t)
			to := b.Routed.V4
			if v6 {
				to = b.Routed.V6
			}
			run(t, b, to, func() *synTable { return tableIn(t, b.Host.NS) })
		})
	}
}

func tableIn(t *testing.T, n testnet.Namespace) *synTable {
	t.Helper()
	all := nft.NewTables(nft.Options{NetNS: n.FD})
	t.Cleanup(func() { _ = all.Close() })
	return &synTable{table: all.Open("synproxy"), proxied: all.Proxied()}
}

// TestASYNFloodDoesNotReachTheVM floods a port while the SYN proxy answers for it. Connections from before the flood, new ones, and those
// to other ports must work all the time, also after the proxy has ended.
func TestASYNFloodDoesNotReachTheVM(t *testing.T) {
	withSynProxies(t, func(t *testing.T, b *testnet.Net, to netip.Addr, node func() *synTable) {
		b.Host.NS.Run("sysctl", "-qw", "net.netfilter.nf_conntrack_tcp_timeout_time_wait=1", "net.netfilter.nf_conntrack_tcp_timeout_close=1")
		k := node()
		for loose, want := range map[string]string{"0": "tcp_loose is 0", "1": "<nil>"} {
			b.Host.NS.Run("sysctl", "-qw", "net.netfilter.nf_conntrack_tcp_loose="+loose)
			b.Host.NS.Do(func() error {
				if err := k.Supported(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
					t.Errorf("with tcp_loose=%s: %v", loose, err)
				}
				return nil
			})
		}
		b.Host.NS.Run("sysctl", "-qw", "net.netfilter.nf_conntrack_tcp_loose=1")
		set := func(services ...service) {
			t.Helper()
			if err := k.Apply(t.Context(), services); err != nil {
				t.Fatal(err)
			}
			if err := k.Check(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		b.Routed.Echoes(t, 443)
		b.Routed.Echoes(t, 80)
		old := []net.Conn{b.Outside.Connects(t, to, 443), b.Outside.Connects(t, to, 443), b.Innocent.Connects(t, to, 443),
			b.Outside.Connects(t, to, 80)}
		reached := b.Routed.CountSYN(t, 443)

		https := service{Prefix: netip.PrefixFrom(to, to.BitLen()), First: 443, Last: 443}
		set(https)
		stop := b.Outside.FloodSYN(t, to, 443)
		testnet.Transfers(t, "a connection that conntrack did not know", old...)
		during := []net.Conn{b.Outside.Connects(t, to, 443), b.Innocent.Connects(t, to, 443)}
		testnet.Transfers(t, "a connection during the flood", during...)
		testnet.Transfers(t, "another port", b.Outside.Connects(t, to, 80))
		if stop(); reached() != len(during) {
			t.Errorf("%d requests reached the guest, want %d", reached(), len(during))
		}

		set()
		testnet.Transfers(t, "after the end", append(during, old...)...)
		testnet.Transfers(t, "a new connection after the end", b.Outside.Connects(t, to, 443))
		release := func() bool {
			t.Helper()
			k.rest = time.Time{}
			if err := k.Release(t.Context()); err != nil {
				t.Fatal(err)
			}
			return !strings.Contains(b.Host.NS.Run("nft", "list", "tables"), "palisade_synproxy")
		}
		if release() {
			t.Error("the table went while connections needed it")
		}
		testnet.Transfers(t, "after Release", append(during, old...)...)
		for _, c := range during {
			_ = c.Close()
		}
		wait.Until(t, "the table is gone", release)
		testnet.Transfers(t, "without the table", old...)
	})
}

// TestConnectionsOfTheSynProxyGoOnAtAnotherNode moves connections that the SYN proxy has accepted to another kernel. Without Take they must
// be broken there, and with it go on. The other kernel is the same one after its table and all conntrack entries were deleted.
func TestConnectionsOfTheSynProxyGoOnAtAnotherNode(t *testing.T) {
	withSynProxies(t, func(t *testing.T, b *testnet.Net, to netip.Addr, node func() *synTable) {
		vm := netip.PrefixFrom(to, to.BitLen())
		first := node()
		if err := first.Apply(t.Context(), []service{{Prefix: vm, First: 443, Last: 443}}); err != nil {
			t.Fatal(err)
		}
		b.Routed.Echoes(t, 443)
		all := []net.Conn{b.Outside.Connects(t, to, 443), b.Outside.Connects(t, to, 443)}
		testnet.Transfers(t, "at the first node", all...)
		list, err := first.Connections(t.Context(), []netip.Prefix{vm})
		if err != nil || len(list) != len(all) {
			t.Fatalf("%d connections, %v, want %d", len(list), err, len(all))
		}
		if others, err := first.Connections(t.Context(), []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}); err != nil || len(others) != 0 {
			t.Errorf("%d connections to somebody else, %v", len(others), err)
		}

		b.Host.NS.Run("nft", "delete", "table", "inet", "palisade_synproxy")
		b.Host.NS.Run("conntrack", "-F")
		_ = all[0].SetDeadline(time.Now().Add(500 * time.Millisecond))
		if _, err := fmt.Fprint(all[0], "lost?"); err != nil {
			t.Fatal(err)
		}
		if n, err := all[0].Read(make([]byte, 5)); err == nil {
			t.Errorf("%d bytes came back without a hand-over: the test shows nothing", n)
		}
		second := node()
		if err := second.Apply(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		broken := append([]byte{6, 0, nl.CTA_STATUS, 0, 0, 0, 0, 0}, list[1]...) // must not keep the others from being added
		if err := second.Take(t.Context(), [][]byte{broken, list[0]}, false); err == nil {
			t.Error("Take returned no error for a malformed conntrack entry")
		}
		for _, replace := range []bool{false, true} {
			if err := second.Take(t.Context(), list, replace); err != nil {
				t.Fatal(err)
			}
		}
		back := make([]byte, 5)
		_ = all[0].SetDeadline(time.Now().Add(wait.Patience))
		if _, err := all[0].Read(back); err != nil || string(back) != "lost?" {
			t.Errorf("%q, %v", back, err)
		}
		testnet.Transfers(t, "at the second node", all...)
		if err := second.Forget(t.Context(), []netip.Prefix{vm}); err != nil {
			t.Fatal(err)
		}
		if left, err := second.Connections(t.Context(), []netip.Prefix{vm}); err != nil || len(left) != 0 {
			t.Errorf("%d connections were not forgotten, %v", len(left), err)
		}
	})
}

// olderTable is a table that an earlier build with other rules has left in the kernel.
const olderTable = `
table inet palisade_synproxy {
	set tried_ip { type ipv4_addr . inet_service . ipv4_addr . inet_service; size 65536; flags dynamic,timeout; timeout 30s; }
	chain request { type filter hook forward priority 10; ip daddr 10.8.0.2 tcp dport 443 tcp flags syn / fin,syn,rst,ack synproxy mss 1460; }
}`

// TestTheTableOfOlderBuildsIsTakenOver: the table stays until the state is known. It keeps its set and its chains when it gets new rules,
// and is deleted when nothing needs it.
func TestTheTableOfOlderBuildsIsTakenOver(t *testing.T) {
	n := testnet.NewNamespace(t)
	n.RunInput(olderTable, "nft", "-f", "-")
	list := func() string { return n.Run("nft", "-a", "list", "ruleset") }
	before := list()
	k := tableIn(t, n)
	if err := k.Release(t.Context()); err != nil || list() != before {
		t.Errorf("%v; before the first Apply there is\n%s\nwant\n%s", err, list(), before)
	}
	if err := k.Apply(t.Context(), []service{{netip.MustParsePrefix("10.8.0.2/32"), 443, 443}}); err != nil {
		t.Fatal(err)
	}
	for _, handle := range regexp.MustCompile(`(table|set|chain) .*# handle \d+`).FindAllString(before, -1) {
		if !strings.Contains(list(), handle) {
			t.Errorf("%q was made anew", handle)
		}
	}
	if err := k.Apply(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	k.rest = time.Time{}
	if err := k.Release(t.Context()); err != nil || list() != "" {
		t.Errorf("%v; the kernel still holds\n%s", err, list())
	}
}
