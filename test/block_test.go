package test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
)

// paths returns the peers of a guest of node 1: on the same bridge, on another node, its own host, another host, a routed guest, the
// outside.
func paths() []string {
	return []string{"guest2", "guest3", "node-1", "node-2", "guest7", fleet.Outside}
}

// TestBlockingAVMCutsEveryPath blocks a bridged and a routed VM through a follower.
func TestBlockingAVMCutsEveryPath(t *testing.T) {
	for name, tt := range map[string]struct{ victim, neighbour string }{
		"bridged": {"guest1", "guest2"},
		"routed":  {"guest7", "guest1"},
	} {
		t.Run(name, func(t *testing.T) {
			l := sharedLab(t)
			f := l.Flows(t)
			var victims, unblocked []*probe.Flow
			for _, peer := range paths() {
				if peer != tt.victim {
					victims = append(victims, f.UDP(tt.victim, peer)...)
				}
			}
			unblocked = append(unblocked, f.UDP(tt.neighbour, "guest3")...)
			unblocked = append(unblocked, f.UDP(tt.neighbour, "node-1")...)
			unblocked = append(unblocked, f.UDP("guest4", fleet.Outside)...)
			unblocked = append(unblocked, f.UDP(fleet.Unmanaged, tt.neighbour)...)
			unblocked = append(unblocked, f.UDP(fleet.Unmanaged, "node-1")...)
			v4, v6 := l.Ends(t, tt.victim)
			p4, p6 := l.Ends(t, "guest3")
			streams := []*probe.Flow{
				f.TCP(tt.victim, "guest3", v4, p4), f.TCP("guest3", tt.victim, p4, v4), f.TCP(tt.victim, "guest3", v6, p6),
			}
			f.Passing(append(append(victims, unblocked...), streams...))

			node, _ := l.follower(t)
			g, err := l.Guest(tt.victim)
			if err != nil {
				t.Fatal(err)
			}
			b, at := l.Block(t, node, client.Target{VM: g.VM})
			checkReceipts(t, l, b)
			f.Silent(victims, at)
			l.Eventually(t, "established streams stand still", func() error { // packets from before the block may be read late
				before := records(t, streams)
				f.Try(victims)
				if after := records(t, streams); !slices.Equal(before, after) {
					return fmt.Errorf("records received: %v, then %v", before, after)
				}
				return nil
			})
			l.Eventually(t, "dropped packets are counted", func() error { // a busy node may be missing in the answer
				b, err := l.Clients[node].Block(t.Context(), b.ID)
				if err == nil && (b.Counters == nil || b.Counters.Packets == 0 || b.Counters.Bytes == 0) {
					err = fmt.Errorf("%+v", b)
				}
				return err
			})
			l.Lift(t, node, b.ID)
			f.Passing(victims)
			f.Lossless(unblocked)
		})
	}
}

