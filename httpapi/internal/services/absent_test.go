package services

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// Transient domains.
const (
	domainA = "aaaaaaaa-0000-4000-8000-000000000000"
	domainB = "bbbbbbbb-0000-4000-8000-000000000000"
)

const thirtyOneDays = 31 * 24 * time.Hour

func line(service, name, state string) string { return service + " " + name + " " + state }

// returns starts a gone VM again, given as "ID NAME ADDRESS".
func returns(vm string) step { return observeAll(false, vm) }

func TestADebtorWhoseVMIsOff(t *testing.T) {
	for by, name := range map[string]string{"id": domainA, "name": "web", "address": "192.0.2.1"} {
		t.Run(by, func(t *testing.T) {
			const own, next = domainA + " web 192.0.2.1", domainB + " web 192.0.2.1"
			pays, owes := line("1 ann", name, "active"), line("1 ann", name, "suspended")
			running := steps(func(f *testFleet) { f.settings.ByName, f.settings.SetOwners = by == "name", by != "name" }, create(own))
			off, offAtFirst := steps(running, cron(pays), remove(domainA)), steps(running, remove(domainA))
			blocked := wantBlocked(domainA)
			rule(t, "gets the block", off, event(owes), blocked, wantMatch("1", "gone "+domainA), wantProblem("1", ""))
			rule(t, "keeps that block when the VM starts", off, event(owes), returns(own), cron(owes), wantNewBlock(false), blocked)
			rule(t, "loses it by paying", off, event(owes), event(pays), wantNoBlock)
			rule(t, "also gets it if the VM was off at the first report", offAtFirst, cron(owes), blocked)
			rule(t, "or at all reports before the suspension", offAtFirst, cron(pays), wait(2*time.Hour), cron(pays), event(owes), blocked)
			rule(t, "a payer is bound as soon as such a VM starts",
				offAtFirst, cron(pays), wait(2*time.Hour), returns(own), event(pays), wantMatch("1", "bound "+domainA))

			archived := steps(wait(thirtyOneDays), apply(fsm.ArchiveVM{ID: domainA}), wait(time.Hour))
			rule(t, "the block outlasts the move to the archive", off, event(owes), archived, cron(owes), wantNewBlock(false), cron(), blocked)
			rule(t, "an archived VM gets it too", off, archived, cron(pays), event(owes), blocked, event(pays), wantNoBlock)
			rule(t, "an ended service keeps it only until then",
				keepDebtors, off, event(owes), event(line("1 ann", name, "ended")), cron(), blocked, archived, cron(), wantNoBlock)
			rule(t, "a VM that the platform has destroyed gets none", off, apply(fsm.ArchiveVM{ID: domainA}), event(owes), wantNoBlock)

			newcomer := line("2 bob", strings.Replace(name, domainA, domainB, 1), "active")
			rule(t, "it does not reach the next holder of the name and address",
				off, event(owes), create(next), cron(owes), blocked, wait(11*time.Minute), cron(owes), blocked,
				cron(owes, newcomer), blocked, wantMatch("2", "bound "+domainB))
			rule(t, "nor if that one came first", off, create(next), event(newcomer), event(owes), blocked)
			rule(t, "another active service outweighs the debt",
				offAtFirst, cron(owes, line("2 ann", name, "active")), wantNoBlock,
				wait(2*time.Hour), returns(own), cron(owes, line("2 ann", name, "active")), wantNoBlock)
			rule(t, "the owner's new order lifts the block", off, setOwner(domainA, "ann"), event(owes), event(line("2 ann", name, "active")),
				wantNoBlock)
			rule(t, "the debt of a seller does not count", running, cron(pays), setOwner(domainA, "ann"), setOwner(domainA, "bob"),
				remove(domainA), event(owes), wantNoBlock)
		})
	}
}

