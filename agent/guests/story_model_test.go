package guests

import (
	"maps"
	"slices"
	"time"
)

// world is a kind of hoster.
type world struct {
	name     string
	numbered bool // ids are reused, and deletions are seen. Otherwise ids are UUIDs, and a VM is gone while it is off
	byID     bool // billing has the VM's id, not its address
	// reportsAddresses is true if the hypervisor knows no address. The module then declares a VM's first one, and reports the current one.
	reportsAddresses bool
	setOwners        bool
	pools            bool // the platform names the owners
	cronEvery        time.Duration
}

const oneDay = 24 * time.Hour

var worlds = []world{
	{name: "proxmox", numbered: true, byID: true, setOwners: true, cronEvery: 5 * time.Minute},
	{name: "libvirt", setOwners: true, cronEvery: 5 * time.Minute},
	{name: "no-owners", numbered: true, byID: true, cronEvery: 5 * time.Minute},
	{name: "pools", numbered: true, byID: true, setOwners: true, pools: true, cronEvery: 5 * time.Minute},
	{name: "daily", numbered: true, byID: true, setOwners: true, cronEvery: oneDay},
	{name: "panel", byID: true, reportsAddresses: true, setOwners: true, cronEvery: 5 * time.Minute},
}

func worldNamed(name string) world {
	return worlds[slices.IndexFunc(worlds, func(w world) bool { return w.name == name })]
}

// expectation says whether a fact must hold for a machine.
type expectation int

const (
	absent expectation = iota
	present
	presentOrAsked // it may be missing while status asks staff about the machine
	eitherWay
)

// machineFacts are what staff can put on a machine. "spent" is the block of a used quota, and "mail" an exemption.
var machineFacts = []string{"abuse", "case", "mail", "filter", "quota", "spent", "home"}

// truth is what has really happened, and what follows from it by the rules in docs/reference/lifecycle.md. It never looks at the product.
// Each place that leaves an outcome open says why.
type truth struct {
	world
	exists, off   bool
	client, state string // of the machine's newest service
	firstClient   string // who got the machine as the next client, or "". Clients come in alphabetical order
	owner         string
	ownerRemoved  bool
	hasNewVM      bool // the panel has created a VM in this story
	leftOldVM     bool // nothing may have replaced a deleted VM, so staff can be asked about each new one with its name
	endedInDebt   bool
	endedUnclear  bool            // it is open whether the VM has a block once its service has ended
	lapsedOrder   bool            // an older service of the machine is still suspended
	staffBlock    bool            // a block for unpaid that staff have made may still apply
	blocked       map[string]bool // accounts
	facts         map[string]expectation
	caseClient    string // the only client who may read the case
	tellStaff     bool   // the machine has taken a block or an exemption to another client
	secondVM      string // the client who has ordered another VM
	hasNewcomer   bool   // another client's VM has got the machine's former address
	otherSystem   string // the client number that a second billing system uses too
	// pending is true while billing's cron job has not had time for the last change. unclear is set once another change overtakes it.
	pending, unclear bool
}

func newTruth(w world) truth {
	t := truth{world: w, exists: true, client: "ann", state: "active", blocked: map[string]bool{}, facts: map[string]expectation{}}
	t.assignOwner()
	return t
}

func (t *truth) after(e *storyEvent) truth {
	next := *t
	next.blocked, next.facts = maps.Clone(t.blocked), maps.Clone(t.facts)
	next.off = t.off && e.happensWhileOff()
	e.means(&next)
	next.assignOwner()
	if t.pending && next.bothClientsOwe() {
		// The new order is suspended before the cron job has transferred the VM. It may be a typo, and no paying customer needs the VM. So it
		// stays blocked with its owner, and status names it, until one of the two pays.
		next.unclear, next.tellStaff = true, false
		next.leaveOpen("mail", "spent") // they end with the owner
	}
	if t.pending && !e.keepsOrder || t.inDoubt() && e.needsCron {
		// The fleet can't see the order of two changes between cron runs: a reinstallation and a takeover look like the next customer.
		next.unclear, next.tellStaff = true, false
		for _, fact := range machineFacts {
			mustStay := (fact == "abuse" || fact == "case") && (!next.hasNewVM || !e.needsCron)
			if !mustStay && (t.facts[fact] != absent || next.facts[fact] != absent) {
				next.facts[fact] = eitherWay
			}
		}
	}
	if next.off && t.pending && !t.byID && next.state == "ended" {
		next.endedUnclear = true // the new order has ended before anything showed that it was for this VM
	}
	next.pending = t.pending || e.needsCron
	return next
}

// assignOwner gives the machine to its client. A billing token can't take a VM out of a blocked account, and only a new one into it.
func (t *truth) assignOwner() {
	isNew := t.owner == "" && !t.ownerRemoved
	if t.setOwners && t.live() && (t.pools || isNew || !t.blocked[t.owner] && !t.blocked[t.client]) {
		t.owner = t.client
	}
}

func (t *truth) live() bool    { return t.exists && t.state != "ended" }
func (t *truth) active() bool  { return t.exists && t.state == "active" }
func (t *truth) inDoubt() bool { return t.unclear || t.setOwners && t.owner != t.client }

