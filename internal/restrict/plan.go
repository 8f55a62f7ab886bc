package restrict

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/text"
)

// plan brings the record up to date, as far as the state may be trusted, and returns what the kernel must hold.
func (r *Restriction[T]) plan(c *Change) (*outcome[T], error) {
	next := &outcome[T]{plan: Plan[T]{Now: r.o.Now()}}
	p, changed := &next.plan, r.record
	s := r.stateOf(c)
	if r.current(c) {
		p.View = c.View
		changed.Measures, next.kept = r.merge(r.def.Decide(s), c, p.Now)
	}
	p.Measures = changed.Measures
	p.Links = r.followLinks(p)
	if !c.Local.Reported {
		p.Booting, p.Index = r.origin == booted, r.record.Index
		p.Guests = savedGuests(r.record.Guests, c, p.Booting)
		return next, nil
	}
	if len(p.Measures) > 0 {
		changed.Devices = changed.Devices || c.View.Format() >= devicesFormat
		p.Guests = guestsOf(s, p.Links, changed.Devices)
	}
	if p.View == nil { // an old state does not know whose addresses are whose
		keepCardsAtBoot(p.Guests, r.record.Guests)
	}
	changed.Guests = p.Guests
	if err := r.replaceRecord(changed, p.View); err != nil {
		return nil, err
	}
	r.origin, p.Index = ours, r.record.Index
	next.Kept = describeKept(next.kept, p)
	return next, nil
}

func (r *Restriction[T]) stateOf(c *Change) *State {
	s := &State{View: c.View, Local: &c.Local}
	if r.def.Away != nil {
		r.away = r.def.Away(s)
	}
	ids := slices.Clone(r.away)
	for id := range c.Local.NICs.All() {
		ids = append(ids, id)
	}
	for vm := range c.View.VMsOn(c.Local.Node) {
		if vm.State != fsm.VMGone {
			ids = append(ids, vm.ID)
		}
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		vm, known := c.View.VM(id)
		if !known {
			vm = &fsm.VM{ID: id}
		}
		s.VMs = append(s.VMs, vm)
	}
	return s
}

// merge returns the wanted measures, followed by those of the record that must stay although the state lacks them.
func (r *Restriction[T]) merge(wanted []Measure[T], c *Change, now time.Time) (all, kept []Measure[T]) {
	type identity struct{ vm, what string }
	before, replaced := map[identity]Measure[T]{}, map[identity]bool{}
	for _, m := range r.record.Measures {
		before[identity{m.VM, m.What}] = m
	}
	for i := range wanted {
		m := &wanted[i]
		replaced[identity{m.VM, m.What}] = true
		old, known := before[identity{m.VM, m.What}]
		m.Index, m.Since = old.Index, old.Since
		if _, _, lost := KeepUnknown(c.View, old.Index); lost || !known {
			m.Index = c.View.Index()
		}
		if !known && r.origin != foreign {
			m.Since = now
		}
	}
	for _, m := range r.record.Measures {
		if !replaced[identity{m.VM, m.What}] && r.mustStay(&m, c, now) {
			kept = append(kept, m)
		}
	}
	return append(wanted, kept...), kept
}

// mustStay reports whether a measure that the state lacks stays in force.
func (r *Restriction[T]) mustStay(m *Measure[T], c *Change, now time.Time) bool {
	if _, _, lost := KeepUnknown(c.View, m.Index); lost && m.What != "" {
		_, protected := c.View.GuardedVMs()[m.VM]
		return !protected
	}
	// An earlier process may have started a block without a leader. It must not pause until the leader starts it.
	if b, known := c.View.Block(m.Block); known && b.State == fsm.BlockPending && !b.Due().After(now) {
		return true
	}
	return !c.CaughtUp && r.origin != foreign // a later log entry may want it again
}

// Unsettled reports whether a log index is from before the fleet's present epoch, and no administrator has run "palisade settle" yet. A
// recovery or a restore begins a new epoch, and can lose blocks that were confirmed to their callers.
func Unsettled(view *fsm.View, index uint64) (*fsm.Fleet, bool) {
	f, formed := view.Fleet()
	return f, formed && index > 0 && index < f.Since.Index && f.Since.Settled < f.Epoch
}

// KeepUnknown reports whether a state may have lost what it had at a log index, which must then stay in the kernel. from and until are
// phrases for people: where these blocks come from, and how long they stay.
func KeepUnknown(view *fsm.View, index uint64) (from, until string, keep bool) {
	if f, unsettled := Unsettled(view, index); unsettled {
		return fmt.Sprintf("from before epoch %d", f.Epoch), `until blocked again or removed by "palisade settle"`, true
	}
	if view.Index() < index {
		return fmt.Sprintf("of log index %d", index),
			fmt.Sprintf("until this fleet (at %d) has reached that index, or until blocked again", view.Index()), true
	}
	return "", "", false
}

// describeKept names the measures that a restore has taken from the state, "" if none of them applies to a VM of this node.
func describeKept[T any](kept []Measure[T], p *Plan[T]) string {
	var names []string
	var reason string
	for _, m := range kept {
		from, until, lost := KeepUnknown(p.View, m.Index)
		_, here := p.Guests[m.VM]
		switch {
		case !lost || m.What == "":
			continue
		case m.VM == "":
			names = append(names, m.What+" for all VMs")
		case here:
			names = append(names, m.What+" for VM "+m.VM)
		}
		reason = fmt.Sprintf("%s that the state does not have, kept %s", from, until)
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("the kernel has restrictions %s: %s", reason, text.FirstFew(names, 5, ", "))
}

// followLinks returns the node's interfaces, with the times at which they have appeared.
func (r *Restriction[T]) followLinks(p *Plan[T]) []Link {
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
	owners := map[string]string{}
	for id, nics := range c.Local.NICs.All() {
		for _, n := range nics {
			owners[n.Tap] = id
		}
	}
	guests := maps.Clone(saved)
	for id, g := range guests {
		g.Cards = slices.DeleteFunc(slices.Clone(g.Cards), func(card Card) bool {
			owner, known := owners[card.Element]
			return known && owner != id
		})
		if booting {
			g.Cards = g.AtBoot
		}
		guests[id] = g
	}
	return guests
}

// keepCardsAtBoot gives guests the saved cards for the next boot, and adds the saved guests that have not started again yet.
func keepCardsAtBoot(guests, saved map[string]Guest) {
	for id, g := range guests {
		g.AtBoot = saved[id].AtBoot
		guests[id] = g
	}
	for id, old := range saved {
		if !guests[id].Here {
			guests[id] = Guest{NICs: old.NICs, AtBoot: old.AtBoot}
		}
	}
}
