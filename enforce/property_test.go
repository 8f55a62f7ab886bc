package enforce

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/proptest"
)

// There are few different values, so that blocks, VMs, nodes and protected prefixes often overlap.
func genPrefix() *rapid.Generator[netip.Prefix] {
	return rapid.Custom(func(t *rapid.T) netip.Prefix {
		if rapid.Bool().Draw(t, "v6") {
			a := netip.AddrFrom16([16]byte{0: 0xfd, 1: 7, 15: rapid.Byte().Draw(t, "last") & 7})
			return netip.PrefixFrom(a, rapid.SampledFrom([]int{128, 127, 126, 64, 16}).Draw(t, "bits")).Masked()
		}
		a := netip.AddrFrom4([4]byte{10, 7, 0, rapid.Byte().Draw(t, "last") & 15})
		return netip.PrefixFrom(a, rapid.SampledFrom([]int{32, 31, 30, 29, 24, 8}).Draw(t, "bits")).Masked()
	})
}

func genAddr() *rapid.Generator[netip.Addr] {
	return rapid.Map(genPrefix(), netip.Prefix.Addr)
}

func genNICs() *rapid.Generator[[]fsm.NIC] {
	one := rapid.Custom(func(t *rapid.T) fsm.NIC {
		return fsm.NIC{
			MAC:       hw(rapid.Byte().Draw(t, "mac") & 3),
			Tap:       rapid.SampledFrom([]string{"", "vnet0", "vnet1", "vnet2", "one-7-0"}).Draw(t, "tap"),
			Addresses: rapid.SliceOfN(genAddr(), 0, 2).Draw(t, "addresses"),
		}
	})
	return rapid.SliceOfN(one, 0, 2)
}

func genID(kind string) *rapid.Generator[string] {
	return rapid.Map(rapid.IntRange(1, 3), func(n int) string { return fmt.Sprint(kind, n) })
}

func genOp() *rapid.Generator[fsm.Op] {
	return rapid.Custom(func(t *rapid.T) fsm.Op {
		switch rapid.IntRange(0, 10).Draw(t, "op") {
		case 0, 1, 2, 3:
			return genBlock().Draw(t, "block")
		case 4, 5:
			return fsm.LiftBlock{ID: fmt.Sprint("b", rapid.IntRange(1, 12).Draw(t, "block"))}
		case 6:
			return fsm.DeclareVM{
				ID: genID("vm").Draw(t, "vm"), Owner: rapid.SampledFrom([]string{"", "acct1", "acct2"}).Draw(t, "owner"),
				Addresses: rapid.SliceOfN(genPrefix(), 0, 2).Draw(t, "declared"),
			}
		case 7:
			return fsm.ObserveVM{
				ID: genID("vm").Draw(t, "vm"), Name: "x", Kind: "netns", Node: genID("n").Draw(t, "node"),
				Phase: rapid.SampledFrom([]fsm.Phase{fsm.PhaseRunning, fsm.PhaseIncoming, fsm.PhaseStopped, fsm.PhaseGone}).Draw(t, "phase"),
				NICs:  genNICs().Draw(t, "nics"), Epoch: rapid.Uint64Range(1, 9).Draw(t, "epoch"),
			}
		case 8:
			n := fsm.Node{ID: genID("n").Draw(t, "node"), Addresses: rapid.SliceOfN(genAddr(), 0, 2).Draw(t, "addresses")}
			if rapid.Bool().Draw(t, "has MAC") {
				n.MACs = []fsm.MAC{hw(rapid.Byte().Draw(t, "node mac") & 3)}
			}
			return fsm.PutNode{Node: n}
		case 9:
			vm := genID("vm").Draw(t, "guarded vm")
			if rapid.Bool().Draw(t, "put") {
				return fsm.PutProtected{VM: vm}
			}
			return fsm.DeleteProtected{VM: vm}
		default:
			p := genPrefix().Draw(t, "guard")
			if rapid.Bool().Draw(t, "put") {
				return fsm.PutProtected{Prefix: p}
			}
			return fsm.DeleteProtected{Prefix: p}
		}
	})
}