// bothClientsOwe reports whether the orders on either side of a takeover are suspended, in a world where billing decides the owner.
func (t *truth) bothClientsOwe() bool { return t.lapsedOrder && t.state == "suspended" && staffOwns(t) }

func (t *truth) expect(e expectation, facts ...string) {
	for _, fact := range facts {
		t.facts[fact] = e
	}
}

// leaveOpen allows the machine to lose facts.
func (t *truth) leaveOpen(facts ...string) {
	for _, fact := range facts {
		if t.facts[fact] != absent {
			t.facts[fact] = eitherWay
		}
	}
}

func (t *truth) unpaid() expectation {
	switch {
	case t.state == "ended" && t.endedUnclear:
		return eitherWay
	case t.state == "suspended", t.state == "ended" && t.endedInDebt:
		return present
	case t.state == "ended" && t.lapsedOrder:
		return eitherWay // the debt is that of a client who has handed the machine over
	}
	return absent
}

// pay also ends the block of staff, if billing has seen the debt and the fleet knows whose the machine is.
func (t *truth) pay() {
	clean := t.state == "suspended" && !t.pending && !t.inDoubt() && !t.lapsedOrder
	t.state, t.staffBlock = "active", t.staffBlock && !clean
}

func (t *truth) end() {
	if t.state != "ended" {
		t.endedInDebt, t.state = t.state == "suspended", "ended"
	}
}

// mayLift is false with a case, whose block has the same reason.
func (t *truth) mayLift() bool {
	blocked := t.facts["abuse"] == present || t.facts["abuse"] == presentOrAsked
	return t.exists && blocked && t.facts["case"] == absent
}

func (t *truth) lift() {
	t.expect(absent, "abuse")
	t.tellStaff = false // they have looked at the machine
}

func (t *truth) nextClient() {
	clients := []string{"ann", "bob", "cy", "dee", "eve", "flo", "gus"}
	t.client = clients[slices.Index(clients, t.client)+1]
}

// changeClient is what all changes of the client have in common. Used traffic stays on the former client's invoice, and a quota counts
// what is invoiced.
func (t *truth) changeClient() {
	t.nextClient()
	t.assignOwner()
	for fact, e := range t.facts {
		if e == presentOrAsked {
			t.leaveOpen(fact) // an unanswered question about a successor ends when that goes to another account
		}
	}
	if t.owner == t.client {
		t.expect(absent, "spent")
	}
	t.leaveOpen("spent") // the fleet has no account for the new client yet
}

func (t *truth) removeOwner() {
	t.owner, t.ownerRemoved = "", true
	if t.blocked[t.client] {
		t.leaveOpen("spent") // billing can't give the VM back, and a quota counts what is invoiced
	}
}

func (t *truth) sell() {
	t.changeClient()
	t.owner = t.client
	t.expect(absent, "case", "mail", "filter", "spent")
	t.tellStaff = t.facts["abuse"] == present
}

// changePool is the platform's word for a sale. No person has confirmed it, so it ends only permissions.
func (t *truth) changePool() {
	t.changeClient()
	t.expect(absent, "mail", "spent")
	t.tellStaff = t.hasAny("abuse", "case", "filter")
}

// mistakeOwner is a wrong owner from the platform, and its correction.
func (t *truth) mistakeOwner() {
	t.expect(absent, "mail")
	t.leaveOpen("spent") // the used traffic is on the client's invoice, but the quota may count anew
}

func (t *truth) hasAny(facts ...string) bool {
	return slices.ContainsFunc(facts, func(fact string) bool { return t.facts[fact] == present })
}

func (t *truth) correctAccount() {
	t.changeClient()
	t.owner, t.tellStaff = t.client, false
	t.expect(absent, "spent")
}

func (t *truth) moveService() {
	if t.pools { // the panel changes the pool too
		t.changePool()
		return
	}
	t.changeClient()
	t.tellStaff = t.setOwners && t.hasAny("abuse", "case", "mail", "filter")
}

func (t *truth) takeOver() {
	t.state = "active"
	if t.pools {
		t.changePool()
		return
	}
	t.changeClient()
	if t.owner == t.client {
		t.expect(absent, "mail")
	}
	t.leaveOpen("mail") // it ends with the owner, and there is no new one yet
	t.tellStaff = t.setOwners && t.hasAny("abuse", "case", "filter")
}

// newMachine is a new order for a new VM.
func (t *truth) newMachine(sameClient bool) {
	t.unclear = t.unclear || t.lapsedOrder && !t.setOwners // two clients had the old VM, and no owner tells them apart
	t.exists, t.state, t.owner, t.lapsedOrder, t.tellStaff = true, "active", "", false, false
	t.ownerRemoved, t.hasNewVM = false, true
	if !sameClient {
		t.nextClient()
		t.firstClient = t.client
		clear(t.facts)
		t.staffBlock = t.staffBlock && (t.pending || t.inDoubt())
		return
	}
	t.expect(absent, "spent")
	t.leaveOpen("mail", "filter", "quota", "home") // they were granted to this client, and stay if the VM has the old id
	for _, fact := range []string{"abuse", "case"} {
		if t.facts[fact] == present {
			t.facts[fact] = presentOrAsked
		}
	}
}
