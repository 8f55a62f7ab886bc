package services

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// twice sends a cron run, and the same one when its new orders are old enough for a transfer.
func twice(lines ...string) step { return steps(cron(lines...), wait(10*time.Minute), cron(lines...)) }

func TestClaims(t *testing.T) {
	order := event("2 bob pve-1 active")
	claims, noClaim := wantClaim("2", syncstate.Takeover), wantClaim("2", "")
	rule(t, "another client's newer order pays for the VM at once, but does not get it yet",
		annOwes, order, claims, wantNoBlock, wantMatch("2", "none pve-1"), wantOwner("pve-1", "ann"))
	rule(t, "also when the next report leaves it out", annOwes, order, event("1 ann pve-1 suspended"), wantNoBlock)
	rule(t, "its debt blocks the VM", annPays, cron("1 ann pve-1 ended", "2 bob pve-1 suspended"), wantBlocked("pve-1"))
	rule(t, "it needs set_owners", annOwes, ownersOff, order, noClaim, wantBlocked("pve-1"))
	rule(t, "it needs an owner that the platform does not name", annOwes, platformNamesOwner("pve-1"), order, noClaim)
	rule(t, "it needs an answer from the VM's node", annOwes, nodeIsSilent("pve-1"), order, noClaim)
	rule(t, "it needs more than the VM's name", annOwes, event("2 bob web active"), noClaim, wantUrgent("2", false))
	rule(t, "it needs a service of the owner",
		ownersOff, annPays, setOwner("pve-1", "eve"), ownersOn, order, noClaim)
	rule(t, "the owner's service counts while it is still stored with its former client",
		annPays, moveByBilling("pve-1", "eve"), order, claims)
	rule(t, "a third client's service does not",
		ownersOff, annPays, setOwner("pve-1", "dan"), moveByBilling("pve-1", "eve"), ownersOn, order, noClaim)
	corrected := apply(fsm.DeclareVM{ID: "pve-1", Owner: "eve", OwnerOnly: true, SameCustomer: true})
	rule(t, "the owner's service also counts after staff have corrected its account", annOwes, corrected, order, claims, wantNoBlock)
	rule(t, "also if its client had bought the VM",
		create("pve-1"), setOwner("pve-1", "dan"), setOwner("pve-1", "ann"), cron("1 ann pve-1 active"), corrected, order, claims)
	rule(t, "not after a sale", annPays, setOwner("pve-1", "eve"), order, noClaim)
	rule(t, "not if it has no client", create("pve-1"), cron("1 - pve-1 active"), corrected, order, noClaim)
	rule(t, "not if it is new", create("pve-1"), corrected, cron("1 - pve-1 active", "2 bob pve-1 active"), noClaim)
	rule(t, "a service whose own VM is deleted can claim another",
		annOwes, create("pve-2"), event("2 bob pve-2 active"), remove("pve-2"), wait(time.Hour), order, claims)
	rule(t, "one with a running VM looks like a typo, which keeps the other VM blocked",
		annOwes, create("pve-2"), event("2 bob pve-2 active"), order, noClaim, wantBlocked("pve-1"), wantUrgent("2", true))

	owned := steps(create("pve-1"), setOwner("pve-1", "ann"))
	rule(t, "in the first cron run, a higher id shows the newer order", owned, cron("1 ann pve-1 active", "2 bob pve-1 active"), claims)
	rule(t, "a lower id shows a forgotten one", owned, twice("3 ann pve-1 suspended", "2 bob pve-1 active"), noClaim, wantBlocked("pve-1"))
	rule(t, "later, an order that comes to name the VM is newer whatever its id",
		owned, cron("3 ann pve-1 active"), order, claims, order, claims)
}

// moveByBilling changes an owner as a cron run does before it stores the moved service.
func moveByBilling(id, owner string) step {
	return apply(fsm.DeclareVM{ID: id, Owner: owner, OwnerOnly: true, ByBilling: true, SameService: true})
}

func TestAClaimOnAVMThatIsReinstalledBeforeTheNextReport(t *testing.T) {
	report, tenMinutes := cron("1 ann pve-1 ended", "2 bob pve-1 active"), wait(10*time.Minute)
	ordered := steps(annPays, event("1 ann pve-1 ended"), event("2 bob pve-1 active"))
	later := steps(ordered, wait(2*time.Hour))
	follows := steps(tenMinutes, report, wantMatch("2", "bound pve-1"), wantPreviousVM("2", "pve-1"), wantOwner("pve-1", ""))
	rule(t, "the order follows the machine", later, recreate("pve-1"), follows)
	rule(t, "it keeps its claim, and so gets the VM",
		later, recreate("pve-1"), follows, wantClaim("2", syncstate.Takeover), sameCustomer("pve-1"), tenMinutes, report, tenMinutes, report,
		wantOwner("pve-1", "bob"))
	rule(t, "also if a report comes between the two VMs", later, remove("pve-1"), report, create("pve-1"), follows)
	rule(t, "within an hour, it is the next customer's order", ordered, recreate("pve-1"), report, wantPreviousVM("2", ""))
	rule(t, "not after a sale", later, setOwner("pve-1", "eve"), recreate("pve-1"), tenMinutes, report, wantPreviousVM("2", ""))
}

