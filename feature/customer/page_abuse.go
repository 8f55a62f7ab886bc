package customer

import (
	"slices"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
)

// sayPause is how long a customer has to wait before pressing the same "I have fixed it" button again.
const sayPause = time.Hour

// maxReloadTime limits how long the page keeps reloading itself while it waits for a trial to begin.
const maxReloadTime = 2 * time.Minute

// abuseCard describes the incidents of one VM and cause that still need the customer, together with their blocks.
func (v *visit) abuseCard(group []*answered) card {
	main := mainOf(group)
	c := v.incidentCard(group)
	var blocks, widest []*fsm.Block
	var deadlines []time.Time
	for _, i := range group {
		blocks = append(blocks, i.blocks...)
		c.Pages = append(c.Pages, customers.PagesOf(v.view, i.object.ID)...)
		if i.live && !i.answer.OnTrial && i.answer.Deadline.After(v.now) {
			deadlines = append(deadlines, i.answer.Deadline)
		}
	}
	blocks = append(blocks, manualOf(group)...)
	for _, b := range blocks {
		c.add(v.texts.Text("page_note"), b.PublicNote)
		if !slices.ContainsFunc(widest, func(w *fsm.Block) bool { return w.Covers(&b.Terms) }) {
			widest = append(slices.DeleteFunc(widest, func(w *fsm.Block) bool { return b.Covers(&w.Terms) }), b)
		}
	}
	smtp := &fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, PublicOnly: true, Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}}
	for _, b := range widest {
		c.Lines = append(c.Lines, customers.Effect(v.texts, b))
		if customers.Cause(main.Kind) == "mail" && b.ClosesPorts() && b.Covers(smtp) {
			c.Title = v.texts.Text("page_closed_"+main.Kind, "name", main.name())
		}
	}
	if len(deadlines) > 0 {
		form := "deadline"
		if len(blocks) > 0 {
			form = "page_unless_more"
		}
		c.Lines = append(c.Lines, v.texts.Text(form, "time", v.stamp(slices.MinFunc(deadlines, time.Time.Compare))))
	}
	if len(blocks) > 0 {
		v.addEnd(&c, group, blocks)
	}
	if slices.ContainsFunc(group, func(i *answered) bool { return len(i.blocks) > 0 && i.answer.By == "" }) {
		c.add(v.texts.Text("page_decision"), v.texts.Text("automatic"))
	}
	c.Lines = append(c.Lines, customers.Advice(v.texts, main.Kind))
	v.addButton(&c, group, blocks)
	return c
}

// manualOf returns the blocks that staff have set against some incidents, and that no response has.
func manualOf(group []*answered) (blocks []*fsm.Block) {
	for _, i := range group {
		for _, b := range i.manual {
			ofResponse := slices.ContainsFunc(group, func(other *answered) bool { return slices.Contains(other.blocks, b) })
			if !ofResponse && !slices.Contains(blocks, b) {
				blocks = append(blocks, b)
			}
		}
	}
	return blocks
}

// addEnd says when the last of some blocks ends.
func (v *visit) addEnd(c *card, group []*answered, blocks []*fsm.Block) {
	byEnd := func(a, b *fsm.Block) int { return a.EndsAt.Compare(b.EndsAt) }
	switch {
	case slices.MinFunc(blocks, byEnd).EndsAt.IsZero():
		c.add(v.texts.Text("page_duration"), v.texts.Text("page_until_lifted"))
	case slices.ContainsFunc(group, func(i *answered) bool { return i.Ended == nil && len(i.blocks) > 0 }):
		c.add(v.texts.Text("page_duration"), v.texts.Text("page_until_over"))
	default:
		c.add(v.texts.Text("page_until"), v.stamp(slices.MaxFunc(blocks, byEnd).EndsAt))
	}
}

// addButton gives a card one button for all its incidents. It promises a lift only if the leader has offered a trial for every block, and
// no other block stops the same packets.
func (v *visit) addButton(c *card, group []*answered, blocks []*fsm.Block) {
	var fixed []customers.Fixed
	var from time.Time
	liftable, onTrial, startsTrial := len(blocks) > 0 && len(manualOf(group)) == 0, false, false
	for _, i := range group {
		if i.live && i.answer.OnTrial {
			onTrial = true
			continue
		}
		fixed = append(fixed, customers.Fixed{Incident: i.object.ID, VM: i.VM, Kind: i.Kind})
		offered := i.live && !i.overridden && !i.answer.TrialFrom.IsZero()
		if offered && !i.answer.TrialFrom.After(v.now) {
			click, _ := customers.KindFixed.Get(v.view, i.object.ID)
			if click.At.Before(i.answer.TrialFrom) { // the customer has not asked for this trial yet
				startsTrial = true
			} else if v.now.Sub(click.At) < maxReloadTime {
				v.out.awaitsTrial = true
			}
		}
		if len(i.blocks) > 0 {
			liftable = liftable && offered
			if i.answer.TrialFrom.After(from) {
				from = i.answer.TrialFrom
			}
		}
	}
	hint := v.texts.Text("page_tells")
	switch {
	case onTrial && len(blocks) == 0 && !startsTrial:
		c.Hint = v.texts.Text("page_on_trial")
		return
	case !liftable:
	case v.keptClosed(group[0].VM, blocks):
		hint = v.texts.Text("page_others_stay")
	case from.After(v.now):
		c.add(v.texts.Text("page_trial"), v.texts.Text("page_next_trial", "time", v.stamp(from)))
	default:
		hint = v.texts.Text("page_lifts")
	}
	v.offer(c, fixed, hint, startsTrial || v.blockedSinceClick(fixed, blocks))
}

// blockedSinceClick reports whether a block has begun after the customer has last pressed the button. Its mail invites them to do so again.
func (v *visit) blockedSinceClick(all []customers.Fixed, blocks []*fsm.Block) bool {
	return slices.ContainsFunc(all, func(fixed customers.Fixed) bool {
		click, clicked := customers.KindFixed.Object(v.view, fixed.Incident)
		return clicked && slices.ContainsFunc(blocks, func(b *fsm.Block) bool { return b.Index > click.Revision })
	})
}

// keptClosed reports whether other restrictions of a VM stop some of the packets that these blocks stop.
func (v *visit) keptClosed(id string, blocks []*fsm.Block) bool {
	active, _ := causes.Of(v.view, fsm.Target{VM: id})
	for _, c := range active {
		other := c.Block
		if !other.Protects() && !slices.ContainsFunc(blocks, func(b *fsm.Block) bool { return b.ID == other.ID }) &&
			slices.ContainsFunc(blocks, func(b *fsm.Block) bool { return b.Overlaps(&other.Terms) }) {
			return true
		}
	}
	return false
}

// offer gives a card the button "I have fixed it", unless the customer has just pressed it and it would do nothing new.
func (v *visit) offer(c *card, all []customers.Fixed, hint string, isNews bool) {
	for _, fixed := range all {
		id := fixed.Incident + fixed.Block
		said, known := customers.KindFixed.Get(v.view, id)
		if !known || v.now.Sub(said.At) >= sayPause || isNews {
			c.Fixed, c.Hint, v.out.offers = id, hint, append(v.out.offers, all)
			return
		}
		c.Hint = v.texts.Text("page_told", "time", v.stamp(said.At))
	}
}

// mainOf returns the incident after which a card is named. A case says more than a measurement does.
func mainOf(group []*answered) *answered {
	return group[max(0, slices.IndexFunc(group, func(i *answered) bool { return incident.IsReport(i.Kind) }))]
}