// TestBlockingAnAddressOrAPrefix blocks addresses and prefixes, of one family at a time. The other family and the neighbours are not
// affected.
func TestBlockingAnAddressOrAPrefix(t *testing.T) {
	l := sharedLab(t)
	v4, v6 := l.Ends(t, "guest1")
	o4, o6 := l.Ends(t, "guest2")
	wide := func(a netip.Addr, bits int) string { return netip.PrefixFrom(a, bits).Masked().String() }
	covers := func(prefix string, a netip.Addr) bool {
		p, err := netip.ParsePrefix(prefix)
		if err != nil {
			return netip.MustParseAddr(prefix) == a
		}
		return p.Contains(a)
	}
	for _, target := range []string{v4.Addr.String(), v6.Addr.String(), wide(v4.Addr, 31), wide(v6.Addr, 126)} {
		t.Run(target, func(t *testing.T) {
			l := sharedLab(t)
			f := l.Flows(t)
			var victims, unblocked []*probe.Flow
			sort := func(addr netip.Addr, fl ...*probe.Flow) {
				if covers(target, addr) {
					victims = append(victims, fl...)
				} else {
					unblocked = append(unblocked, fl...)
				}
			}
			for _, peer := range []string{"guest3", "node-1", "guest7", fleet.Outside} {
				p4, p6 := l.Ends(t, peer)
				sort(v4.Addr, f.One("guest1", peer, v4, p4), f.One(peer, "guest1", p4, v4))
				sort(v6.Addr, f.One("guest1", peer, v6, p6), f.One(peer, "guest1", p6, v6))
				sort(o4.Addr, f.One("guest2", peer, o4, p4))
				sort(o6.Addr, f.One(peer, "guest2", p6, o6))
			}
			unblocked = append(unblocked, f.UDP("guest4", "guest5")...)
			f.Passing(append(append([]*probe.Flow{}, victims...), unblocked...))
			node, _ := l.follower(t)
			b, at := l.Block(t, node, client.Target{Prefix: target})
			checkReceipts(t, l, b)
			f.Silent(victims, at)
			l.Lift(t, node, b.ID)
			f.Passing(victims)
			f.Lossless(unblocked)
		})
	}
}

// TestBlocksOnOneTargetAreIndependent puts three blocks on one guest and lifts them one after the other. Each lift leaves the other blocks
// in force.
func TestBlocksOnOneTargetAreIndependent(t *testing.T) {
	l := sharedLab(t)
	f := l.Flows(t)
	victims := f.UDP("guest1", "guest3")
	f.Passing(victims)
	first, _ := l.Block(t, "node-1", client.Target{VM: "guest1"})
	v4, _ := l.Ends(t, "guest1")
	second, at := l.Block(t, "node-2", client.Target{Prefix: v4.Addr.String()})
	third, _ := l.Block(t, "node-3", client.Target{VM: "guest1"})
	l.Lift(t, "node-3", first.ID)
	f.Silent(victims, at)
	l.Lift(t, "node-1", third.ID) // now only the IPv4 address is blocked
	f.Passing(victims[2:])
	f.Silent(victims[:2], at)
	l.Lift(t, "node-2", second.ID)
	f.Passing(victims)
}

// checkReceipts checks that every node has confirmed the block, at the log index of the block or a later one.
func checkReceipts(t *testing.T, l *lab, b client.Block) {
	t.Helper()
	nodes := map[string]bool{}
	for _, r := range b.Receipts {
		nodes[r.Node] = r.Index >= b.Index && !r.At.IsZero()
	}
	for _, n := range l.Nodes() {
		if !nodes[n.Name] {
			t.Errorf("no receipt of %s for %s: %+v, unconfirmed %+v", n.Name, b.ID, b.Receipts, b.Unconfirmed)
		}
	}
}

func records(t *testing.T, streams []*probe.Flow) []uint64 {
	t.Helper()
	var out []uint64
	for _, s := range streams {
		r, err := s.Report()
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, r.Records)
	}
	return out
}

// TestSlowAnIdleFleetIsQuiet: an idle fleet writes nothing to the log, not even the same proposal again and again, and all nodes have the
// same state.
func TestSlowAnIdleFleetIsQuiet(t *testing.T) {
	l := sharedLab(t)
	states := func() (out []string) {
		for _, n := range l.Nodes() {
			st, err := l.Clients[n.Name].Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			out = append(out, fmt.Sprint(st.Index, " ", st.StateHash))
		}
		return out
	}
	var after []string
	l.Eventually(t, "the log of an idle fleet stops growing", func() error { // a new fleet has some reports to write first
		before := states()
		rest(12 * time.Second) // two rounds of the registrar, a rescan of the inventory
		if after = states(); !slices.Equal(before, after) {
			return fmt.Errorf("%q, then %q", before, after)
		}
		return nil
	})
	if different := slices.Compact(after); len(different) > 1 {
		t.Errorf("the nodes have different states: %q", different)
	}
}
