package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"reflect"
	"slices"

	"github.com/palisade/palisade/fsm/internal/table"
)

func (op PutNode) apply(a *applier) Result {
	n := op.Node
	if refused := first(
		checkID("id", n.ID),
		checkText("name", n.Name, MaxNameBytes),
		checkText("version", n.Version, MaxNameBytes),
		checkReported(&n.Membership),
		checkIDScopes(n.IDScopes),
		checkCount("addresses", len(n.Addresses), MaxNodeAddresses),
		checkCount("gateways", len(n.Gateways), MaxNodeAddresses),
		checkCount("assignable_gateways", len(n.AssignableGateways), MaxNodeAddresses),
		checkCount("macs", len(n.MACs), MaxNodeAddresses),
		checkCount("guards", len(n.Guards), MaxNodeAddresses),
	); refused != nil {
		return Result{Err: refused}
	}
	for i, p := range n.Guards {
		if refused := CheckPrefix(fmt.Sprintf("guards[%d]", i), p); refused != nil {
			return Result{Err: refused}
		}
	}
	if refused := first(checkAddrs("addresses", n.Addresses), checkAddrs("gateways", n.Gateways)); refused != nil {
		return Result{Err: refused}
	}
	n.Addresses, n.Gateways = cleanAddrs(n.Addresses), cleanAddrs(n.Gateways)
	n.AssignableGateways = cleanAddrs(n.AssignableGateways)
	n.MACs = sortedSet(n.MACs, func(a, b MAC) int { return bytes.Compare(a[:], b[:]) })
	n.Guards = sortedSet(n.Guards, comparePrefix)
	n.IDScopes = append([]IDScope(nil), n.IDScopes...)

	if a.fleet != nil {
		if _, refused := a.member(n.ID); refused != nil {
			return Result{Err: refused}
		}
	}
	stored, _ := table.Get(&a.nodes, []byte(n.ID))
	old := cmp.Or(stored, &Node{})
	if n.Generation != 0 && n.Generation < old.Generation {
		return Result{Err: &Error{CodeStale, "generation", fmt.Sprintf(
			"node %s has started %d times, but this report is from its start %d: it is old, or comes from a copy of the node", n.ID, old.Generation, n.Generation)}}
	}
	n.reported(&old.Membership)
	n.Revision = old.Revision
	if equalNodes(old, &n) {
		return Result{Node: old}
	}
	return Result{Node: a.changeNode(stored, &n, EventNodeChanged)}
}

func (op PutProtected) apply(a *applier) Result {
	if refused := checkNote(op.Note); refused != nil {
		return Result{Err: refused}
	}
	g := &Protected{Note: op.Note, Actor: a.actor, Revision: a.index}
	key, refused := a.resolveProtected(op.Prefix, op.VM, g)
	if refused != nil {
		return Result{Err: refused}
	}
	if refused := a.checkUnblocked(g); refused != nil {
		return Result{Err: refused}
	}
	old, known := table.Get(&a.guards, key)
	if known && old.Note == op.Note {
		return Result{Guard: old}
	}
	a.setProtected(old, g)
	a.emit(Event{Type: EventGuardAdded, Guard: g})
	return Result{Guard: g}
}

// resolveProtected resolves and checks the target of a protection, and returns its key.
func (a *applier) resolveProtected(prefix netip.Prefix, vm string, g *Protected) ([]byte, *Error) {
	switch {
	case vm != "" && prefix.IsValid():
		return nil, &Error{CodeInvalid, "vm", "is given together with a prefix; protect either a VM or a prefix"}
	case vm != "":
		if _, ok := table.Get(&a.guards, protectedVMKey(vm)); ok { // the protection exists, even if the registry has no such VM
			g.VM = vm
			break
		}
		known, refused := a.resolveVM("vm", vm)
		if refused != nil {
			return nil, refused
		}
		g.VM = known.ID
	default:
		if refused := CheckPrefix("prefix", prefix); refused != nil {
			return nil, refused
		}
		g.Prefix = prefix
	}
	return protectedKey(g), nil
}

// checkUnblocked refuses to protect a target that is blocked, because that would end the block without anybody lifting it.
func (a *applier) checkUnblocked(g *Protected) *Error {
	within := []netip.Prefix{g.Prefix}
	field := "prefix"
	if g.VM != "" {
		field = "vm"
		for b := range a.OpenOn(Target{VM: g.VM}) {
			return &Error{CodeConflict, field, fmt.Sprintf("VM %s is blocked by block %s; lift it first", g.VM, b.ID)}
		}
		within = nil
		if vm, ok := table.Get(&a.vms, []byte(g.VM)); ok {
			within = vm.WithoutReported().AllAddresses()
		}
	}
	for _, p := range within {
		if b := a.openWithin(p); b != nil {
			return &Error{CodeConflict, field, fmt.Sprintf("block %s on %s is inside %s; lift it first", b.ID, b.Target, p)}
		}
	}
	return nil
}

// openWithin returns an active or pending block on a prefix inside p, p itself included, nil if there is none.
func (s *state) openWithin(p netip.Prefix) *Block {
	for _, in := range []*table.Of[*Block]{&s.active, &s.pending} {
		for b := range within(in, p) {
			return b
		}
	}
	return nil
}

func (op DeleteProtected) apply(a *applier) Result {
	var g Protected
	key, refused := a.resolveProtected(op.Prefix, op.VM, &g)
	if refused != nil {
		return Result{Err: refused}
	}
	old, ok := table.Get(&a.guards, key)
	if !ok {
		field, name := "prefix", op.Prefix.String()
		if op.VM != "" {
			field, name = "vm", "of VM "+g.VM
		}
		return Result{Err: &Error{CodeNotFound, field, "there is no guard " + name}}
	}
	a.setProtected(old, nil)
	a.emit(Event{Type: EventGuardRemoved, Guard: old})
	return Result{Guard: old}
}

func checkAddrs(field string, in []netip.Addr) *Error {
	if i := slices.IndexFunc(in, func(a netip.Addr) bool { return !a.IsValid() }); i >= 0 {
		return &Error{CodeInvalid, fmt.Sprintf("%s[%d]", field, i), "is not a valid address"}
	}
	return nil
}

// cleanAddrs returns the valid addresses as the state stores them: sorted, without duplicates and zones, and IPv4-mapped IPv6 addresses as
// IPv4.
func cleanAddrs(in []netip.Addr) []netip.Addr {
	out := make([]netip.Addr, 0, len(in))
	for _, a := range in {
		if a.IsValid() {
			out = append(out, a.Unmap().WithZone(""))
		}
	}
	return sortedSet(out, netip.Addr.Compare)
}

// sortedSet returns a sorted copy without repeats, nil if it is empty.
func sortedSet[T comparable](in []T, compare func(a, b T) int) []T {
	if len(in) == 0 {
		return nil
	}
	out := slices.Clone(in)
	slices.SortFunc(out, compare)
	return slices.Clip(slices.Compact(out))
}

func equalNodes(a, b *Node) bool {
	return reflect.DeepEqual(a, b)
}
