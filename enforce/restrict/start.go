package restrict

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/boot"
	"github.com/palisade/palisade/fsm"
)

// Start changes the record and the tables for a VM that starts with these NICs while no agent runs. Its interfaces lose the measures of
// earlier VMs. If the restriction enforces blocks, they get the VM's saved ones. Start is used instead of Open, and needs no state.
func (r *Enforcer[T]) Start(ctx context.Context, o Options, id string, nics []fsm.NIC) error {
	r.o = o
	markers, err := r.adopt(ctx)
	if err != nil || len(r.record.Measures) == 0 || r.origin == foreign && markers.Len() == 0 {
		return err
	}
	if r.origin == foreign { // the agent has ended between a change of the record and that of the kernel
		by, follows := r.record.follows(markers)
		if !follows {
			return errors.New("the saved restrictions are older than those in the kernel; start the agent")
		}
		r.origin = by
	}
	id = cmp.Or(guestWithFixedTap(r.record.Guests, nics), id)
	c := &Change{Local: enforce.Local{NICs: enforce.MapOf(map[string][]fsm.NIC{id: nics})}}
	p := &Plan[T]{Measures: r.record.Measures, Shared: r.record.Shared, Members: r.record.Members, Now: o.Now()}
	p.Links = r.followLinks(p)
	r.planSaved(p, c)
	owners := tapOwners(c.Local.NICs.All())
	for i, m := range p.Measures {
		p.Measures[i].Ahead = withoutOthers(m.Ahead, m.VM, owners)
	}
	if r.def.Enforces != nil {
		p.Guests[id] = hostOf(&State{Local: &c.Local, withAddresses: r.def.BeforeNAT}, p.Links).started(p.Guests[id], nics)
	}
	r.record.Guests = p.Guests
	parts, err := r.record.encode()
	if err != nil {
		return err
	}
	r.record.join(parts)
	if r.origin == booted {
		r.origin = hooked
	}
	if err := r.applyAll(ctx, o.Kernel, p, r.record.markers(r.origin)); err != nil {
		return err
	}
	return boot.WriteRestriction(o.Dir, r.def.Table, r.record.text)
}

// guestWithFixedTap returns the saved guest that has a fixed tap of these NICs, or "". On OpenNebula, only that tap identifies a VM.
func guestWithFixedTap(guests map[string]Guest, nics []fsm.NIC) string {
	isOwn := func(saved fsm.NIC) bool {
		return fsm.FixedTap(saved.Tap) && slices.ContainsFunc(nics, func(n fsm.NIC) bool { return n.Tap == saved.Tap })
	}
	for id, g := range guests {
		if slices.ContainsFunc(g.NICs, isOwn) {
			return id
		}
	}
	return ""
}

// started returns a saved guest with new NICs. It keeps the matches of its earlier interfaces, whose counters the agent has not read yet.
func (h *host) started(g Guest, nics []fsm.NIC) Guest {
	g.Here, g.NICs = true, slices.Clone(nics)
	if h.withAddresses && g.Addresses == nil {
		g.Addresses = addressesOfNICs(nics)
	}
	g.Matches = slices.DeleteFunc(g.Matches, func(c NICMatch) bool {
		replaced := slices.ContainsFunc(nics, func(n fsm.NIC) bool { return n.Tap == c.Interface() })
		return c.Interface() == "" || replaced // a packet that also matched by its address would be counted twice
	})
	for i, n := range g.NICs {
		g.NICs[i].Network = h.networkOf(n)
		if unseen(g.NICs[i]) == "" {
			g.Matches = append(g.Matches, h.matchesOf(g.NICs[i])...)
		}
	}
	return g
}
