package recovery

import (
	"cmp"
	"fmt"
	"iter"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// match is the tap, MAC address or prefix by which an element identifies packets.
type match struct {
	tap    string
	mac    fsm.MAC
	prefix netip.Prefix
}

// KernelLosses returns the elements in this kernel that neither the old state (from) nor the restored one (to) accounts for. from may be
// nil. Elements for interfaces of guests are left out, except fixed taps, because the guest's addresses have elements, too.
func KernelLosses(kernel iter.Seq[enforce.Element], from, to *fsm.View, local enforce.Local) []Loss {
	explained := newCoverage(from, local)
	kept := newCoverage(to, local)
	var out []Loss
	for e := range kernel {
		t, ok := e.Treatment.Terms()
		if !fsm.FixedTap(e.Tap) && e.MAC == (fsm.MAC{}) && !e.Prefix.IsValid() || ok && isHelper(t.Kind) {
			continue
		}
		if kept.has(e, t) || explained.has(e, t) {
			continue
		}
		l := Loss{Element: e}
		l.ops, l.Unkept = keepElement(e, t, ok, from, to)
		out = append(out, l)
	}
	slices.SortFunc(out, func(a, b Loss) int { return a.Element.Compare(b.Element) })
	return out
}

// isHelper reports whether elements of a kind block nothing themselves.
func isHelper(k fsm.Kind) bool { return k == enforce.Page || k == enforce.Bridge || k == enforce.Here }

// coverage has the elements that a state needs in a node's kernel, by their effect on packets. The ids of blocks do not matter.
type coverage struct {
	effects map[match]map[string]bool // see effect
	dropped map[int]bool              // lengths of the prefixes whose packets are all dropped
}

func newCoverage(v *fsm.View, local enforce.Local) coverage {
	c := coverage{effects: map[match]map[string]bool{}, dropped: map[int]bool{}}
	if v == nil {
		return c
	}
	for _, e := range enforce.NewCompiler().Reset(v, local).Add {
		t, _ := e.Treatment.Terms()
		at := match{e.Tap, e.MAC, e.Prefix}
		if c.effects[at] == nil {
			c.effects[at] = map[string]bool{}
		}
		c.effects[at][effect(t)] = true
		if e.Prefix.IsValid() && e.Treatment == "" {
			c.dropped[e.Prefix.Bits()] = true
		}
	}
	return c
}

// effect describes what terms do to packets, without the id of their block.
func effect(t enforce.Terms) string {
	t.BlockID = ""
	return fmt.Sprint(t)
}

func dropAll() string { return effect(enforce.Terms{Kind: fsm.Drop, Direction: fsm.Both}) }

// has reports whether the state explains an element of a kernel: the state has an element for the same packets that does the same or drops
// them all, or it drops all packets of a larger prefix.
func (c *coverage) has(e enforce.Element, t enforce.Terms) bool {
	at := c.effects[match{e.Tap, e.MAC, e.Prefix}]
	if at[effect(t)] || at[dropAll()] {
		return true
	}
	if e.Prefix.IsValid() {
		for bits := range c.dropped {
			if bits >= e.Prefix.Bits() {
				continue
			}
			if p, err := e.Prefix.Addr().Prefix(bits); err == nil && c.effects[match{prefix: p}][dropAll()] {
				return true
			}
		}
	}
	return false
}

// keepElement returns the op that blocks again what an element blocks, or the reason why there is none. A block can't have a MAC address as
// its target, so keepElement looks for the VM with this address in the views. known is false if this build can't read the treatment.
func keepElement(e enforce.Element, t enforce.Terms, known bool, views ...*fsm.View) ([]fsm.Op, string) {
	if !known {
		return nil, "this version of palisade does not know what the kernel does with it"
	}
	op := fsm.AddBlock{Terms: fsm.Terms{Kind: t.Kind, Direction: cmp.Or(t.Direction, fsm.Both), Rate: t.Rate, Ports: t.Ports}, Force: true,
		Note: "carried over from a kernel that blocked it when the fleet was restored"}
	if e.Prefix.IsValid() {
		op.Target = fsm.Target{Prefix: e.Prefix}
		return []fsm.Op{op}, ""
	}
	for _, v := range views {
		if v == nil {
			continue
		}
		for vm := range v.VMs("") {
			if slices.ContainsFunc(vm.NICs, func(n fsm.NIC) bool { return e.Tap == "" && n.MAC == e.MAC || e.Tap != "" && n.Tap == e.Tap }) {
				op.Target = fsm.Target{VM: vm.ID}
				return []fsm.Op{op}, ""
			}
		}
	}
	if e.Tap != "" {
		return nil, "no VM is known to have this interface; block the VM once it is seen"
	}
	return nil, "no VM is known to have this hardware address; block the VM once it is seen"
}
