package nft

import (
	"io"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce/nft/internal/conntrack"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestConnectionsFollowTheirEntries: the node's firewall accepts a packet in the middle of a connection only if connection tracking has an
// entry for it. So the connection breaks when its entries are deleted. Adding them must restore them unchanged, and the connection, too.
func TestConnectionsFollowTheirEntries(t *testing.T) {
	for _, v6 := range []bool{false, true} {
		t.Run(map[bool]string{false: "IPv4", true: "IPv6"}[v6], func(t *testing.T) {
			b := newTestbed(t)
			to, other := b.Routed.V4, b.Innocent.V4
			if v6 {
				to, other = b.Routed.V6, b.Innocent.V6
			}
			b.Host.NS.RunInput(`table inet strict {
				chain zone { type filter hook prerouting priority -300; ct zone set 7; }
				chain forward {
					type filter hook forward priority 0
					ct state established accept
					tcp dport 443 tcp flags syn / syn,ack ct mark set 5 accept
					meta l4proto tcp drop
				}
			}`, "nft", "-f", "-")
			opened := NewTables(Options{NetNS: b.Host.NS.FD})
			t.Cleanup(func() { _ = opened.Close() })
			k := opened.Connections()
			tracked := func() string { // without values that change with time
				return regexp.MustCompile(` \d+ ESTABLISHED| use=\d+|.*(icmp|udp).*\n`).ReplaceAllString(b.Host.NS.Run("conntrack", "-L", "-f",
					map[bool]string{false: "ipv4", true: "ipv6"}[v6]), "")
			}

			b.Routed.Echoes(t, 443)
			c := b.Outside.Connects(t, to, 443)
			testnet.Transfers(t, "before", c)
			before := tracked()
			of := []netip.Prefix{netip.PrefixFrom(to, to.BitLen())}
			list, err := k.List(t.Context(), of)
			if err != nil || len(list) == 0 {
				t.Fatalf("%d entries, %v", len(list), err)
			}
			wide, err := k.List(t.Context(), []netip.Prefix{netip.PrefixFrom(to, to.BitLen()-1)})
			if err != nil || len(wide) < len(list) {
				t.Errorf("%d entries of a prefix, want at least %d, %v", len(wide), len(list), err)
			}
			if others, err := k.List(t.Context(), []netip.Prefix{netip.PrefixFrom(other, other.BitLen())}); err != nil ||
				slices.ContainsFunc(others, func(e []byte) bool { return string(conntrack.Identity(e)) == string(conntrack.Identity(list[0])) }) {
				t.Errorf("entries of another guest: %d, %v", len(others), err)
			}

			if err := k.Delete(t.Context(), of); err != nil {
				t.Fatal(err)
			}
			if left, err := k.List(t.Context(), of); err != nil || len(left) != 0 {
				t.Errorf("%d entries are left, %v", len(left), err)
			}
			_ = c.SetDeadline(time.Now().Add(300 * time.Millisecond))
			if n, err := exchange(c); err == nil {
				t.Errorf("%d bytes came back without an entry: the test shows nothing", n)
			}
			for range 2 { // the second time, the entries already exist
				if err := k.Add(t.Context(), list, false); err != nil {
					t.Fatal(err)
				}
			}
			if after := tracked(); after != before || !strings.Contains(after, "mark=5 zone=7") {
				t.Errorf("entries\n%s\nwant\n%s", after, before)
			}
			_ = c.SetDeadline(time.Now().Add(wait.Patience))
			if n, err := c.Read(make([]byte, 1)); n != 1 { // the echo of the byte that exchange sent: TCP has repeated it
				t.Fatalf("the connection is broken: %v", err)
			}
			testnet.Transfers(t, "after", c)
		})
	}
}

// A VM returns to a node that still has the entry of one of its connections. Meanwhile the connection went on without this node.
func TestAnOutdatedEntryPassesItsConnectionAgain(t *testing.T) {
	b := newTestbed(t)
	b.Host.NS.RunInput(`table inet strict {
		chain elsewhere { type filter hook prerouting priority -300; }
		chain forward {
			type filter hook forward priority 0
			ct state established,untracked accept
			tcp flags syn / syn,ack accept
			meta l4proto tcp drop
		}
	}`, "nft", "-f", "-")
	opened := NewTables(Options{NetNS: b.Host.NS.FD})
	t.Cleanup(func() { _ = opened.Close() })
	k := opened.Connections()
	b.Routed.Echoes(t, 443)
	c := b.Outside.Connects(t, b.Routed.V4, 443)
	testnet.Transfers(t, "before", c)

	b.Host.NS.Run("nft", "add rule inet strict elsewhere notrack")
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	for buf, i := make([]byte, 16<<10), 0; i < 1024; i++ { // more than any window
		if _, err := c.Write(buf); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(c, buf); err != nil {
			t.Fatal(err)
		}
	}
	b.Host.NS.Run("nft", "flush chain inet strict elsewhere")
	_ = c.SetDeadline(time.Now().Add(300 * time.Millisecond))
	if n, err := exchange(c); err == nil {
		t.Errorf("%d bytes came back with an outdated entry: the test shows nothing", n)
	}

	list, err := k.List(t.Context(), []netip.Prefix{netip.PrefixFrom(b.Routed.V4, 32)})
	if err == nil {
		err = k.Add(t.Context(), list, false)
	}
	if err != nil {
		t.Fatal(err)
	}
	_ = c.SetDeadline(time.Now().Add(wait.Patience))
	if n, err := c.Read(make([]byte, 1)); n != 1 { // the echo of the byte that exchange sent
		t.Fatalf("the connection is broken: %v", err)
	}
}

// exchange sends a byte and waits for it to come back.
func exchange(c net.Conn) (int, error) {
	if _, err := c.Write([]byte{1}); err != nil {
		return 0, err
	}
	return c.Read(make([]byte, 1))
}
