package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/palisade/palisade/fsm/internal/table"
)

// ProtectedPrefix is a prefix that can't be blocked and why.
type ProtectedPrefix struct {
	Prefix netip.Prefix
	Why    string // "address of node n1", "gateway of node n1", "loopback", "guard: NOTE", "guard"
}

// BuiltinProtected returns the prefixes that are protected in every fleet: loopback, unspecified, link-local, multicast and broadcast, of
// both families. They belong to no single machine, so a block on them would hit everyone.
func BuiltinProtected() []ProtectedPrefix {
	return []ProtectedPrefix{
		{netip.MustParsePrefix("0.0.0.0/8"), "unspecified"},
		{netip.MustParsePrefix("127.0.0.0/8"), "loopback"},
		{netip.MustParsePrefix("169.254.0.0/16"), "link-local"},
		{netip.MustParsePrefix("224.0.0.0/4"), "multicast"},
		{netip.MustParsePrefix("255.255.255.255/32"), "broadcast"},
		{netip.MustParsePrefix("::/128"), "unspecified"},
		{netip.MustParsePrefix("::1/128"), "loopback"},
		{netip.MustParsePrefix("fe80::/10"), "link-local"},
		{netip.MustParsePrefix("ff00::/8"), "multicast"},
	}
}

// protectedSet is an index of all protected prefixes, VMs and hardware addresses. The writer or a reader builds it when it is first needed.
// A change of a node, a protected VM or a protection replaces it by an empty one.
type protectedSet struct {
	once  sync.Once
	list  []ProtectedPrefix // the built-in ones, those of nodes and operators, and the addresses of protected VMs
	fixed protectedIndex    // finds those in list, except the addresses of protected VMs
	all   protectedIndex
	macs  map[MAC]string
	vms   map[string]string // notes about the protected VMs, by id

	chosen       []ProtectedPrefix // the part of list that an admin has protected
	nodeMACs     map[MAC]string    // the part of macs that belongs to nodes and their gateways
	unassignable protectedIndex    // the part of fixed that can't be declared for a VM: all but Node.AssignableGateways
}

// protectedIndex finds protected prefixes.
type protectedIndex struct {
	sorted  []ProtectedPrefix // by prefix
	lengths prefixLengths
}

// protectedSet returns the built set of the state.
func (s *state) protectedSet() *protectedSet {
	s.guarded.once.Do(func() { s.guarded.build(s) })
	return s.guarded
}

func (g *protectedSet) build(s *state) {
	g.list = BuiltinProtected()
	g.macs, g.vms = make(map[MAC]string), make(map[string]string)
	single := func(addrs []netip.Addr, why string) {
		for _, a := range addrs {
			g.list = append(g.list, ProtectedPrefix{netip.PrefixFrom(a, a.BitLen()), why})
		}
	}
	choose := func(p netip.Prefix, why string) {
		g.list, g.chosen = append(g.list, ProtectedPrefix{p, why}), append(g.chosen, ProtectedPrefix{p, why})
	}
	assignable := make(map[ProtectedPrefix]bool)
	for n := range table.All(&s.nodes) {
		if !n.Member() {
			continue // other VMs may use its addresses by now
		}
		single(n.Addresses, "address of node "+n.ID)
		gateway := "gateway of node " + n.ID
		single(n.Gateways, gateway)
		for _, a := range n.AssignableGateways {
			assignable[ProtectedPrefix{netip.PrefixFrom(a, a.BitLen()), gateway}] = true
		}
		for _, p := range n.Guards {
			choose(p, "guard of node "+n.ID)
		}
		for _, m := range n.MACs {
			if _, ok := g.macs[m]; !ok {
				g.macs[m] = "interface of node " + n.ID
			}
		}
	}
	g.nodeMACs = maps.Clone(g.macs)
	for w := range table.All(&s.guards) {
		if w.VM == "" {
			choose(w.Prefix, whyProtected(w.Note))
		} else {
			g.vms[w.VM] = w.Note
		}
	}
	g.fixed = newProtectedIndex(g.list)
	g.unassignable = g.fixed
	if len(assignable) > 0 {
		g.unassignable = newProtectedIndex(slices.DeleteFunc(slices.Clone(g.fixed.sorted), func(p ProtectedPrefix) bool { return assignable[p] }))
	}
	for w := range table.Under(&s.guards, []byte{'v'}) {
		vm, ok := table.Get(&s.vms, []byte(w.VM))
		if !ok {
			continue
		}
		for _, p := range vm.WithoutReported().AllAddresses() {
			choose(p, "address of guarded VM "+vm.ID)
		}
		for _, n := range vm.NICs {
			if _, ok := g.macs[n.MAC]; !ok && n.MAC != (MAC{}) {
				g.macs[n.MAC] = "interface of guarded VM " + vm.ID
			}
		}
	}
	g.all = newProtectedIndex(g.list)
}