func TestAReinstallationThatIsOffAtTheSuspension(t *testing.T) {
	for by, name := range map[string]string{"name": "web", "address": "192.0.2.1"} {
		t.Run(by, func(t *testing.T) {
			const own, next = domainA + " web 192.0.2.1", domainB + " web 192.0.2.1"
			pays, owes := line("1 ann", name, "active"), line("1 ann", name, "suspended")
			deleted := steps(create(own), cron(pays), remove(domainA))
			off, blocked := steps(deleted, create(next), remove(domainB)), wantBlocked(domainB)
			rule(t, "gets the block, and the service once it runs", off, event(owes), blocked, wantMatch("1", "uncertain "+domainB),
				wait(2*time.Hour), cron(owes), blocked, returns(next), cron(owes), blocked, wantMatch("1", "bound "+domainB))
			rule(t, "also if it stops after the suspension", deleted, create(next), event(owes), remove(domainB), cron(owes), blocked,
				wait(2*time.Hour), returns(next), cron(owes), wantMatch("1", "bound "+domainB))
			rule(t, "loses it by paying", off, event(owes), event(pays), wantNoBlock)
			rule(t, "not if it has come after an hour",
				deleted, wait(2*time.Hour), create(next), remove(domainB), event(owes), wantBlocked(domainA))
			rule(t, "not if it has come after the suspension",
				deleted, event(owes), create(next), remove(domainB), cron(owes), wantBlocked(domainA))
			rule(t, "not if it is another account's",
				deleted, create(next), setOwner(domainB, "bob"), remove(domainB), event(owes), wantMatch("1", "gone "+domainA))
			rule(t, "not if it has had another service", ownersOff, deleted, create(next), event(line("2 bob", domainB, "active")),
				event(line("2 bob", domainB, "ended")), remove(domainB), event(owes), wantBlocked(domainA))
		})
	}
}

func TestWhichGoneVMsMayBeOff(t *testing.T) {
	suspendGone := func(id string, meanwhile ...step) step {
		return steps(create(id), cron(line("1 ann", id, "active")), remove(id), steps(meanwhile...), event(line("1 ann", id, "suspended")))
	}
	rule(t, "not one with a number", suspendGone("pve-1"), wantNoBlock)
	rule(t, "one with another id, for 30 days", suspendGone("vm-a", wait(time.Hour)), wantBlocked("vm-a"))
	rule(t, "but no longer", suspendGone("vm-a", wait(thirtyOneDays)), wantNoBlock)
	rule(t, "nor once it is archived", suspendGone("vm-a", apply(fsm.ArchiveVM{ID: "vm-a"})), wantNoBlock)
	rule(t, "not one that was replaced",
		create(domainA), cron(line("1 ann", domainA, "suspended")), remove(domainA), create(domainB),
		succession(domainA, shared.Followed, domainB), cron(line("1 ann", domainA, "suspended")), wantBlocked(domainB))
}

func TestTheNameOfAVMThatIsOff(t *testing.T) {
	owes, pays := cron("1 ann web suspended"), cron("1 ann web active")
	rule(t, "it means its last holder",
		create("vm-a web"), remove("vm-a"), create("vm-b web"), remove("vm-b"), owes, wantBlocked("vm-b"))
	rule(t, "it is ambiguous if two VMs had it at once",
		create("vm-a web"), create("vm-b web"), remove("vm-a"), remove("vm-b"), owes, wantNoBlock, wantUrgent("1", true))
	rule(t, "it does not take a debtor from its own VM",
		create("vm-a web", "vm-b db"), remove("vm-a"), cron("1 ann db suspended"), owes, wantBlocked("vm-b"))
	rule(t, "an ended service is not bound to it", create("vm-a web"), remove("vm-a"), event("1 ann web ended"), wantMatch("1", "none"))
	rule(t, "a forgotten order does not get a newer VM when that is powered off",
		owes, wait(2*time.Hour), create("vm-a web"), remove("vm-a"), owes, wantNoBlock)
	rule(t, "nor one that was found to be another service's",
		ownersOff, create("vm-a db"), cron("1 ann web suspended"), observe("vm-a", "web"), cron("1 ann web suspended", "2 bob vm-a active"),
		wantMatch("1", "reassigned"), remove("vm-a"), owes, wantMatch("1", "reassigned"))
	rule(t, "an order that waits for a deleted VM's number does not remember that VM",
		create("pve-1"), remove("pve-1"), cron("1 ann pve-1 active"), wantNeverHad("1", ""))
	rule(t, "nor does one that staff have unbound from it",
		create("vm-a web"), pays, remove("vm-a"), unbind("1"), pays, wantNeverHad("1", ""))
	rule(t, "nor one that has a VM", create("vm-a web", "vm-b db"), remove("vm-a"), cron("1 ann db active"), pays, wantNeverHad("1", ""))

	off := steps(ownersOff, byName, create("vm-a web 192.0.2.1"), pays, remove("vm-a"))
	rule(t, "a stranger's order for it lifts nothing", off, owes, event("2 bob web active"), wantBlocked("vm-a"))
	rule(t, "a stranger's order that has another VM prevents nothing",
		off, create("vm-b db"), event("2 bob db active"), observe("vm-b", "web"), event("2 bob web active"), observe("vm-b", "db"),
		event("1 ann web suspended"), wantBlocked("vm-a"))
	rule(t, "a debtor follows it to a VM with the same MAC address",
		off, owes, apply(fsm.ObserveVM{ID: "vm-b", Name: "web", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1,
			NICs: []fsm.NIC{{MAC: apitest.MAC("vm-a")}}}), owes, wantBlocked("vm-b"))
	rule(t, "or if the service was active at the last report", off, create("vm-b web"), owes, wantBlocked("vm-b"))
	rule(t, "or if it is paid now", off, owes, create("vm-b web"), pays, wantMatch("1", "bound vm-b"))
	rule(t, "or if its own VM was deleted",
		ownersOff, byName, create("pve-1 web"), owes, remove("pve-1"), create("pve-2 web"), owes, wantBlocked("pve-2"))
}

