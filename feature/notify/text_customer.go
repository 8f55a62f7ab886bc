package notify

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// customerFacts has what a message to a customer says beyond the stored event. It is read from the state when the message is sent.
type customerFacts struct {
	blocks []*fsm.Block
	abuse  string   // kind of the incident, if the customer has to stop it
	pages  []string // defanged

	extended      bool // the block lasts while its incident is open
	closedForAll  bool // a block on all VMs still stops some of what the lifted block stopped
	onlyProtected bool // the blocks that remain after a lift are no restrictions
}

func (e *Occurrence) customerFacts() customerFacts {
	if e.facts == nil {
		return customerFacts{}
	}
	return *e.facts
}

func factsOf(view *fsm.View, e *Occurrence) *customerFacts {
	facts, id := &customerFacts{}, e.Incident
	switch e.Type {
	case incidentBegun:
		answer, _ := shared.Responses.Get(view, id)
		for _, block := range answer.Blocks {
			if b, known := view.Block(block); known && b.State == fsm.BlockActive && isOnCustomer(b) && !view.WatchOnly() {
				facts.blocks = append(facts.blocks, b)
			}
		}
	case blockSet, blockStarted:
		if b, known := view.Block(e.Block); known {
			origin := causes.OriginOf(view, b)
			facts.blocks, facts.extended, id = []*fsm.Block{b}, origin.Ends == causes.EndsWithIncident, origin.Incident
		}
	case blockLifted, blockEnded:
		left, _, _ := view.RestrictionOf(e.subject(), nil)
		facts.closedForAll, facts.onlyProtected = !e.Former && closedForAll(view, e), left.OnlyProtects()
		return facts
	case exemptionGranted, exemptionEnding, exemptionEnded:
		if b, known := view.Block(e.Block); known {
			facts.blocks = []*fsm.Block{b}
		}
		return facts
	default:
		return facts
	}
	i, known := shared.Incidents.Get(view, id)
	if known && i.Owner == e.Owner && i.ForCustomer() && customers.IsAbuse(i.Kind) {
		facts.abuse, facts.pages = i.Kind, customers.PagesOf(view, id)
	}
	return facts
}

// isOnCustomer reports whether a policy's block is on the customer, and not on their attackers.
func isOnCustomer(b *fsm.Block) bool { return !b.Target.Prefix.IsValid() && !b.IsFilter() }

// subject returns the event's VM or, if it has none, its account.
func (e *Occurrence) subject() fsm.Target {
	if e.VM == "" {
		return fsm.Target{Account: e.Owner}
	}
	return fsm.Target{VM: e.VM}
}

func closedForAll(view *fsm.View, e *Occurrence) bool {
	lifted, known := view.Block(e.Block)
	active, _ := causes.Of(view, e.subject())
	return known && slices.ContainsFunc(active, func(c causes.Cause) bool {
		return c.Block.Target.AllVMs && lifted.Overlaps(&c.Block.Terms)
	})
}

// toCustomer describes an incident, or a change of a block or an exemption, to the owner.
func (w words) toCustomer(e *Occurrence, zone *time.Location) string {
	name := cmp.Or(e.Name, e.VM)
	values := map[string]string{
		"whom": w.fill("your server", map[string]string{"name": name}), "kind": cmp.Or(w["kind "+e.Kind], e.Kind), "unit": w["unit "+e.Kind],
		"peak": incident.Figure(e.Peak), "time": stamp(e.Starts, zone), "ends": stamp(e.Ends, zone),
	}
	if name == "" {
		values["whom"] = w.fill("your account", map[string]string{"name": e.Owner})
	} else if e.Target != "" && e.Target != e.VM { // only an address or a network is blocked
		values["whom"] += " (" + e.Target + ")"
	}
	if e.Exemption != nil {
		return w.ofExemption(e, values, zone)
	}
	var out []string
	add := func(given bool, sentence string) {
		if given && sentence != "" {
			out = append(out, sentence)
		}
	}
	switch {
	case e.Type == incidentBegun && customers.IsAbuse(e.Kind):
		out = append(out, customers.Abuse(w, e.Kind, name))
	case e.Type == blockSet && !e.Starts.IsZero():
		out = append(out, w.fill("owner planned", values))
	default:
		out = append(out, w.fill("owner "+e.Type, values))
	}
	facts := e.customerFacts()
	for _, b := range facts.blocks {
		out = append(out, customers.Effect(w, b))
	}
	if e.Type == blockSet || e.Type == blockStarted {
		add(facts.abuse != "", customers.Abuse(w, facts.abuse, name))
		add(facts.abuse == "", w["why "+e.Kind]) // other reasons are free text, meant for the staff
	}
	add(e.Type == incidentBegun && !e.Starts.IsZero(), w.fill("unless", values))
	add(e.Type == blockLifted && !e.Starts.IsZero(), w.fill("owner returns", values))
	add(facts.extended, w["owner extended"])
	add(!e.Ends.IsZero() && !facts.extended, w.fill("owner ends", values))
	add(e.Blocked && e.Type == incidentOver, w["owner still blocked"])
	restricted := e.Blocked && !facts.onlyProtected
	add(restricted && e.Type != incidentOver, w["owner others"])
	add(facts.closedForAll && !restricted, w["owner for all"])
	return strings.Join(out, " ")
}

// instructions returns the lines that tell a customer what to do. Subjects and SMS have no room for them.
func (w words) instructions(facts customerFacts) string {
	if facts.abuse == "" {
		return ""
	}
	out := "\n" + customers.Advice(w, facts.abuse)
	if len(facts.pages) > 0 {
		out += "\n" + w["remove"] + "\n  " + strings.Join(facts.pages, "\n  ")
	}
	return out
}
