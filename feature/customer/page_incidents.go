package customer

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
)

// shownFor is how long an incident stays on the page after its end.
const shownFor = 30 * 24 * time.Hour

// checkedAround is the length of the period that is checked around a single reported time.
const checkedAround = 5 * time.Minute

// answered is an incident with what a policy has done about it.
type answered struct {
	incident.Incident
	object     *fsm.Object
	answer     shared.Response
	blocks     []*fsm.Block // of the policy, in force
	manual     []*fsm.Block // that staff have set against it
	live       bool         // the policy is still in charge
	overridden bool         // a person has changed one of its blocks
	pending    bool         // it is abuse by a VM that the customer still has, and it goes on or is still blocked
}

func (i *answered) name() string { return cmp.Or(i.Name, i.VM) }

// sameEvent reports whether two incidents belong on one card.
func (i *answered) sameEvent(other *answered) bool {
	if i.VM != other.VM || i.pending != other.pending || customers.Cause(i.Kind) != customers.Cause(other.Kind) {
		return false
	}
	return i.pending || (i.Ended == nil || i.Ended.After(other.Began)) && (other.Ended == nil || other.Ended.After(i.Began))
}

// addIncidents lists the account's incidents, the newest first. It returns the blocks that their cards describe.
func (v *visit) addIncidents() (described map[string]bool) {
	var groups [][]*answered
	for _, o := range slices.Backward(slices.Collect(shared.Incidents.OfAccount(v.view, v.account))) {
		i := &answered{object: o}
		i.Incident, _ = shared.Incidents.Decode(o)
		if !i.ForCustomer() || incident.IsQuota(i.Kind) || i.Ended != nil && v.now.Sub(*i.Ended) > shownFor {
			continue
		}
		v.readAnswer(i)
		if at := slices.IndexFunc(groups, func(g []*answered) bool { return slices.ContainsFunc(g, i.sameEvent) }); at >= 0 {
			groups[at] = append(groups[at], i)
		} else if i.pending || len(groups) < maxListed {
			groups = append(groups, []*answered{i})
		}
	}
	described = map[string]bool{}
	for _, group := range groups {
		if !group[0].pending {
			v.out.Incidents = append(v.out.Incidents, v.incidentCard(group))
			continue
		}
		v.out.Current = append(v.out.Current, v.abuseCard(group))
		for _, i := range group {
			for _, b := range slices.Concat(i.blocks, i.manual) {
				described[b.ID] = true
			}
		}
	}
	return described
}

func (v *visit) readAnswer(i *answered) {
	if !v.view.WatchOnly() {
		i.answer, _ = shared.Responses.Get(v.view, i.object.ID)
	}
	i.live = i.answer.State == "acting" || i.answer.State == "over"
	for _, id := range i.answer.Blocks {
		b, known := v.view.Block(id)
		if known && !b.State.Over() {
			i.blocks = append(i.blocks, b)
		}
		i.overridden = i.overridden || !known || b.State == fsm.BlockLifted || !b.EndsAt.Equal(i.answer.Until)
	}
	vm, known := v.view.VM(i.VM)
	owned := known && vm.ConfirmedOwner() == v.account && !retention.Deleted(v.view, vm, v.now)
	if owned && customers.IsAbuse(i.Kind) {
		v.readManualBlocks(i)
		i.pending = i.Ended == nil || len(i.blocks)+len(i.manual) > 0
	}
}

// readManualBlocks finds the blocks with which staff have responded to abuse. During a trial they keep their own cards and buttons,
// because the incident has no button then.
func (v *visit) readManualBlocks(i *answered) {
	if v.view.WatchOnly() || i.live && i.answer.OnTrial {
		return
	}
	for _, id := range manualBlocks(v.view, &customers.Fixed{VM: i.VM, Incident: i.object.ID}) {
		b, _ := v.view.Block(id)
		if shared.IsAgainst(b, &i.Incident) && v.explains(b) && !v.secrets.Hides(b, v.account) {
			i.manual = append(i.manual, b)
		}
	}
}

// incidentCard says what has happened in the incidents of one event, and when.
func (v *visit) incidentCard(group []*answered) card {
	main := mainOf(group)
	c := card{Title: main.Whom() + ": " + cmp.Or(v.texts.Text("kind_"+main.Kind), main.Kind)}
	if customers.IsAbuse(main.Kind) {
		c.Title = customers.Abuse(v.texts, main.Kind, main.name())
	}
	var begins, ends []time.Time
	for _, i := range group {
		begins = append(begins, i.Began)
		if i.Ended != nil {
			ends = append(ends, *i.Ended)
		}
	}
	c.add(v.texts.Text("page_began"), v.stamp(slices.MinFunc(begins, time.Time.Compare)))
	if len(ends) == len(group) {
		c.add(v.texts.Text("page_ended"), v.stamp(slices.MaxFunc(ends, time.Time.Compare)))
	}
	for _, i := range group {
		v.addEvidence(&c, i)
	}
	return c
}

func (v *visit) addEvidence(c *card, i *answered) {
	measured := incident.Figure(i.Peak) + " " + v.texts.Text("unit_"+i.Kind)
	switch {
	case i.Case == nil:
		c.extend(v.texts.Text("page_measured"), measured)
	case i.Case.Check == incident.Confirmed && i.Peak > 0:
		c.extend(v.texts.Text("page_measured"), v.texts.Text("page_window", "count", measured, "end", v.stamp(i.Case.To)))
	case i.Case.To.Sub(i.Case.From) > checkedAround:
		c.extend(v.texts.Text("page_reported"), v.stamp(i.Case.From)+" – "+v.stamp(i.Case.To))
	default:
		middle := i.Case.From.Add(i.Case.To.Sub(i.Case.From) / 2)
		if middle.After(v.now) { // the checked period of a fresh report reaches into the future
			middle = i.Case.From
		}
		c.extend(v.texts.Text("page_reported"), v.stamp(middle))
	}
	// Addresses are left out: they may be those of the reporter, or of another customer.
	if seen, known := incident.Packets(i.object); known {
		var ports []string
		for _, p := range seen.ToPorts {
			ports = append(ports, p.Of+" ("+strconv.Itoa(p.Percent)+" %)")
		}
		c.extend(v.texts.Text("page_ports"), strings.Join(ports, ", "))
	}
}