func TestATakeoverOfAVMThatIsOff(t *testing.T) {
	annOwes, bobPays := line("1 ann", domainA, "suspended"), line("2 bob", domainA, "active")
	bound := steps(create(domainA), cron(line("1 ann", domainA, "active")))
	rule(t, "the new order pays for it", bound, remove(domainA), event(annOwes), event(bobPays), wantNoBlock, wantOwner(domainA, "ann"))
	rule(t, "a claim outlasts a power-off",
		bound, twice(line("1 ann", domainA, "active"), bobPays), remove(domainA), cron(annOwes, bobPays),
		wantClaim("2", syncstate.Takeover), wantNoBlock)
}

func TestADebtorsVMThatNoNodeHasSeen(t *testing.T) {
	owes, pays := line("1 ann", domainA, "suspended"), line("1 ann", domainA, "active")
	wantArchived := func(n int) step {
		return want("archived VMs", n, func(f *testFleet) int { return f.View().CountArchived() })
	}
	unseen := steps(cron(owes), wantBlocked(domainA))
	rule(t, "it is blocked in the archive, and staff are told",
		unseen, wantArchived(1), wait(time.Hour), cron(owes), wantNewBlock(false), wantProblem("1", "no node has seen"), wantUrgent("1", true))
	rule(t, "it keeps the block when it starts",
		unseen, returns(domainA), cron(owes), wantMatch("1", "bound "+domainA), wantNewBlock(false), wantProblem("1", ""))
	rule(t, "a payment lifts the block", unseen, event(pays), wantNoBlock)
	rule(t, "a corrected id moves it", unseen, cron(line("1 ann", domainB, "suspended")), wantBlocked(domainB))
	rule(t, "it is also blocked after hours as an active service", cron(pays), wantArchived(0), wait(2*time.Hour), unseen)
	rule(t, "two debts make one record", cron(owes, line("2 ann", domainA, "suspended")), wantBlocked(domainA),
		want("unseen VMs", 1, func(f *testFleet) int { return f.unseen }))
	rule(t, "an id that can be reused gets none", cron("1 ann pve-1 suspended", "2 bob vm-a suspended"), wantArchived(0))
	rule(t, "nor does the typo of a debtor with a VM", create("vm-a"), cron("1 ann vm-a suspended"), cron(owes), wantArchived(0))
	rule(t, "nor an outdated line", event(pays), billingClock(-time.Minute), event(owes), wantArchived(0))
	rule(t, "nor another account's VM", create(domainA), setOwner(domainA, "bob"), remove(domainA), cron(owes), wantArchived(0))
	rule(t, "nor a VM's name, which the record would hide from staff", create("vm-a "+domainA), byIDOnly, cron(owes), wantArchived(0))

	var earlier fsm.Batch
	for i := range maxUnseenKept - 1 {
		earlier.Ops = append(earlier.Ops, (&Plan{Unseen: []string{fmt.Sprint("unseen-", i)}}).ArchiveUnseen()...)
	}
	rule(t, "all reports together can't fill the archive",
		apply(earlier), create("vm-a"), remove("vm-a"), apply(fsm.ArchiveVM{ID: "vm-a"}),
		cron(owes, line("2 bob", domainB, "suspended")), wantBlocked(domainA), wantArchived(maxUnseenKept+1), wantUrgent("2", true))

	many := make([]string, maxUnseen+1)
	for i := range many {
		many[i] = fmt.Sprintf("%d ann %08[1]d-0000-4000-8000-000000000000 suspended", i)
	}
	rule(t, "one report adds a limited number", cron(many...), wantArchived(maxUnseen), cron(many...), wantArchived(maxUnseen+1))
}