// genBlock returns a random block of any kind on any target, which starts now or later.
func genBlock() *rapid.Generator[fsm.AddBlock] {
	return rapid.Custom(func(t *rapid.T) fsm.AddBlock {
		b := fsm.AddBlock{
			Target: rapid.OneOf(
				rapid.Map(genID("vm"), func(id string) fsm.Target { return fsm.Target{VM: id} }),
				rapid.Map(genPrefix(), func(p netip.Prefix) fsm.Target { return fsm.Target{Prefix: p} }),
				rapid.Map(genID("acct"), func(id string) fsm.Target { return fsm.Target{Account: id} }),
			).Draw(t, "target"),
			Terms: fsm.Terms{Kind: rapid.SampledFrom([]fsm.Kind{fsm.Drop, fsm.Drop, fsm.Reject, fsm.Limit, fsm.Ports, fsm.Redirect}).Draw(t, "kind"), Direction: rapid.SampledFrom([]fsm.Direction{fsm.Both, fsm.In, fsm.Out}).Draw(t, "direction")},
			Force: true,
		}
		switch b.Kind {
		case fsm.Limit:
			b.Rate = rapid.SampledFrom([]fsm.Rate{{Bits: 8_000_000}, {Packets: 100}}).Draw(t, "rate")
		case fsm.Ports:
			for n := range rapid.SampledFrom([]int{1, 2, maxRanges + 1}).Draw(t, "ranges") {
				b.Ports = append(b.Ports, fsm.PortRange{Protocol: 6, First: uint16(10*n + 1), Last: uint16(10*n + 2)})
			}
		case fsm.Redirect:
			b.Direction = fsm.Both
		default:
		}
		if rapid.Bool().Draw(t, "later") {
			b.StartsAt = time.Unix(1_000_000, 0) // beyond the end of every history
		}
		return b
	})
}

// genLocal changes one random thing that a node knows about itself.
func genLocal(l Local) *rapid.Generator[Local] {
	return rapid.Custom(func(t *rapid.T) Local {
		l := l
		l.Node = "n1"
		switch rapid.IntRange(0, 11).Draw(t, "local") {
		case 0, 1, 2:
			full := rapid.MapOfN(genID("vm"), genNICs(), 0, 3).Draw(t, "NICs")
			switch id := genID("vm").Draw(t, "guest"); rapid.IntRange(0, 2).Draw(t, "change") {
			case 0:
				l.NICs = l.NICs.Replace(full, fsm.SameNICs)
			case 1:
				l.NICs = l.NICs.With(id, full[id])
			default:
				l.NICs = l.NICs.Without(id)
			}
		case 3, 4:
			l.Started = rapid.MapOfN(genID("b"), rapid.Just(struct{}{}), 0, 3).Draw(t, "started")
		case 5, 6:
			l.Bridges = MapOf(rapid.MapOfN(rapid.SampledFrom([]string{"vnet0", "vnet1", "eth0"}), rapid.Just(hw(0xf1)), 0, 3).Draw(t, "bridges"))
		case 7:
			l.Guards = rapid.SliceOfN(genPrefix(), 0, 1).Draw(t, "guards")
		case 11:
			l.Venet = !l.Venet
		case 10:
			l.Absent = MapOf(rapid.MapOfN(genID("vm"), rapid.Just([]fsm.MAC{hw(7)}), 0, 2).Draw(t, "absent"))
		case 8:
			l.PagePort = rapid.SampledFrom([]uint16{0, 8081}).Draw(t, "page port")
		default:
			l.Missing = rapid.SampledFrom([][]fsm.Kind{nil, {fsm.Reject}}).Draw(t, "missing")
		}
		return l
	})
}

// TestIncremental checks over random histories that Update has the same result as Reset and as the reference, and that its deltas lead from
// each state to the next. Lifting one block must not unblock what another one needs, and nothing that is protected may ever be blocked.
func TestIncremental(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		f := newFleet(t)
		c := NewCompiler()
		l := Local{PagePort: 8081}
		mirror, blocked := make(map[Element]struct{}), map[string]*BlockedVM{}
		for range rapid.IntRange(1, 25).Draw(rt, "steps") {
			var ops []fsm.Op
			for range rapid.IntRange(0, 3).Draw(rt, "ops") {
				ops = append(ops, genOp().Draw(rt, "op"))
			}
			if rapid.IntRange(0, 9).Draw(rt, "networks change") == 0 {
				ops = append(ops, fsm.Network{Prefix: genPrefix().Draw(rt, "network").Masked(), Shared: rapid.Bool().Draw(rt, "shared")}.Put())
			}
			if rapid.Bool().Draw(rt, "local changes") {
				l = genLocal(l).Draw(rt, "local")
			}
			v, events := f.store.View(), []*fsm.Event(nil)
			if len(ops) > 0 {
				f.apply(ops...)
				v, events = f.next()
			}
			d := c.Update(v, events, l)
			follow(rt, mirror, d)
			checkState(rt, mirror, c, v, l)
			checkBlockedVMs(rt, blocked, c)
		}
	})
}

// checkBlockedVMs follows the changes of the blocked VMs. They must be those of a fresh compiler, and ask for no more than the kernel has.
func checkBlockedVMs(t *rapid.T, blocked map[string]*BlockedVM, c *Compiler) {
	change, fresh := c.TakeBlockedVMs(), NewCompiler()
	if change.Complete {
		clear(blocked)
	}
	maps.Copy(blocked, change.VMs)
	fresh.Reset(c.view, c.local)
	want := fresh.TakeBlockedVMs().VMs
	for _, vms := range []map[string]*BlockedVM{blocked, want} {
		maps.DeleteFunc(vms, func(_ string, vm *BlockedVM) bool { return vm == nil })
	}
	if !maps.EqualFunc(blocked, want, func(a, b *BlockedVM) bool { return slices.Equal(a.Treatments, b.Treatments) }) {
		t.Fatalf("blocked are %v, want %v", blocked, want)
	}
	for id, vm := range blocked {
		for _, e := range vm.Starts(c.local.NICs.Get(id), nil).Add {
			if c.guards.allowsTap(e.Tap) && !c.Contains(e) {
				t.Fatalf("the hook would add %v for %s, but the agent does not", e, id)
			}
		}
	}
}

