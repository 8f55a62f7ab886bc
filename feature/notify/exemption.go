package notify

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/causes"
)

// exemptionRouting says who gets the event of an exemption, and in which form. It is not stored.
type exemptionRouting struct {
	public     *wire.Exemption // what the customer may know
	waivers    []causes.Waiver // those that the customer may know
	includedIn []string        // events of blocks, as rules name them, that include this one
	sameFact   []*Occurrence   // a recipient of one of these does not get this event
}

// exemptionOccurrences returns the events to notify for changed exemptions. others are the events that the same log entries have already
// caused, such as a paused block; they are needed to avoid two notifications for one change.
func (f *finder) exemptionOccurrences(view *fsm.View, changes []exemptionChange, others []*Occurrence, now time.Time) (out []*Occurrence) {
	if view.WatchOnly() {
		return nil
	}
	for _, c := range changes {
		events := f.ofExemption(view, c, others)
		out = append(out, events...)
		if late, due := reminder(c.Exemption, now); due && c.moved { // the time for the new end's reminder has passed
			late.at = c.at
			for _, e := range f.ofExemption(view, late, nil) {
				e.routing.sameFact = events
				out = append(out, e)
			}
		}
	}
	return out
}

// ofExemption returns the main event for a change and, if the subject is a network with several customers, one for each of these.
func (f *finder) ofExemption(view *fsm.View, c exemptionChange, others []*Occurrence) []*Occurrence {
	end := c.EndsAt
	if c.event == exemptionEnded {
		end = c.at
	}
	vms, waivers := causes.ExemptVMs(view, c.Exemption), causes.Waivers(view, c.Exemption, end)
	deleted := len(vms) == 0 && (c.Subject.VM != "" || c.Holder != nil) || c.Subject.VM != "" && vms[0].Life > c.Revision
	if endedWithBlock := c.WhileBlocked && len(waivers) == 0; deleted || endedWithBlock {
		return nil
	}
	event := func(owner string, vms []*fsm.VM, waivers []causes.Waiver) *Occurrence {
		e := c.occurrence(view, waivers)
		e.routing.sameFact = f.blockEvents(view, c, waivers, others)
		if len(vms) > 0 {
			e.setVM(vms[0])
		}
		if owner != "" {
			customer := customers.Account{ID: owner, View: view, History: f.past.Read(view)}
			e.routing.public, e.routing.waivers = customer.Exemption(c.Exemption, waivers)
		}
		e.Owner, e.staffOnly = line(owner, maxName), e.routing.public == nil
		if c.event == exemptionGranted {
			e.setLeft(view, e.VM, c.Subject.Account)
		}
		return e
	}
	switch {
	case c.Subject.Account != "":
		return []*Occurrence{event(c.Subject.Account, nil, waivers)}
	case c.Subject.VM != "", c.Holder != nil && len(vms) == 1:
		return []*Occurrence{event(customers.ExemptOwner(c.Exemption, vms[0]), vms, waivers)}
	}
	byOwner := map[string][]*fsm.VM{}
	for _, vm := range vms {
		if owner := customers.ExemptOwner(c.Exemption, vm); owner != "" {
			byOwner[owner] = append(byOwner[owner], vm)
		}
	}
	out := []*Occurrence{event("", nil, waivers)}
	for _, owner := range slices.Sorted(maps.Keys(byOwner)) {
		e := event(owner, byOwner[owner], causes.WaiversOf(view, waivers, byOwner[owner]))
		e.customer, e.key = true, e.key+" "+owner
		out = append(out, e)
	}
	return out
}

// occurrence returns the event without its VM and its owner.
func (c exemptionChange) occurrence(view *fsm.View, waivers []causes.Waiver) *Occurrence {
	shown := api.ExemptionOf(view, c.Exemption)
	shown.Note, shown.VMName = "", "" // the event has them in a harmless form
	e := &Occurrence{
		Type: c.event, At: c.at, Kind: cmp.Or(c.From.Incident, c.From.Reason), Index: c.index, By: c.by, Text: line(c.Note, maxText),
		Target: line(c.Subject.String(), maxName), Exemption: &shown, routing: &exemptionRouting{},
		key: fmt.Sprintf("%s %s %d %d", c.event, c.ID, c.index, c.EndsAt.Unix()),
	}
	e.Block, e.Starts = nextBlock(waivers)
	if e.Block != "" && c.event != exemptionGranted {
		e.creator = waivers[0].Block.Actor
	}
	for _, w := range waivers {
		for _, name := range c.includedIn(w) {
			e.routing.includedIn = append(e.routing.includedIn, name, name+":"+w.Block.Reason)
		}
	}
	return e
}

// nextBlock returns the first block that applies after an exemption, and from when. It returns "" if there is none.
func nextBlock(waivers []causes.Waiver) (id string, starts time.Time) {
	if len(waivers) == 0 || waivers[0].Returns.IsZero() {
		return "", time.Time{}
	}
	return waivers[0].Block.ID, waivers[0].Returns
}

// includedIn returns the types of block events that include the change, because it does the same to the subject's packets.
func (c exemptionChange) includedIn(w causes.Waiver) []string {
	active := w.Block.State == fsm.BlockActive
	switch {
	case c.NewBlocksOnly: // billing may renew it for every customer every month
	case c.event == exemptionGranted && (active || w.Block.Paused()):
		return []string{blockLifted}
	case c.event == exemptionEnding && w.Returns.Equal(c.EndsAt), c.event == exemptionEnded && active && w.Returns.Equal(c.at):
		return []string{blockSet, blockStarted}
	}
	return nil
}

// blockEvents returns the events of the blocks that a change has paused, lifted or resumed. It returns none if these don't say all, because
// the subject has also left or rejoined a block that stays in force.
func (f *finder) blockEvents(view *fsm.View, c exemptionChange, waivers []causes.Waiver, others []*Occurrence) (events []*Occurrence) {
	for _, w := range waivers {
		switch {
		case !w.Whole && len(c.includedIn(w)) > 0:
			return nil
		case w.Whole && c.event == exemptionEnded && w.Returns.Equal(c.at): // it starts by its own clock, maybe in another log entry
			events = append(events, f.blockOccurrences(view, w.Block, fsm.EventBlockStarted)...)
		}
	}
	for _, e := range others {
		if c.event != exemptionGranted || e.Type != blockLifted || e.Index != c.index {
			continue
		}
		if s := c.Subject; s.VM != "" && s.VM != e.VM || s.Account != "" && line(s.Account, maxName) != e.Owner {
			continue
		}
		b, known := view.Block(e.Block)
		if known && c.AppliesTo(b) && (!c.Subject.Prefix.IsValid() || c.Subject.Prefix.Overlaps(b.Target.Prefix)) {
			events = append(events, e)
		}
	}
	return events
}

// includes reports whether the rule names events of blocks that include the event of an exemption.
func (r *Rule) includes(e *Occurrence) bool {
	return e.routing != nil && slices.ContainsFunc(r.Events, func(name string) bool { return slices.Contains(e.routing.includedIn, name) })
}

// informed returns the recipients who learn what an event says from another one.
func informed(rules []Rule, e *Occurrence, recipients map[string]*Recipient, now time.Time) map[string]bool {
	out := map[string]bool{}
	if e.routing == nil {
		return out
	}
	for i := range rules {
		if !slices.ContainsFunc(e.routing.sameFact, rules[i].matches) {
			continue
		}
		for _, id := range rules[i].Recipients {
			if to := recipients[id]; to != nil && rules[i].open(now.In(to.zone())) {
				out[id] = true
			}
		}
	}
	return out
}