func TestWhenAClaimEnds(t *testing.T) {
	order := event("2 bob pve-1 active")
	fresh, lasting := steps(annPays, order), steps(annPays, twice("1 ann pve-1 active", "2 bob pve-1 active"))
	nextCustomerOwes := steps(recreate("pve-1"), otherCustomer("pve-1"), event("3 eve pve-1 suspended"), wantBlocked("pve-1"))
	rule(t, "a sale by staff ends it", fresh, setOwner("pve-1", "eve"), order, wantClaim("2", ""))
	rule(t, "also before the order is reported again",
		lasting, setOwner("pve-1", "eve"), event("3 eve pve-1 suspended"), wantBlocked("pve-1"))
	rule(t, "it does not pass to the next customer with the id", lasting, nextCustomerOwes)
	rule(t, "nor does one that was never bound", fresh, wait(2*time.Hour), nextCustomerOwes)
	rule(t, "it lasts while the VM may be reinstalled",
		lasting, remove("pve-1"), wait(10*time.Minute), event("2 bob pve-1 suspended"), wantClaim("2", syncstate.Takeover), wantNoBlock)
	rule(t, "one that was never bound ends with the VM", fresh, remove("pve-1"), forget("pve-1"), event(), order, wantClaim("2", ""))
	rule(t, "it lasts when the owner's service moves",
		lasting, cron("1 eve pve-1 active", "2 bob pve-1 active"), wantOwner("pve-1", "eve"), wantClaim("2", syncstate.Takeover))
	rule(t, "an unbound order without a claim pays for no VM",
		create("pve-1 web", "pve-2 web"), event("2 bob web active"), observe("pve-2", "db"),
		event("1 - pve-1 suspended"), wantBlocked("pve-1"))
}

func TestTakeovers(t *testing.T) {
	anns, bobs := wantOwner("pve-1", "ann"), wantOwner("pve-1", "bob")
	ended := "1 ann pve-1 ended"
	rule(t, "the order gets the VM after 10 minutes if the owner's service has ended",
		annPays, cron(ended, "2 bob pve-1 active"), cron("2 bob pve-1 active"), anns,
		wait(10*time.Minute), cron("2 bob pve-1 active"), bobs, wantSameService(false), wantClaim("2", ""))
	rule(t, "also if the order is suspended", annPays, twice(ended, "2 bob pve-1 suspended"), bobs)
	rule(t, "also if the owner is in debt, and the order is active", annOwes, twice("1 ann pve-1 suspended", "2 bob pve-1 active"), bobs)
	rule(t, "also if the owner's service has left for another VM",
		annPays, create("pve-2"), event("2 bob pve-1 suspended"), twice("1 ann pve-2 active", "2 bob pve-1 suspended"), bobs)
	rule(t, "not if both are in debt", annOwes, twice("1 ann pve-1 suspended", "2 bob pve-1 suspended"), anns)
	rule(t, "not while the owner pays", annPays, twice("1 ann pve-1 active", "2 bob pve-1 active"), anns)
	rule(t, "not if the owner's service is restored in the same run",
		annPays, cron(ended, "2 bob pve-1 active"), wait(10*time.Minute), cron("1 ann pve-1 active", "2 bob pve-1 active"), anns)
	rule(t, "not if the order has ended", annPays, cron(ended, "2 bob pve-1 active"), twice("2 bob pve-1 ended"), anns)
	rule(t, "not if two orders ask for the VM",
		annPays, twice(ended, "2 bob pve-1 active", "3 eve pve-1 active"), anns, wantRefusal("several services"))
	rule(t, "not by the VM's name", annPays, twice(ended, "2 bob web active"), anns, wantRefusal("neither its id"))
	rule(t, "an order without a claim does not get a debtor's VM",
		annOwes, nodeIsSilent("pve-1"), twice("1 ann pve-1 suspended", "2 bob pve-1 active"), anns)
	rule(t, "a gone VM is not transferred",
		create("vm-a", "vm-b"), cron("1 ann vm-a active", "2 bob vm-b active"), remove("vm-a"),
		twice("1 ann vm-a ended", "2 bob vm-a suspended"), wantOwner("vm-a", "ann"))
	rule(t, "a sale by staff is not undone",
		annPays, event("2 bob pve-1 active"), setOwner("pve-1", "eve"), twice(ended, "2 bob pve-1 active", "3 eve pve-1 ended"),
		wantOwner("pve-1", "eve"))
	rule(t, "nor is a first owner from staff",
		ownersOff, annPays, setOwner("pve-1", "bob"), ownersOn, twice("1 ann pve-1 active", "2 bob pve-1 ended"), bobs)
	rule(t, "an order from long before the VM does not get it",
		cron("2 bob pve-1 active"), wait(2*time.Hour), annPays, twice(ended, "2 bob pve-1 active"), anns)

	owned := steps(create("pve-1"), setOwner("pve-1", "ann"))
	rule(t, "a debt with a lower id than the owner's order is a forgotten one",
		owned, twice("3 ann pve-1 ended", "2 bob pve-1 suspended"), anns)
	rule(t, "unless it was seen to come later", owned, cron("3 ann pve-1 ended"), twice("2 bob pve-1 suspended"), bobs)
	rule(t, "an active order with a lower id gets the VM", owned, twice("3 ann pve-1 ended", "2 bob pve-1 active"), bobs)
	rule(t, "a third client's higher id does not make a debt a forgotten one",
		ownersOff, create("pve-1", "pve-2"), cron("1 ann pve-1 ended", "2 bob pve-2 suspended", "3 eve pve-1 ended"),
		setOwner("pve-1", "ann"), ownersOn, twice("2 bob pve-1 suspended"), bobs)
}

