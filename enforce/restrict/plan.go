package restrict

import (
	"maps"
	"slices"
	"time"
)

// plan brings the record up to date, as far as the state may be trusted, and returns what the kernel must contain.
func (r *Enforcer[T]) plan(c *Change) (*outcome[T], error) {
	next := &outcome[T]{plan: Plan[T]{Now: r.o.Now(), Loading: r.loading}}
	p, changed := &next.plan, r.record
	s := &State{View: c.View, Local: &c.Local, withAddresses: r.def.BeforeNAT, ofAnyVM: r.def.Precedes || r.def.ByReference}
	touched, all := r.roster.update(c.View, s.Local, r.extraVMs(s))
	r.roster.touched.All = !r.current(c) // the saved measures say nothing about the touched VMs
	if r.current(c) {
		p.View, s.VMs = c.View, vmsOf(c.View, r.toDecide(touched, all))
		changed.Measures, next.kept = r.merge(r.decide(s), c, p.Now)
		if r.def.ByReference {
			next.kept = append(next.kept, r.updateMembers(&changed, c)...)
		}
		if r.def.Share != nil {
			changed.Shared = r.def.Share(s, changed.Measures, changed.Shared)
		}
	} else {
		changed.Measures = slices.Clone(changed.Measures) // encode may write to them, and an earlier plan has them
	}
	p.Measures, p.Shared, p.Members = changed.Measures, changed.Shared, changed.Members
	p.Links = r.followLinks(p)
	if !c.Local.Reported {
		r.planSaved(p, c)
		return next, nil
	}
	sameGuests := false
	if len(p.Measures) > 0 {
		sameGuests = r.roster.updateGuests(s, touched, p.Links)
		p.Guests, p.ids = r.roster.guests, r.roster.ids
	} else {
		r.roster.guests, r.roster.taps, r.roster.left = nil, nil, nil
	}
	if p.View == nil { // an outdated state may give an address to the wrong VM
		p.Guests, p.ids, sameGuests = maps.Clone(p.Guests), nil, false
		keepMatchesAtBoot(p.Guests, r.record.Guests)
	}
	if !sameGuests {
		changed.guestsText = nil
	}
	changed.Guests, changed.Interfaces = p.Guests, nil
	for _, l := range p.Links {
		changed.Interfaces = append(changed.Interfaces, l.Index)
	}
	slices.Sort(changed.Interfaces)
	if err := r.replaceRecord(changed, p.View); err != nil {
		return nil, err
	}
	r.origin, p.Index = ours, r.record.Index
	next.Kept = describeKept(next.kept, p)
	return next, nil
}

// planSaved completes a plan with the saved guests.
func (r *Enforcer[T]) planSaved(p *Plan[T], c *Change) {
	p.Booting, p.Index = r.origin == booted || r.origin == hooked, r.record.Index
	p.Guests = savedGuests(r.record.Guests, c, r.origin == booted)
	p.Links = slices.Clone(p.Links)
	for i, l := range p.Links {
		if _, known := slices.BinarySearch(r.record.Interfaces, l.Index); !known { // its VM may have started while no agent ran
			p.Links[i].Since = p.Now
		}
	}
}

func (r *Enforcer[T]) decide(s *State) []Measure[T] {
	if r.def.Precedes {
		s.Elsewhere = r.ahead.find(s, r.roster.has)
	}
	measures := r.def.Decide(s)
	for i := range measures {
		measures[i].Ahead = r.ahead.matches[measures[i].VM]
	}
	return measures
}

// extraVMs returns the sorted ids of the VMs that count as this node's wherever they are.
func (r *Enforcer[T]) extraVMs(s *State) []string {
	if r.def.Away != nil {
		r.away = r.def.Away(s)
	}
	ids := slices.Clone(r.away)
	if _, unsettled := Unsettled(s.View, 1); !unsettled || r.def.ByReference {
		return sortedOnce(ids)
	}
	for _, m := range r.record.Measures {
		if _, lost := Unsettled(s.View, m.Index); lost && m.VM != "" { // the new state may have it, although the VM has left
			ids = append(ids, m.VM)
		}
	}
	return sortedOnce(ids)
}

// followLinks returns the node's interfaces, with the times at which they have appeared.
func (r *Enforcer[T]) followLinks(p *Plan[T]) []Link {
	if len(p.Measures) == 0 {
		r.links = nil
		return nil
	}
	appeared := map[int]time.Time{}
	for _, l := range r.links {
		appeared[l.Index] = l.Since
	}
	all := []Link{}
	for _, l := range r.o.Links.All() {
		since, known := appeared[l.Index]
		if !known && r.links != nil {
			since = p.Now
		}
		all = append(all, Link{l, since})
	}
	r.links = all
	return all
}

// savedGuests returns the guests for the time until the hypervisor has reported. They keep their interfaces, unless these are known to
// belong to other VMs by now, or the node has booted.
func savedGuests(saved map[string]Guest, c *Change, booting bool) map[string]Guest {
	owners := tapOwners(c.Local.NICs.All())
	guests := make(map[string]Guest, len(saved))
	for id, g := range saved {
		if booting {
			g.Matches = g.AtBoot
		}
		g.Matches, g.AtBoot, g.NICs = withoutOthers(g.Matches, id, owners), withoutOthers(g.AtBoot, id, owners), slices.Clone(g.NICs)
		for i, n := range g.NICs {
			if owner, known := owners[n.Tap]; known && owner != id && !onVenet(n) {
				g.NICs[i].Tap = ""
			}
		}
		guests[id] = g
	}
	return guests
}

// withoutOthers returns the matches of a VM without the interfaces that other VMs have now; see tapOwners.
func withoutOthers(matches []NICMatch, vm string, owners map[string]string) []NICMatch {
	return slices.DeleteFunc(slices.Clone(matches), func(match NICMatch) bool {
		owner, known := owners[match.Element]
		return known && owner != vm
	})
}

// keepMatchesAtBoot gives guests the saved matches for the next boot, and adds the saved guests that have not started again yet.
func keepMatchesAtBoot(guests, saved map[string]Guest) {
	for id, g := range guests {
		g.AtBoot = saved[id].AtBoot
		guests[id] = g
	}
	for id, old := range saved {
		if !guests[id].Here {
			guests[id] = Guest{NICs: old.NICs, AtBoot: old.AtBoot, Addresses: old.Addresses, Devices: guests[id].Devices}
		}
	}
}
