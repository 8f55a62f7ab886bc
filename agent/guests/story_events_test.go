package guests

import (
	"fmt"
	"slices"
	"time"
)

// storyEvent is something that a customer, a panel, billing or staff do. When do runs, the play already has the new truth.
type storyEvent struct {
	name       string
	needsCron  bool // it takes full effect only through billing's cron job
	keepsOrder bool // it means the same before and after that job has caught up
	possible   func(*truth) bool
	means      func(*truth)
	do         func(*play)
}

func storyEvents() []*storyEvent {
	return slices.Concat(commonEvents(), panelEvents(), addressEvents(), staffFirstEvents()[1:])
}

func commonEvents() []*storyEvent {
	return slices.Concat(staffEvents(), orderEvents(), ownerEvents(), machineEvents("same-id"), machineEvents("new-id"),
		staffFirstEvents()[:1])
}

// eventNamed returns nil if there is no such event.
func eventNamed(name string) *storyEvent {
	for _, e := range storyEvents() {
		if e.name == name {
			return e
		}
	}
	return nil
}

func anyTime(*truth) bool     { return true }
func vmExists(t *truth) bool  { return t.exists }
func hasOwner(t *truth) bool  { return t.live() && t.setOwners }
func staffOwns(t *truth) bool { return hasOwner(t) && !t.pools }
func noChange(*truth)         {}

func staffEvents() []*storyEvent {
	adds := func(do func(*play), facts ...string) *storyEvent {
		return &storyEvent{name: facts[0], do: do, keepsOrder: facts[0] == "abuse" || facts[0] == "case",
			possible: func(t *truth) bool { return t.live() && t.facts[facts[0]] == absent },
			means: func(t *truth) {
				t.expect(present, facts...)
				if facts[0] == "case" {
					t.caseClient = t.client
				}
			}}
	}
	return []*storyEvent{
		adds(func(p *play) { p.ask("POST /v1/blocks", `{"target":{"vm":%q},"reason":"abuse"}`, p.guest.ID) }, "abuse"),
		adds((*play).confirmCase, "case"),
		adds((*play).keepHome, "home"),
		adds(func(p *play) {
			p.ask("POST /v1/exemptions", `{"subject":{"vm":%q},"ports":[{"protocol":"tcp","from":25,"to":25}]}`, p.guest.ID)
			p.ask("POST /v1/blocks", `{"target":{"to_vm":%q},"from":{"prefixes":["203.0.113.7"]}}`, p.guest.ID)
		}, "mail", "filter"),
		adds(func(p *play) {
			p.ask("PUT /v1/quotas/vm:"+p.guest.ID, `{"bytes":1000000,"then":"block"}`)
			p.use(2_000_000)
		}, "spent", "quota"),
		{name: "lift", keepsOrder: true,
			possible: (*truth).mayLift,
			means:    (*truth).lift, do: func(p *play) { p.ask("DELETE /v1/blocks?reason=abuse&vm="+p.guest.ID, "") }},
		{name: "block-account", possible: func(t *truth) bool { return hasOwner(t) && !t.blocked[t.client] },
			means: func(t *truth) { t.blocked[t.client] = true },
			do: func(p *play) {
				p.ask("POST /v1/blocks", `{"target":{"account":%q},"reason":"abuse","force":true}`, p.account(p.client))
			}},
	}
}

func orderEvents() []*storyEvent {
	activate := func(t *truth) { t.state = "active" }
	return []*storyEvent{
		{name: "suspend", keepsOrder: true, possible: (*truth).active, means: func(t *truth) { t.state = "suspended" },
			do: func(p *play) { p.set(p.service, "suspended") }},
		{name: "pay", keepsOrder: true, possible: func(t *truth) bool { return t.exists && !t.active() }, means: (*truth).pay,
			do: func(p *play) { p.set(p.service, "active") }},
		{name: "cancel", possible: (*truth).live, means: (*truth).end, do: func(p *play) { p.set(p.service, "ended") }},
		{name: "reorder", needsCron: true, possible: vmExists, means: activate, do: (*play).replaceOrder},
		{name: "delete", possible: vmExists, means: func(t *truth) { t.end(); t.exists = false },
			do: func(p *play) { p.remove(); p.set(p.service, "ended"); p.idle(2 * time.Hour) }},
		{name: "delete:uncancelled", possible: func(t *truth) bool { return t.exists && t.state == "suspended" },
			means: func(t *truth) { t.exists = false }, do: func(p *play) { p.remove(); p.idle(2 * time.Hour) }},
		{name: "restore", needsCron: true, possible: func(t *truth) bool { return !t.exists },
			means: func(t *truth) { t.exists, t.state = true, "active" }, do: func(p *play) { p.start(); p.set(p.service, "active") }},
		{name: "second-vm", keepsOrder: true, possible: func(t *truth) bool { return t.secondVM == "" },
			means: func(t *truth) { t.secondVM = t.client }, do: (*play).orderSecondVM},
		{name: "second-system", possible: func(t *truth) bool { return staffOwns(t) && t.otherSystem == "" },
			means: func(t *truth) { t.otherSystem = t.client }, do: (*play).orderInSecondSystem},
		{name: "election", keepsOrder: true, possible: anyTime, means: noChange, do: func(p *play) { p.electionDue = true }},
	}
}

