package guests

import (
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

// panelEvents are the power cycles of transient domains, and the moves that end in a question to staff.
func panelEvents() []*storyEvent {
	canVanish := func(t *truth) bool { return t.exists && !t.off && !t.numbered } // the other hypervisors list a VM that is off
	all := []*storyEvent{
		{name: "power-off", keepsOrder: true, possible: canVanish, means: func(t *truth) { t.off = true }, do: (*play).remove},
		{name: "suspend:off", keepsOrder: true, possible: func(t *truth) bool { return canVanish(t) && t.active() },
			means: func(t *truth) { t.off, t.state = true, "suspended" },
			do:    func(p *play) { p.remove(); p.set(p.service, "suspended") }},
		{name: "power-on", keepsOrder: true, possible: func(t *truth) bool { return t.off }, means: noChange, do: func(*play) {}},
		{name: "own-order:declined", needsCron: true, possible: anyTime,
			means: func(t *truth) { t.newMachine(true); t.decline() },
			do:    func(p *play) { p.orderMachine("new-id", false); p.answer("decline") }},
	}
	for _, verb := range []string{"accept", "decline"} {
		all = append(all, &storyEvent{name: "prepared-vm:" + verb, needsCron: true, possible: (*truth).active,
			means: func(t *truth) { t.moveToPreparedVM(verb == "accept") },
			do:    func(p *play) { p.moveToPreparedVM(); p.answer(verb) }})
	}
	return all
}

// happensWhileOff reports whether an event needs no running VM. Before any other, the panel starts the VM.
func (e *storyEvent) happensWhileOff() bool {
	return slices.Contains([]string{
		"abuse", "lift", "mail", "block-account", "suspend", "pay", "cancel", "reorder", "second-vm", "election", "sell", "same-customer",
		"move", "takeover", "takeover:old-ends-later", "takeover:old-lapses", "change-address", "change-address:newcomer-off",
	}, e.name)
}

// decline is staff's answer that a VM with a new id does not continue the earlier one.
func (t *truth) decline() { clear(t.facts) }

// moveToPreparedVM is the move of a service to a VM that is hours old. Staff are asked if a restriction or a permission depends on it.
func (t *truth) moveToPreparedVM(accepted bool) {
	t.owner, t.ownerRemoved, t.hasNewVM, t.lapsedOrder, t.tellStaff = "", false, true, false, false
	t.leftOldVM = true
	if accepted {
		t.leaveOpen("quota", "spent", "home") // they follow only if something else has raised the question
	} else {
		t.decline()
	}
}

func (p *play) moveToPreparedVM() {
	prepared := p.build("new-id", p.nextAddress())
	p.run(prepared)
	p.idle(2 * time.Hour)
	p.remove()
	p.guest, p.running = prepared, true
	p.describe(p.service, &prepared)
}

// answer waits until staff would be asked about the machine, and answers if they are.
func (p *play) answer(verb string) {
	p.idle(max(31*time.Minute, p.catchUpTime()))
	if p.asked() {
		p.ask("POST /v1/successors/"+p.guest.ID+"/"+verb, "")
	}
}

// powerOn starts a VM that is off. The blocks on its id decide about its first packet, so they must be right before.
func (p *play) powerOn() {
	if !p.off {
		return
	}
	blocked := false
	for b := range p.View().OpenOn(fsm.Target{VM: p.guest.ID}) {
		blocked = blocked || b.Reason == fsm.ReasonUnpaid && b.State == fsm.BlockActive && (!p.staffBlock || !isStaffsUnpaid(b))
	}
	// Until the VM is back, a new order that has only its address may as well be for the next holder of that address.
	mayBeOtherMachine := p.pending && !p.byID
	if want := p.unpaid(); want != eitherWay && blocked != (want == present) && !mayBeOtherMachine {
		p.fault("before its first packet, the VM is blocked for a debt: %t", blocked)
	}
	p.off, p.offFor = false, 0
	p.start()
	p.work()
	p.record("the VM starts")
}

// stayOff accounts for a pause while the VM is off. After 30 days, only a live service tells the fleet that the VM is not deleted.
func (p *play) stayOff(d time.Duration) {
	if p.offFor += d; p.offFor > 29*oneDay {
		p.leaveOpen("case")
		p.endedUnclear = true
	}
}

// storiesWhileOff returns the stories in which two things happen while the VM is off.
func storiesWhileOff(w world) (all []story) {
	events := storyEvents()
	whileOff := slices.DeleteFunc(slices.Clone(events), func(e *storyEvent) bool { return !e.happensWhileOff() })
	start := newTruth(w)
	for _, first := range events {
		if !first.possible(&start) || !start.after(first).off {
			continue
		}
		for _, rest := range allStories(start.after(first), whileOff, 2) {
			all = append(all, append(story{{storyEvent: first}}, rest...))
		}
	}
	return all
}

// storiesWithALift returns the stories in which staff lift a block for abuse before or after another event.
func storiesWithALift(w world) (all []story) {
	abuse, lift, start := eventNamed("abuse"), eventNamed("lift"), newTruth(w)
	blocked := start.after(abuse)
	for _, e := range storyEvents() {
		if !e.possible(&blocked) || e.name == lift.name {
			continue
		}
		all = append(all, story{{storyEvent: abuse}, {storyEvent: lift}, {storyEvent: e}})
		if next := blocked.after(e); lift.possible(&next) {
			all = append(all, story{{storyEvent: abuse}, {storyEvent: e}, {storyEvent: lift}})
		}
	}
	return all
}
