package guests

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// staffFirstEvents are the events in which staff block a VM or its account, and billing then suspends the service.
func staffFirstEvents() []*storyEvent {
	means := func(t *truth) { t.state, t.staffBlock = "suspended", true }
	suspend := func(p *play, field, target string) {
		clerk := p.account(fmt.Sprint("clerk", len(p.trace), "-")) // all stories together would reach one clerk's hourly limit
		p.Apply(fsm.CreateToken{Name: clerk, Scope: fsm.ScopeOperator, Hash: sha256.Sum256([]byte(clerk))})
		if err := p.call(clerk, "POST /v1/blocks", fmt.Sprintf(`{"target":{%q:%q},"reason":"unpaid"}`, field, target), nil); err != nil {
			p.fault("%v", err)
		}
		p.set(p.service, "suspended")
	}
	return []*storyEvent{
		{name: "suspend:staff-first", keepsOrder: true, possible: (*truth).active, means: means,
			do: func(p *play) { suspend(p, "vm", p.guest.ID) }},
		{name: "suspend:account-first", keepsOrder: true, possible: func(t *truth) bool { return t.active() && hasOwner(t) }, means: means,
			do: func(p *play) { suspend(p, "account", p.account(p.client)) }},
	}
}

// isStaffsUnpaid is true for the copies of such a block too.
func isStaffsUnpaid(b *fsm.Block) bool {
	return b.Reason == fsm.ReasonUnpaid && !strings.HasPrefix(b.Actor, "token:shop") && b.Note == ""
}

// namesBlockedPayer reports whether status names one of the client's VMs as blocked although it is paid.
func (p *play) namesBlockedPayer() bool {
	return p.namedIn("paid_but_blocked") || p.second != "" && strings.Contains(p.status("paid_but_blocked"), p.second)
}

// checkStaffBlock requires that a block by staff ends with the payment, and that status names a payer whom it still cuts off.
func (p *play) checkStaffBlock(blocked, excused bool) []string {
	switch {
	case !blocked && p.namedIn("paid_but_blocked"):
		return []string{"status names a block that it does not have"}
	case !blocked, excused:
	case !p.staffBlock:
		return []string{"has the block of staff"}
	case p.active() && !p.pending && !p.lapsedOrder && !p.namesBlockedPayer():
		return []string{"status is silent about the block of staff"}
	}
	return nil
}

// storiesWithStaffFirst returns the stories in which one thing happens between such a suspension and the payment.
func storiesWithStaffFirst(w world) (all []story) {
	start, pay := newTruth(w), eventNamed("pay")
	for _, first := range staffFirstEvents() {
		if !first.possible(&start) {
			continue
		}
		blocked := start.after(first)
		for _, e := range storyEvents() {
			if e.possible(&blocked) && pay.possible(new(blocked.after(e))) {
				all = append(all, story{{storyEvent: first}, {storyEvent: e}, {storyEvent: pay}})
			}
		}
	}
	return all
}
