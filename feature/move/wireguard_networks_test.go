package move

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/linkrules"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/wireguard"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// The last numbers of the two addresses that each node of sites has.
const linkHost, otherHost = 2, 3

func (s *sites) family() string {
	if s.link.Home.Address.Is6() {
		return "-6"
	}
	return "-4"
}

// routeBySource gives each node's address for links a routing table of its own. The rule precedes those of Palisade.
func (s *sites) routeBySource() {
	s.t.Helper()
	for i, node := range []string{"a", "b"} {
		s.nodes[node].IP("route add default via " + s.at(i+1, 1) + " table 100")
		s.nodes[node].IP(s.family() + " rule add from " + s.at(i+1, linkHost) + " lookup 100 priority 100")
	}
}

// leadAstray makes the nodes' main tables lead to a router that does not exist, and prefer one of their addresses.
func (s *sites) leadAstray(source int) {
	s.t.Helper()
	for i, node := range []string{"a", "b"} {
		s.nodes[node].IP("route replace default via " + s.at(i+1, 9) + " src " + s.at(i+1, source))
	}
}

// transfersAll sends by TCP in both directions, over IPv4 and IPv6.
func (s *sites) transfersAll() {
	s.t.Helper()
	const size = 100_000
	for _, network := range []string{"10.8.0.", "fd08::"} {
		s.transferTo(s.neighbour, s.vm, network+"2", size)
		s.transferTo(s.vm, s.neighbour, network+"1", size)
	}
}

// wantFullSize checks which size both ends test their link with.
func (s *sites) wantFullSize(want int) {
	s.t.Helper()
	for node, m := range s.movers {
		var got int
		s.do(node, func() (err error) { got, err = m.fullSize(&s.link); return err })
		if got != want {
			s.t.Fatalf("the link carries packets of %d bytes from %s, want %d", got, node, want)
		}
	}
}

func TestAnEncryptedLinkKeepsItsMTU(t *testing.T) {
	needWireGuard(t)
	withBothFamilies(t, func(t *testing.T, s *sites) {
		for _, ns := range s.nodes {
			ns.IP("link set lo up") // for the messages that the kernel sends to itself
		}
		s.publishKeys()
		s.apply(both)
		s.connects()
		for range 3 { // the kernel can't tell the senders of these packets that they are too large
			_ = s.pings("-M", "dont", "-s", "1472")
			_, _ = s.try(s.neighbour, "ping", "-c", "1", "-W", "1", "-M", "dont", "-s", "1472", "10.8.0.2")
			s.apply(both)
		}
		s.wantFullSize(1500 - linkrules.Overhead(&s.link))
		s.transfersAll()
		if n := s.counted("fragments"); n != 0 {
			t.Errorf("the router saw %d fragments", n)
		}

		t.Log("on a path that is too narrow for the smallest MTU of IPv6")
		for node, ns := range s.nodes {
			s.router.IP("link set to-" + node + " mtu 1340")
			ns.IP("link set eth0 mtu 1340")
			s.run(ns, "nft", "insert rule inet hoster in exthdr frag exists accept") // this firewall has no conntrack that reassembles them
		}
		s.apply(both)
		s.wantFullSize(linkrules.MinMTU)
		s.run(s.vm, "ping", "-c", "1", "-W", "10", "-M", "do", "-s", strconv.Itoa(linkrules.MinMTU-48), "fd08::1")
		s.transfersAll()
	})
}

func TestALinkFollowsRoutesBySource(t *testing.T) {
	needWireGuard(t)
	withBothFamilies(t, func(t *testing.T, s *sites) {
		stop := func() { // WireGuard forgets the source addresses that it has learned
			for node, m := range s.movers {
				s.do(node, m.wireGuard.Stop)
			}
		}
		s.publishKeys()
		s.apply(both)
		s.routeBySource()
		for _, source := range []int{otherHost, linkHost} {
			s.leadAstray(source)
			s.apply(both)
			stop()
			if left := s.run(s.nodes["a"], "ip", s.family(), "rule"); strings.Contains(left, state.WireGuardName) {
				t.Errorf("left without links:\n%s", left)
			}
			s.apply(both)
			if n := s.readable(); n != 0 {
				t.Errorf("the router read %d packets", n)
			}
			s.transfersAll()
		}

		blame := func() (text string) {
			s.do("b", func() error { text = s.movers["b"].nothingArrivesHere(&s.link).Error(); return nil })
			return text
		}
		if text := blame(); !strings.Contains(text, "firewall") {
			t.Errorf("with all routes, a lost packet is explained by %q", text)
		}
		s.nodes["b"].IP(s.family() + " route delete default")
		if text := blame(); !strings.Contains(text, fmt.Sprintf("b routes to %v only by source address", s.link.Home.Address)) {
			t.Errorf("without a route in the main table, a lost packet is explained by %q", text)
		}
	})
}

// shiftClock sets the clock of the emulated machine.
func shiftClock(t *testing.T, by time.Duration) {
	t.Helper()
	if err := unix.ClockSettime(unix.CLOCK_REALTIME, new(unix.NsecToTimespec(time.Now().Add(by).UnixNano()))); err != nil {
		t.Fatal(err)
	}
}

// TestALinkOutlastsCorrectedClocks has two nodes whose clocks were ahead. Each then ignores the handshakes of the other.
func TestALinkOutlastsCorrectedClocks(t *testing.T) {
	if !nstest.InDebian() {
		t.Skip("it sets the clock, so TestSlowWireGuardOfDebiansKernel runs it in a virtual machine")
	}
	withBothFamilies(t, func(t *testing.T, s *sites) {
		endSessions := func(nodes ...string) { // these nodes begin a handshake when apply brings the interface up
			for _, node := range nodes {
				s.nodes[node].IP("link set palwg down")
			}
			s.apply(both)
		}
		pass := func(d time.Duration) {
			for _, m := range s.movers {
				m.started = m.started.Add(-d)
			}
			s.apply(both)
		}
		handshakes := func() string { return s.run(s.nodes["a"], "wg", "show", "palwg", "latest-handshakes") }
		s.publishKeys()
		s.apply(both)
		s.connects()
		before := handshakes()
		shiftClock(t, 2*time.Hour)
		pass(wireguard.MaxSilence)
		pass(wireguard.MaxSilence / 2)
		if after := handshakes(); after != before {
			t.Errorf("the last handshake was %q and is %q, although the peer was heard in time", before, after)
		}
		for _, node := range []string{"a", "b"} {
			endSessions(node)
			s.connects()
		}

		shiftClock(t, -2*time.Hour)
		endSessions("a", "b")
		if s.pings("-W", "6") == nil {
			t.Fatal("WireGuard takes handshakes from the past, so this test shows nothing")
		}
		pass(wireguard.MaxSilence)
		s.connects()
	})
}