func newProtectedIndex(list []ProtectedPrefix) protectedIndex {
	g := protectedIndex{sorted: slices.Clone(list)}
	slices.SortFunc(g.sorted, func(a, b ProtectedPrefix) int {
		return cmp.Or(comparePrefix(a.Prefix, b.Prefix), cmp.Compare(a.Why, b.Why))
	})
	for i := range g.sorted {
		g.lengths.add(g.sorted[i].Prefix)
	}
	return g
}

// at returns the position at which a prefix is or would be.
func (g *protectedIndex) at(p netip.Prefix) (int, bool) {
	return slices.BinarySearchFunc(g.sorted, p, func(e ProtectedPrefix, p netip.Prefix) int { return comparePrefix(e.Prefix, p) })
}

// around returns a protected prefix that contains p or is equal to it.
func (g *protectedIndex) around(p netip.Prefix) (ProtectedPrefix, bool) {
	for wide := range g.lengths.around(p) {
		if i, ok := g.at(wide); ok {
			return g.sorted[i], true
		}
	}
	return ProtectedPrefix{}, false
}

// overlapping returns a protected prefix that overlaps with p.
func (g *protectedIndex) overlapping(p netip.Prefix) (ProtectedPrefix, bool) {
	if hit, ok := g.around(p); ok {
		return hit, true
	}
	i, _ := g.at(p)
	if i == len(g.sorted) || !p.Contains(g.sorted[i].Prefix.Addr()) {
		return ProtectedPrefix{}, false // a protected prefix inside p would be at i
	}
	return g.sorted[i], true
}

// refuse returns the refusal of a prefix that overlaps with a protected one, nil if it overlaps with none.
func (g *protectedIndex) refuse(field string, p netip.Prefix) *Error {
	hit, ok := g.overlapping(p)
	if !ok {
		return nil
	}
	return &Error{CodeGuardConflict, field,
		fmt.Sprintf("%s overlaps %s, which can never be blocked (%s)", p, hit.Prefix, oneLine(hit.Why))}
}

// whyProtected returns the reason why an operator has protected a prefix or VM, with the note if there is one.
func whyProtected(note string) string {
	if note == "" {
		return "guard"
	}
	return "guard: " + note
}

// ProtectedPrefixes returns every prefix that can't be blocked, with the reason: built-in ones, those of nodes, those set by operators, and
// the addresses of protected VMs. They are only computed again after a change. The result is shared and must not be changed.
func (v *View) ProtectedPrefixes() []ProtectedPrefix { return slices.Clip(v.protectedSet().list) }

// Protecting returns the protected prefix for which a block on p is refused, false if there is none.
func (v *View) Protecting(p netip.Prefix) (ProtectedPrefix, bool) {
	if !p.IsValid() {
		return ProtectedPrefix{}, false
	}
	return v.protectedSet().all.overlapping(p)
}

// ProtectedMACs returns the MACs of all nodes, their gateways and protected VMs, with their owners. The result is shared and must not be
// changed.
func (v *View) ProtectedMACs() map[MAC]string { return v.protectedSet().macs }

// Protected is a prefix or a VM that an operator has protected from blocks. Other addresses are protected automatically, see
// BuiltinProtected and the addresses in Node.
type Protected struct {
	Prefix   netip.Prefix `pb:"1" audit:"prefix"`
	VM       string       `pb:"5" audit:"vm"` // VM id; exactly one of Prefix and VM is set
	Note     string       `pb:"2" audit:"note"`
	Actor    string       `pb:"3,intern" audit:"actor"`
	Revision uint64       `pb:"4" audit:"revision"`
}