func TestWhetherTheOwnerHasLeft(t *testing.T) {
	order := twice("9 bob pve-1 active")
	anns, bobs := wantOwner("pve-1", "ann"), wantOwner("pve-1", "bob")
	laterLife := steps(recreate("pve-1"), otherCustomer("pve-1"), setOwner("pve-1", "ann"))
	movedOn := steps(create("pve-2"), event("1 ann pve-2 active"))
	rule(t, "an owner without a service has not left", create("pve-1"), setOwner("pve-1", "ann"), order, anns)
	rule(t, "a service that has moved on shows that they have", annPays, movedOn, order, bobs)
	rule(t, "not if it had an earlier VM with the id", annPays, movedOn, laterLife, order, anns)
	rule(t, "nor does an ended service of an earlier VM", annPays, event("1 ann pve-1 ended"), laterLife, order, anns)
	rule(t, "such a service does not hide one that has ended on this VM",
		annPays, movedOn, laterLife, event("0 ann pve-1 ended"), twice("9 bob pve-1 suspended"), bobs)
	rule(t, "a live service that waits to be bound again keeps the VM", annPays, unbind("1"), order, anns)
	rule(t, "a service whose VM is only named like this one's id shows nothing",
		upgradedWith("pve-1"), setOwner("pve-1", "ann"), create("vm-b pve-1"), byName, event("1 ann pve-1 active"), byID, order, anns)
	rule(t, "an ended service that never had the VM shows nothing",
		upgradedWith("pve-1"), setOwner("pve-1", "ann"), remove("pve-1"), event("1 ann pve-1 ended"), observe("pve-1", ""), order, anns)
}

func TestTheFormerOwner(t *testing.T) {
	takenOver := steps(annOwes, twice("1 ann pve-1 suspended", "2 bob pve-1 active"), wantOwner("pve-1", "bob"))
	rule(t, "their payment counts, but does not bring the VM back while the order lasts",
		takenOver, twice("1 ann pve-1 active", "2 bob pve-1 suspended"), wantClaim("1", syncstate.FormerOwner), wantNoBlock,
		wantOwner("pve-1", "bob"), wantUrgent("1", false))
	rule(t, "they get it back when the order has ended",
		takenOver, twice("1 ann pve-1 active", "2 bob pve-1 ended"), wantOwner("pve-1", "ann"))
	rule(t, "not while they are in debt", takenOver, twice("1 ann pve-1 suspended", "2 bob pve-1 ended"), wantOwner("pve-1", "bob"))
	rule(t, "their new order is a takeover like any other", takenOver, event("3 ann pve-1 active"), wantClaim("3", syncstate.Takeover))
	rule(t, "their order for another VM has no claim by a typo",
		takenOver, create("pve-2"), event("3 ann pve-2 active"), event("3 ann pve-1 active"), wantClaim("3", ""))
	rule(t, "a sale by staff leaves them no claim, even if a cron run has left the service out since",
		annPays, setOwner("pve-1", "bob"), cron(), twice("1 ann pve-1 active"), wantClaim("1", ""))
}
