package guests

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/watchdog"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

// hintBed is a registry with two observers: n1 runs "mallory", and n2 runs "victim".
type hintBed struct {
	*bench
	n1, n2 *Observer
}

const contested = "192.0.2.7"

// suspect returns a VM whose customer has entered an address.
func suspect(id string, mac byte, address string) inventory.VM {
	v := vm(id, fsm.PhaseRunning)
	v.NICs = []fsm.NIC{{MAC: fsm.MAC{2, mac}, Tap: "tap-" + id}}
	if address != "" {
		v.Hints = []inventory.Hint{{Address: netip.MustParseAddr(address)}}
	}
	return v
}

// assignedTo returns a VM with an address that the hoster has assigned.
func assignedTo(id string, mac byte, address string) inventory.VM {
	v := suspect(id, mac, "")
	v.NICs[0].Addresses = []netip.Addr{netip.MustParseAddr(address)}
	return v
}

func newHintBed(t *testing.T, mallory, victim inventory.VM) *hintBed {
	b := &hintBed{bench: newBench(t)}
	b.n1, b.n2 = newQuietObserver(b.bench, nil), newQuietObserver(b.bench, nil)
	b.n2.node = "n2"
	b.runs(b.n1, mallory)
	b.runs(b.n2, victim)
	return b
}

// runs sets the report of an observer's hypervisor. A VM without an id stands for none.
func (b *hintBed) runs(o *Observer, v inventory.VM) {
	o.vms, o.dirty = nil, nil
	if v.ID != "" {
		o.vms = []inventory.VM{v}
	}
	o.ask(o.vms)
}

// settle applies what the observers propose, in the given order, until they propose nothing more. After each change, they compare again the
// VMs that it concerns.
func (b *hintBed) settle(observers ...*Observer) {
	b.t.Helper()
	for range 10 {
		quiet := true
		for _, o := range observers {
			for _, op := range o.decide(b.store.View(), time.Now()) {
				quiet = false
				b.event(b.apply(op).VM)
			}
		}
		if quiet {
			return
		}
	}
	b.t.Fatal("after 10 rounds, the observers still propose changes")
}

func (b *hintBed) event(vm *fsm.VM) {
	for _, o := range []*Observer{b.n1, b.n2} {
		o.touch(o.concernedBy(&fsm.Event{VM: vm})...)
		if o.review.outdatedBy(&fsm.Event{VM: vm}) {
			o.overlay()
		}
		if o.concerns(vm) {
			o.touch(vm.ID)
		}
	}
}

func (b *hintBed) block(t fsm.Target) *fsm.Block {
	made := b.apply(fsm.AddBlock{Target: t, Reason: "abuse"}).Block
	for _, o := range []*Observer{b.n1, b.n2} {
		o.touch(o.concernedBy(&fsm.Event{Block: made})...)
	}
	return made
}

// have returns the VMs that have the address in the registry.
func (b *hintBed) have(address string) string {
	var ids []string
	a := netip.MustParseAddr(address)
	for v := range b.store.View().VMsWithin(netip.PrefixFrom(a, a.BitLen())) {
		ids = append(ids, v.ID)
	}
	slices.Sort(ids)
	return strings.Join(ids, " ")
}

