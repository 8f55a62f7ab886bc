package enforce

import (
	"net/netip"
	"slices"

	"go4.org/netipx"

	"github.com/palisade/palisade/fsm"
)

// Compile returns the elements that a node's kernel must contain. It is the reference that Compiler is compared with: it looks at every
// block and every VM, and cuts every protected prefix out of every target.
func Compile(v *fsm.View, l Local) map[Element]struct{} {
	present := make(map[Element]struct{})
	answers := false
	for b := range v.Blocks("") {
		if !l.inForce(b) {
			continue
		}
		var targets []identity
		switch t := b.Target; {
		case t.VM != "":
			targets = append(targets, plainIdentity(v, l, t, t.VM))
		case t.Account != "":
			for vm := range v.VMs("") {
				if vm.Owner == t.Account {
					targets = append(targets, plainIdentity(v, l, t, vm.ID))
				}
			}
		case t.Prefix.IsValid():
			whole := carved(v, l, t.Prefix)
			targets = append(targets, identity{prefixes: whole, once: whole})
			for vm := range v.VMs("") {
				for _, a := range visitedIn(vm, t.Prefix) {
					targets = append(targets, identity{visited: carved(v, l, a)})
				}
			}
		}
		for _, id := range targets {
			for _, e := range l.treat(b, id) {
				present[e] = struct{}{}
				t, _ := e.Treatment.Terms()
				answers = answers || t.Answers()
			}
		}
	}
	if answers {
		g := newProtectedSet(v, l)
		for guest := range l.NICs.All() {
			for _, e := range l.answering(g, guest, "") {
				present[e] = struct{}{}
			}
		}
		for guest := range l.Absent.All() {
			for _, e := range l.answering(g, guest, "") {
				present[e] = struct{}{}
			}
		}
		for port := range l.Bridges.All() {
			for _, e := range l.answering(g, "", port) {
				present[e] = struct{}{}
			}
		}
	}
	return present
}

func plainIdentity(v *fsm.View, l Local, t fsm.Target, vm string) (id identity) {
	if _, guarded := v.ProtectedVMs()[vm]; guarded {
		return id
	}
	tapOf := make(map[fsm.MAC]string)
	nics := l.NICs.Get(vm)
	if known, ok := v.VM(vm); ok {
		nics = slices.Concat(nics, known.NICs)
		for _, n := range known.NICs {
			if fsm.FixedTap(n.Tap) && !fixedTapsOf(l)[n.Tap] {
				id.links, id.once = append(id.links, Element{Tap: n.Tap}), append(id.once, Element{Tap: n.Tap})
			}
		}
	}
	ambiguous := make(map[fsm.MAC]bool)
	for _, n := range nics {
		ambiguous[n.MAC] = ambiguous[n.MAC] || n.CustomerMAC()
	}
	for other := range v.VMs("") {
		for _, n := range other.NICs {
			ambiguous[n.MAC] = ambiguous[n.MAC] || other.ID != vm
		}
	}
	for _, e := range elementsOfVM(v, l, vm) {
		switch {
		case e.Prefix != netip.Prefix{}:
			if droppedHere(v, l, t, vm)(e.Prefix) {
				id.prefixes = append(id.prefixes, carved(v, l, e.Prefix)...)
			}
		case e.Tap != "" && !protectedLink(v, l, e):
			id.links = append(id.links, e)
			id.once = append(id.once, e)
			for _, n := range l.NICs.Get(vm) {
				if n.Tap == e.Tap {
					tapOf[n.MAC] = n.Tap
				}
			}
		case e.MAC != fsm.MAC{} && e.MAC[0]&1 == 0 && !ambiguous[e.MAC] && !protectedLink(v, l, e):
			id.links = append(id.links, e)
			if tapOf[e.MAC] == "" { // a rate limit counts packets at the tap, if there is one
				id.once = append(id.once, e)
			}
		}
	}
	id.visited = id.prefixes
	if len(id.once) == 0 {
		id.once = id.prefixes
	}
	return id
}

func protectedLink(v *fsm.View, l Local, e Element) bool {
	if _, ok := v.ProtectedMACs()[e.MAC]; ok {
		return true
	}
	for vm := range v.ProtectedVMs() {
		if slices.Contains(elementsOfVM(v, l, vm), e) {
			return true
		}
	}
	return false
}

func carved(v *fsm.View, l Local, p netip.Prefix) []Element {
	var list []Element
	for _, left := range carve(v, l, p) {
		list = append(list, Element{Prefix: left})
	}
	return list
}

func carve(v *fsm.View, l Local, p netip.Prefix) []netip.Prefix {
	if p = plain(p); p.Bits() <= 0 {
		return nil
	}
	var b netipx.IPSetBuilder
	b.AddPrefix(p)
	for _, g := range Protected(v, l) {
		b.RemovePrefix(g)
	}
	for vm := range v.ProtectedVMs() {
		for _, e := range elementsOfVM(v, l, vm) {
			if g := plain(e.Prefix); g.Bits() > 0 {
				b.RemovePrefix(g)
			}
		}
	}
	left, _ := b.IPSet() // the only error is that of a prefix that is not valid
	return left.Prefixes()
}
