package move

import (
	"errors"
	"net"
	"net/netip"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/linkrules"
	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/netdev"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// bed has a link between two nodes, with an outer network in between to which another host is connected, too. The VM is at the away node,
// and has a neighbour in its home segment.
type bed struct {
	link                             state.StoredLink
	senders                          linkrules.Senders
	home, away, other, vm, neighbour nstest.NS
}

func newBed(t *testing.T) *bed {
	t.Helper()
	b := &bed{link: linktest.LinkTo(7, "b", 1), home: nstest.New(t), away: nstest.New(t), other: nstest.New(t), vm: nstest.New(t),
		neighbour: nstest.New(t)}
	net := nstest.New(t)
	net.IP("link add br0 type bridge")
	net.IP("link set br0 up")
	for i, ns := range []nstest.NS{b.home, b.away, b.other} {
		n := strconv.Itoa(i + 1)
		net.IP("link add p" + n + " type veth peer name eth0 netns " + ns.Name)
		net.IP("link set p" + n + " master br0 up")
		ns.IP("link set eth0 up")
		ns.IP("addr add 10.9.0." + n + "/24 dev eth0")
	}
	b.link.Home.Address, b.link.Away.Address = netip.MustParseAddr("10.9.0.1"), netip.MustParseAddr("10.9.0.2")
	b.home.IP("link add br0 type bridge")
	b.home.IP("link set br0 up")
	for i, c := range []struct{ ns, node nstest.NS }{{b.neighbour, b.home}, {b.vm, b.away}} {
		c.node.IP("link add tap0 type veth peer name eth0 netns " + c.ns.Name)
		c.node.IP("link set tap0 up")
		c.ns.IP("link set eth0 up")
		c.ns.IP("addr add 10.8.0." + strconv.Itoa(i+1) + "/24 dev eth0")
	}
	b.home.IP("link set tap0 master br0")
	for node, ns := range map[string]nstest.NS{"a": b.home, "b": b.away} {
		k := kernelOf(t, ns)
		if err := ns.Do(func() error {
			err := asInstalled()
			for _, d := range netdev.Devices(node, []state.StoredLink{b.link}) {
				err = errors.Join(err, k.Make(d))
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
		if node == "b" {
			if _, err := k.Place("tap0", b.link.SegmentName()); err != nil {
				t.Fatal(err)
			}
		}
	}
	return b
}

// filter gives both nodes their rules.
func (b *bed) filter(t *testing.T, r linkrules.Room) {
	t.Helper()
	for node, ns := range map[string]nstest.NS{"a": b.home, "b": b.away} {
		var all *nft.Tables
		if err := ns.Do(func() error { all = nft.NewTables(nft.Options{}); return nil }); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = all.Close() })
		if err := ns.Do(func() error {
			own := all.Open("move")
			err := own.Apply(t.Context(), linkrules.Tables(node, []state.StoredLink{b.link}, map[uint32]linkrules.Room{b.link.Number: r},
				b.senders)...)
			return errors.Join(err, own.Check(t.Context()))
		}); err != nil {
			t.Fatal(err)
		}
	}
}

// pings reports whether the VM reaches its neighbour.
func (b *bed) pings(t *testing.T, args ...string) bool {
	t.Helper()
	args = append([]string{"netns", "exec", b.vm.Name, "ping", "-c", "1", "-W", "1"}, append(args, "10.8.0.1")...)
	return exec.CommandContext(t.Context(), "ip", args...).Run() == nil
}

// awaitForwarding waits until the VM can ping its neighbour. A new bridge port takes a moment before it forwards frames.
func (b *bed) awaitForwarding(t *testing.T) {
	t.Helper()
	for range 10 {
		if b.pings(t) {
			return
		}
	}
}

func TestALinkCarriesItsSegmentAndNothingElse(t *testing.T) {
	b := newBed(t)
	b.filter(t, linkrules.Room{Segment: 1390, Pieces: true})
	b.awaitForwarding(t)
	if !b.pings(t) || !b.pings(t, "-M", "dont", "-s", "1472") {
		t.Error("the VM does not reach its home segment")
	}
	var home *ether.Listener
	if err := b.home.Do(func() (err error) { home, err = ether.Listen(ether.TestType, false); return err }); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = home.Close() }()
	for name, c := range map[string]struct {
		from nstest.NS
		at   string
		want bool
	}{"the away node": {b.away, "10.9.0.2", true}, "another host": {b.other, "10.9.0.3", false}} {
		// sendWhole sends from the home node to the away node. Here the home node receives, so the addresses are exchanged.
		l := b.link
		l.Home.Address, l.Away.Address = netip.MustParseAddr(c.at), b.link.Home.Address
		sent := ether.NewToken()
		if err := c.from.Do(func() error { return sendWhole(&l, sent.Frame(net.HardwareAddr{2, 0, 0, 0, 0, 9})) }); err != nil {
			t.Fatal(err)
		}
		at, err := home.Hear(time.Now().Add(protocol.HearTime), sent, func(ether.Ingress) bool { return true })
		if err != nil || at.Index != 0 != c.want {
			t.Errorf("a packet from %s enters the segment: %v, want %v; %v", name, at.Index != 0, c.want, err)
		}
	}
}