// TestAHintNeverTakesAnAddress: whatever address a customer enters, a block of his VM does not affect another one.
func TestAHintNeverTakesAnAddress(t *testing.T) {
	hint, own := suspect("mallory", 1, contested), suspect("victim", 2, contested)
	for name, c := range map[string]struct {
		mallory, victim inventory.VM
		steps           func(b *hintBed)
		want            string
	}{
		"nobody else has it": {hint, inventory.VM{}, func(b *hintBed) { b.settle(b.n1) }, "mallory"},
		"another VM had it first": {hint, own, func(b *hintBed) {
			b.settle(b.n2)
			b.settle(b.n1, b.n2)
		}, "victim"},
		"it is assigned to another VM": {hint, assignedTo("victim", 2, contested), func(b *hintBed) {
			b.settle(b.n2)
			b.settle(b.n1, b.n2)
		}, "victim"},
		"it is assigned to another VM later": {hint, suspect("victim", 2, ""), func(b *hintBed) {
			b.settle(b.n1, b.n2)
			b.runs(b.n2, assignedTo("victim", 2, contested))
			b.settle(b.n2, b.n1)
		}, "victim"},
		"it is declared for another VM": {hint, suspect("victim", 2, ""), func(b *hintBed) {
			b.settle(b.n2)
			b.apply(fsm.DeclareVM{ID: "victim", Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/28")}})
			b.settle(b.n1, b.n2)
		}, "victim"},
		"it is declared for another VM later": {hint, suspect("victim", 2, ""), func(b *hintBed) {
			b.settle(b.n1, b.n2)
			b.event(b.apply(fsm.DeclareVM{ID: "victim", Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/28")}}).VM)
			b.settle(b.n1, b.n2)
		}, "victim"},
		"it is private": {hint, own, func(b *hintBed) {
			b.apply(fsm.Network{Prefix: netip.MustParsePrefix("192.0.2.0/24")}.Put())
			b.settle(b.n2, b.n1)
		}, "mallory victim"},
		"both VMs are of one account": {hint, own, func(b *hintBed) {
			b.apply(fsm.DeclareVM{ID: "mallory", Owner: "carol"})
			b.apply(fsm.DeclareVM{ID: "victim", Owner: "carol"})
			b.settle(b.n2, b.n1)
		}, "mallory victim"},
		"it is the address of a node": {hint, inventory.VM{}, func(b *hintBed) {
			b.apply(fsm.PutNode{Node: fsm.Node{ID: "n3", Addresses: []netip.Addr{netip.MustParseAddr(contested)}}})
			b.settle(b.n1)
		}, ""},
		"the other VM has given it up": {hint, own, func(b *hintBed) {
			b.settle(b.n2, b.n1)
			b.runs(b.n2, suspect("victim", 2, ""))
			b.settle(b.n2, b.n1)
		}, "mallory"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newHintBed(t, c.mallory, c.victim)
			c.steps(b)
			if got := b.have(contested); got != c.want {
				t.Errorf("%s is the address of %q, want %q", contested, got, c.want)
			}
		})
	}
}

// applying returns the blocks that cut off a VM.
func (b *hintBed) applying(id string) (ids []string) {
	vm, _ := b.store.View().VM(id)
	for _, applying := range b.store.View().ApplyingTo(vm) {
		ids = append(ids, applying.ID)
	}
	return ids
}

// dropsAddress reports whether a kernel drops the contested address because of a block.
func (b *hintBed) dropsAddress(applying *fsm.Block) bool {
	c := enforce.NewCompiler()
	c.Update(b.store.View(), nil, enforce.Local{})
	a := netip.MustParseAddr(contested)
	return slices.ContainsFunc(c.ElementsOf(applying.ID), func(e enforce.Element) bool { return e.Prefix.IsValid() && e.Prefix.Contains(a) })
}

// TestSharedAddressesAreAProblem checks that the problem names both VMs, whichever of them runs on this node.
func TestSharedAddressesAreAProblem(t *testing.T) {
	b := newHintBed(t, assignedTo("mallory", 1, contested), assignedTo("victim", 2, contested))
	reported := func(o *Observer) string {
		return (&watchdog.Shared{Store: b.store, Node: o.node, Refused: o.RefusedHints}).Problem(time.Now())
	}
	b.settle(b.n1)
	if s := reported(b.n1) + reported(b.n2); s != "" {
		t.Errorf("one VM: %q", s)
	}
	b.settle(b.n2)
	const both = "VM mallory and VM victim both have "
	for _, o := range []*Observer{b.n1, b.n2} {
		if s := reported(o); s != both+contested {
			t.Errorf("one address, on %s: %q", o.node, s)
		}
	}
	b.runs(b.n1, assignedTo("mallory", 2, "198.51.100.1"))
	b.settle(b.n1)
	if s := reported(b.n2); s != both+"the hardware address 02:02:00:00:00:00" {
		t.Errorf("one hardware address: %q", s)
	}
	b.runs(b.n1, suspect("mallory", 1, contested))
	b.settle(b.n1)
	if s := reported(b.n1); !strings.HasPrefix(s, contested+" is the address of VM victim, and VM mallory names it") {
		t.Errorf("a hint: %q", s)
	}
	b.runs(b.n2, inventory.VM{})
	b.settle(b.n2, b.n1)
	if s := reported(b.n1) + reported(b.n2); s != "" {
		t.Errorf("after one VM was removed: %q", s)
	}
	for _, id := range []string{"mallory", "victim"} { // as docs/guides/anti-spoofing.md advises
		b.apply(fsm.DeclareVM{ID: id, Addresses: []netip.Prefix{netip.MustParsePrefix("fe80::/64")}})
	}
	if s := reported(b.n1); s != "" {
		t.Errorf("link-local addresses: %q", s)
	}
}

// TestAMissingVMDoesNotOwnItsHints: a VM counts as stopped before it is gone. A block must not drop its hints during that time.
func TestAMissingVMDoesNotOwnItsHints(t *testing.T) {
	b := newBench(t)
	o := newQuietObserver(b, nil)
	o.removedAfter, o.missing = time.Hour, map[string]time.Time{}
	o.away = func() bool { return false }
	b.apply(fsm.ObserveVM{ID: "vm1", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{
		{MAC: fsm.MAC{2, 1}}, {Network: fsm.NetworkHint, Addresses: []netip.Addr{netip.MustParseAddr(contested)}},
	}})
	known, _ := b.store.View().VM("vm1")
	op, _ := o.decideGone(b.store.View(), known)
	b.apply(op)
	if vm, _ := b.store.View().VM("vm1"); vm.State != fsm.VMStopped || len(vm.NICs) != 2 || len(vm.OwnAddresses()) > 0 {
		t.Errorf("it is %s with %+v", vm.State, vm.NICs)
	}
}

func TestABlockDropsNoHint(t *testing.T) {
	for _, phase := range []fsm.Phase{fsm.PhaseRunning, fsm.PhaseStopped} {
		guest := suspect("mallory", 1, contested)
		guest.Phase = phase
		b := newHintBed(t, guest, suspect("victim", 2, ""))
		b.settle(b.n1, b.n2)
		made := b.block(fsm.Target{VM: "mallory"})
		b.settle(b.n1, b.n2)
		if b.have(contested) != "mallory" || b.dropsAddress(made) {
			t.Errorf("%s: %s is the address of %q; dropped: %t", phase, contested, b.have(contested), b.dropsAddress(made))
		}
	}
}
