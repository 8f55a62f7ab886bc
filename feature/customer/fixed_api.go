package customer

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func fixedRoute() api.Route {
	return api.Get("/v1/fixed", "list-fixed", `List the customers who have pressed "I have fixed it" and wait for staff`,
		fsm.ScopeViewer, listFixed)
}

type fixedInput struct {
	All bool `query:"all" doc:"Also those that need nobody, and one item for each incident or block"`
}

// fixedClaim is a customer's "I have fixed it".
type fixedClaim struct {
	ID          string    `json:"id" doc:"Of the incident or block"`
	Account     string    `json:"account"`
	VM          string    `json:"vm,omitempty"`
	Name        string    `json:"name,omitempty" doc:"Of the VM"`
	Incident    string    `json:"incident,omitempty"`
	Kind        string    `json:"kind" doc:"Of the incident, or the reason of the block"`
	At          time.Time `json:"at"`
	Blocks      []string  `json:"blocks" nullable:"false" doc:"Its blocks that are still active, except those for abuse that has returned since"`
	NeedsPerson bool      `json:"needs_person" doc:"There are such blocks, or its incident is still open"`
}

type fixedList struct {
	Items []fixedClaim `json:"items" nullable:"false" doc:"The oldest first"`
}

func listFixed(_ context.Context, f api.Fleet, in *fixedInput) (*feature.Output[fixedList], error) {
	view, items := f.View(), []fixedClaim{}
	for o, fixed := range customers.KindFixed.All(view) {
		c := fixedClaim{ID: o.ID, Account: fixed.Account, VM: fixed.VM, Incident: fixed.Incident, Kind: fixed.Kind, At: fixed.At}
		c.Blocks = stillBlocking(view, o, &fixed)
		c.NeedsPerson = len(c.Blocks) > 0 || awaitsCheck(view, o, &fixed)
		if vm, known := view.VM(c.VM); known {
			c.Name = vm.Name
		}
		if in.All {
			items = append(items, c)
		} else if c.NeedsPerson {
			items = mergeClaim(items, &c)
		}
	}
	slices.SortStableFunc(items, func(a, b fixedClaim) int { return a.At.Compare(b.At) })
	return &feature.Output[fixedList]{Body: fixedList{items}}, nil
}

// mergeClaim adds a claim to a list. Claims from one click, or about the same block, become one item.
func mergeClaim(items []fixedClaim, c *fixedClaim) []fixedClaim {
	for i := range items {
		item := &items[i]
		listed := func(id string) bool { return slices.Contains(item.Blocks, id) }
		if item.Account != c.Account || !item.At.Equal(c.At) && !slices.ContainsFunc(c.Blocks, listed) {
			continue
		}
		item.Blocks = append(item.Blocks, slices.DeleteFunc(c.Blocks, listed)...)
		if c.At.After(item.At) {
			item.At = c.At
		}
		return items
	}
	return append(items, *c)
}

// awaitsCheck reports whether a claim is about an open incident, and nothing has answered it yet.
func awaitsCheck(view *fsm.View, o *fsm.Object, fixed *customers.Fixed) bool {
	i, known := shared.Incidents.Get(view, fixed.Incident)
	if !known || i.Ended != nil {
		return false
	}
	answer, _ := shared.Responses.Get(view, fixed.Incident)
	if measured := i.Case == nil || i.Case.Check == incident.Confirmed; measured && answer.OnTrial {
		return false // the counters check it
	}
	byStaff := func(b *fsm.Block) bool { return !strings.HasPrefix(b.LiftedBy, "policy:") }
	return !returnedSince(view, o, fixed, &i) && !slices.ContainsFunc(unblockedSince(view, o.Revision, &i, answer.Blocks), byStaff)
}

// returnedSince reports whether the abuse has returned after a claim: it was seen again, or a new block has followed an unblock or a
// trial. A first block proves nothing, because staff may have approved a proposal that is older than the claim.
func returnedSince(view *fsm.View, o *fsm.Object, fixed *customers.Fixed, i *incident.Incident) bool {
	if i.Case != nil && i.Case.Returned.After(fixed.At) {
		return true
	}
	answer, _ := shared.Responses.Get(view, fixed.Incident)
	return len(laterBlocks(view, o, fixed)) > 0 && len(unblockedSince(view, o.Revision, i, answer.Blocks)) > 0
}

// laterBlocks returns the blocks against the incident of a claim that have begun after it.
func laterBlocks(view *fsm.View, o *fsm.Object, fixed *customers.Fixed) []string {
	return slices.DeleteFunc(shared.ActiveBlocksOf(view, fixed.Incident), func(id string) bool {
		b, _ := view.Block(id)
		return b.Index <= o.Revision || b.Reason != fsm.ReasonAbuse
	})
}

// unblockedSince returns the blocks of an incident that were lifted or paused after a log index. ofPolicy has the response's blocks.
func unblockedSince(view *fsm.View, index uint64, i *incident.Incident, ofPolicy []string) (blocks []*fsm.Block) {
	unblocked := func(b *fsm.Block) bool { return b.Index > index && (b.Paused() || b.State == fsm.BlockLifted) }
	for _, id := range ofPolicy {
		if b, known := view.Block(id); known && unblocked(b) {
			blocks = append(blocks, b)
		}
	}
	for b := range view.BlocksBefore("") {
		if b.CreatedAt.Before(i.Began) {
			break
		}
		if (b.Target == fsm.Target{VM: i.VM} || b.Target == fsm.Target{Account: i.Owner}) && unblocked(b) && shared.IsAgainst(b, i) {
			blocks = append(blocks, b)
		}
	}
	return blocks
}

// stillBlocking returns the active blocks that the customer has asked to have lifted, and later ones unless the abuse has returned.
func stillBlocking(view *fsm.View, o *fsm.Object, fixed *customers.Fixed) []string {
	answer, _ := shared.Responses.Get(view, fixed.Incident)
	ids := slices.DeleteFunc(slices.Concat(answer.Blocks, manualBlocks(view, fixed), []string{fixed.Block}), func(id string) bool {
		b, known := view.Block(id)
		return !known || b.State != fsm.BlockActive || b.Index > o.Revision
	})
	later := laterBlocks(view, o, fixed)
	if i, known := shared.Incidents.Get(view, fixed.Incident); known && len(later) > 0 && !returnedSince(view, o, fixed, &i) {
		ids = append(ids, later...)
	}
	return ids
}

// manualBlocks returns the blocks for abuse that the staff has put on the VM since its incident began. No answer lists them.
func manualBlocks(view *fsm.View, fixed *customers.Fixed) (ids []string) {
	for b := range view.ActiveOn(fsm.Target{VM: fixed.VM}) {
		if b.Reason != fsm.ReasonAbuse || strings.HasPrefix(b.Actor, "policy:") {
			continue
		}
		if i, known := shared.Incidents.Get(view, fixed.Incident); known && !b.CreatedAt.Before(i.Began) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}