func ownerEvents() []*storyEvent {
	byStaff := func(sameCustomer bool) func(*play) {
		return func(p *play) {
			p.ask("PATCH /v1/vms/"+p.guest.ID, `{"owner":%q,"same_customer":%t}`, p.account(p.client), sameCustomer)
			p.moveOrder()
		}
	}
	overlap := func(d time.Duration, oldState string) func(*play) {
		return func(p *play) {
			old := p.service
			p.newOrder()
			p.idle(d)
			p.set(old, oldState)
		}
	}
	all := []*storyEvent{
		{name: "owners-on", possible: func(t *truth) bool { return !t.setOwners }, means: func(t *truth) { t.setOwners = true },
			do: func(*play) {}},
		{name: "remove-owner", possible: staffOwns, means: (*truth).removeOwner,
			do: func(p *play) { p.ask("PATCH /v1/vms/"+p.guest.ID, `{"owner":""}`) }},
		{name: "sell", possible: staffOwns, means: (*truth).sell, do: byStaff(false)},
		{name: "same-customer", possible: staffOwns, means: (*truth).correctAccount, do: byStaff(true)},
		{name: "wrong-owner", possible: func(t *truth) bool { return t.live() && t.pools }, means: (*truth).mistakeOwner,
			do: func(p *play) { p.runFor("zoe", p.guest); p.idle(time.Minute); p.start() }},
		{name: "move", possible: (*truth).live, means: (*truth).moveService, do: (*play).moveOrder},
		{name: "move:patch", possible: staffOwns, means: (*truth).moveService, do: func(p *play) {
			_ = p.call(p.token, "PATCH /v1/vms/"+p.guest.ID, fmt.Sprintf(`{"owner":%q}`, p.account(p.client)), nil) // it may be refused
			p.moveOrder()
		}},
		{name: "takeover", possible: vmExists, means: (*truth).takeOver, do: (*play).replaceOrder},
		{name: "takeover:old-ends-later", possible: (*truth).live, means: (*truth).takeOver, do: overlap(2*time.Hour, "ended")},
		{name: "takeover:old-lapses", possible: (*truth).live, means: func(t *truth) { t.takeOver(); t.lapsedOrder = true },
			do: overlap(6*time.Minute, "suspended")},
	}
	for _, e := range all {
		e.needsCron = true
	}
	return all
}

// machineEvents returns the events in which the panel creates a VM.
func machineEvents(id string) (all []*storyEvent) {
	hasSuchIDs := func(t *truth) bool { return t.numbered || id == "new-id" }
	for _, gap := range []time.Duration{20 * time.Second, 59 * time.Minute, 61 * time.Minute} {
		all = append(all, &storyEvent{name: fmt.Sprintf("reinstall:%s:%s", id, gap), needsCron: true,
			possible: func(t *truth) bool { return t.active() && hasSuchIDs(t) }, means: func(t *truth) { t.hasNewVM = true },
			do: func(p *play) { p.reinstall(id, gap) }})
	}
	for _, who := range []string{"next-client", "own-order"} {
		for _, first := range []string{"vm-first", "order-first"} {
			all = append(all, &storyEvent{name: who + ":" + id + ":" + first, needsCron: true, possible: hasSuchIDs,
				means: func(t *truth) { t.newMachine(who == "own-order") },
				do:    func(p *play) { p.orderMachine(id, first == "order-first") }})
		}
	}
	return all
}