// follow applies a delta, and fails if it adds an existing element or removes a missing one.
func follow(t *rapid.T, present map[Element]struct{}, d Delta) {
	for _, list := range [][]Element{d.Add, d.Remove} {
		if !slices.IsSortedFunc(list, Element.Compare) {
			t.Fatalf("not sorted: %v", list)
		}
	}
	for _, e := range d.Remove {
		if _, ok := present[e]; !ok {
			t.Fatalf("removes %v, which was not held", e)
		}
		delete(present, e)
	}
	for _, e := range d.Add {
		if _, ok := present[e]; ok {
			t.Fatalf("adds %v, which was held or is in both lists", e)
		}
		present[e] = struct{}{}
	}
}

func checkState(t *rapid.T, present map[Element]struct{}, c *Compiler, v *fsm.View, l Local) {
	if want := Compile(v, l); !maps.Equal(present, want) {
		t.Fatalf("held %v, want %v", keys(present), keys(want))
	}
	scratch := NewCompiler()
	if d := scratch.Reset(v, l); len(d.Add) != len(present) || scratch.Len() != c.Len() {
		t.Fatalf("a fresh compiler holds %v, want %v", d.Add, keys(present))
	}
	if !maps.Equal(scratch.refs, c.refs) { // or an element would stay after its last block, or go before it
		t.Fatalf("a fresh compiler counts %v, this one %v", scratch.refs, c.refs)
	}
	for e := range present {
		for _, g := range Protected(v, l) {
			if e.Prefix.IsValid() && e.Prefix.Overlaps(g) {
				t.Fatalf("%v is held and overlaps the guarded %v", e, g)
			}
		}
		checkTreatment(t, present, e)
		for id := range v.ProtectedVMs() {
			for _, g := range elementsOfVM(v, l, id) {
				if bare := (Element{Tap: e.Tap, MAC: e.MAC}); bare != (Element{}) && bare == g && !e.helps() {
					t.Fatalf("%v is held and of the guarded VM %s", e, id)
				}
				if g.Prefix.IsValid() && e.Prefix.IsValid() && e.Prefix.Overlaps(plain(g.Prefix)) {
					t.Fatalf("%v is held and overlaps %v of the guarded VM %s", e, g, id)
				}
			}
		}
		if _, ok := v.ProtectedMACs()[e.MAC]; ok {
			t.Fatalf("%v is held and guarded", e)
		}
	}
	// Whatever was lifted before, every active block has all of its elements.
	for b := range v.Blocks("") {
		for _, e := range c.ElementsOf(b.ID) {
			if _, ok := present[e]; !ok {
				t.Fatalf("block %s needs %v, which is not held", b.ID, e)
			}
		}
		if p := b.Target.Prefix; l.inForce(b) && p.IsValid() {
			checkCovered(t, c.ElementsOf(b.ID), v, l, p)
		}
	}
}

// helps reports whether an element blocks nothing itself, and only helps the node to answer packets.
func (e Element) helps() bool {
	t, _ := e.Treatment.Terms()
	return t.Kind == Bridge || t.Kind == Here
}

// checkTreatment checks that a treatment can be read back, and that the chain to which an element refers exists.
func checkTreatment(t *rapid.T, present map[Element]struct{}, e Element) {
	terms, ok := e.Treatment.Terms()
	if !ok || len(e.Treatment) > 255 {
		t.Fatalf("the treatment of %v is not known or has %d bytes", e, len(e.Treatment))
	}
	if _, there := present[Element{Treatment: e.Treatment}]; terms.Chained() && !there {
		t.Fatalf("%v is sent to a chain that is not there", e)
	}
}

// checkCovered checks that the first addresses of a blocked prefix are in the block's elements, or are protected.
func checkCovered(t *rapid.T, present []Element, v *fsm.View, l Local, p netip.Prefix) {
	a := p.Addr()
	for range 8 {
		covered := slices.ContainsFunc(present, func(e Element) bool { return e.Prefix.IsValid() && e.Prefix.Contains(a) })
		for _, g := range Protected(v, l) {
			covered = covered || g.Contains(a)
		}
		for id := range v.ProtectedVMs() {
			for _, e := range elementsOfVM(v, l, id) {
				covered = covered || e.Prefix.IsValid() && plain(e.Prefix).Contains(a)
			}
		}
		if !covered {
			t.Fatalf("the address %v of the blocked prefix %v is neither in the block's elements nor protected", a, p)
		}
		if a = a.Next(); !p.Contains(a) {
			return
		}
	}
}
