package services

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func TestWhoIsBlocked(t *testing.T) {
	rule(t, "an active service is not blocked", annPays, wantNoBlock)
	rule(t, "a debtor keeps its one block", annOwes, cron("1 ann pve-1 suspended"), wantBlocked("pve-1"), wantNewBlock(false))
	rule(t, "a payment lifts the block", annOwes, event("1 ann pve-1 active"), wantNoBlock)
	rule(t, "two debts make one block", create("pve-1"), cron("1 ann pve-1 suspended", "2 ann pve-1 suspended"), wantBlocked("pve-1"))
	rule(t, "an active service outweighs a suspended one", annPays, cron("1 ann pve-1 active", "2 ann pve-1 suspended"), wantNoBlock)
	rule(t, "also if the report leaves it out", annPays, event("2 ann pve-1 suspended"), wantNoBlock)
	rule(t, "the seller's debt does not block the buyer", annPays, setOwner("pve-1", "bob"), cron("1 ann pve-1 suspended"), wantNoBlock)
	rule(t, "a payment for a VM that staff have given to another account does not count",
		ownersOff, annPays, setOwner("pve-1", "bob"), cron("1 ann pve-1 active", "2 bob pve-1 suspended"), wantBlocked("pve-1"))
	rule(t, "only a current line adds a block", annOwes, apply(fsm.LiftBlock{ID: "b1"}), cron(), wantNoBlock)
	rule(t, "a debtor that a report leaves out stays blocked", annOwes, allowLifting(9), cron(), wantBlocked("pve-1"))
	rule(t, "the block moves with the service", annOwes, create("pve-2"), cron("1 ann pve-2 suspended"), wantBlocked("pve-2"))
	rule(t, "a deleted VM's block is lifted", annOwes, remove("pve-1"), wait(time.Hour), cron(), wantNoBlock)
	rule(t, "so is a forgotten VM's", annOwes, remove("pve-1"), forget("pve-1"), cron("1 ann pve-1 suspended"), wantNoBlock)
	rule(t, "a VM that may return stays blocked",
		create("vm-a"), cron("1 ann vm-a suspended"), remove("vm-a"), wait(time.Hour), cron("1 ann vm-a suspended"), wantBlocked("vm-a"))
}

func TestEndedServices(t *testing.T) {
	ended := cron("1 ann pve-1 ended")
	rule(t, "an ended service gets no block", keepDebtors, annPays, ended, wantNoBlock)
	rule(t, "its block is lifted", annOwes, ended, wantNoBlock)
	rule(t, "unless debtors are kept", keepDebtors, annOwes, ended, wantBlocked("pve-1"))
	rule(t, "a kept block ends when the VM is sold", keepDebtors, annOwes, ended, setOwner("pve-1", "bob"), ended, wantNoBlock)
}

// wantNewBlock says whether the only debtor of the last report needed a new block.
func wantNewBlock(isNew bool) step {
	return want("the block is new", isNew, func(f *testFleet) bool { return len(f.plan.Debtors[0].Blocks) == 0 })
}

func TestBlocksOfAnEarlierCustomer(t *testing.T) {
	debt := cron("2 bob pve-1 suspended")
	rule(t, "the next VM with an id gets a block of its own",
		ownersOff, annOwes, recreate("pve-1"), debt, wantNewBlock(true), wantBlocked("pve-1"), debt, wantNewBlock(false))
	rule(t, "so does a sold VM",
		annOwes, setOwner("pve-1", "bob"), debt, wantNewBlock(true), wantBlocked("pve-1"), debt, wantNewBlock(false))

	absent := steps(create("vm-a"), cron("1 ann vm-a suspended"), remove("vm-a"))
	rule(t, "a new order for a deleted VM's id does not start with that VM's debt",
		absent, apply(fsm.ArchiveVM{ID: "vm-a"}), event("2 bob vm-a active"), wantNoBlock)
	rule(t, "an order for a VM that may return lifts nothing", absent, event("2 bob vm-a active"), wantBlocked("vm-a"))
	rule(t, "without such an order, a VM that was just archived keeps its block",
		absent, apply(fsm.ArchiveVM{ID: "vm-a"}), cron("1 ann vm-a suspended"), wantBlocked("vm-a"))
}

func TestExemptionsPassFromADeletedVM(t *testing.T) {
	wantFrom := func(id string) step {
		return want("the debtor's previous VM", id, func(f *testFleet) string { return f.plan.Debtors[0].PreviousVM })
	}
	moved, debt := steps(annPays, create("pve-2"), cron("1 ann pve-2 active")), cron("1 ann pve-2 suspended")
	rule(t, "they pass to the service's new VM", moved, remove("pve-1"), debt, wantFrom("pve-1"))
	rule(t, "not from a VM that still runs", moved, debt, wantFrom(""))
	rule(t, "not from a later VM with that id", moved, recreate("pve-1"), otherCustomer("pve-1"), remove("pve-1"), debt, wantFrom(""))
}

func TestBlocksWithoutAService(t *testing.T) {
	// The only block is more than half of all, so it takes allow_lifting to lift it.
	stray := steps(create("pve-9 old"), oldBlock("pve-9", "old"))
	liftable := steps(stray, allowLifting(1))
	kept := wantBlocked("pve-9")
	rule(t, "they are lifted if they are at most half of all", annOwes, stray, cron("1 ann pve-1 suspended"), wantBlocked("pve-1"))
	rule(t, "more of them suggest a wrong query", stray, cron(), kept, wantWarning("allow_lifting to 1"))
	rule(t, "allow_lifting permits more", liftable, cron(), wantNoBlock)
	rule(t, "only a complete report lifts them", liftable, event(), kept)
	rule(t, "a block on an account stays",
		func(f *testFleet) {
			f.applyAs(f.actor, fsm.AddBlock{Target: fsm.Target{Account: "ann"}, Reason: fsm.ReasonUnpaid})
		},
		allowLifting(1), cron(), want("blocks", 1, func(f *testFleet) int { return len(f.blocks()) }))

	rule(t, "a debtor whose VM is unknown to billing keeps all", liftable, cron("1 ann - suspended no such product"), kept)
	rule(t, "whichever line follows", liftable, cron("1 ann - suspended no such product", "2 bob - active"), kept)
	rule(t, "so does a refused line", liftable, cron("1 ann pve-1 unknown"), kept)
	rule(t, "but not a paying customer's error", liftable, cron("1 ann - active no such product"), wantNoBlock)
	rule(t, "nor an outdated line",
		liftable, event("1 ann - active"), billingClock(-time.Minute), cron("1 ann - active"), wantOutdated("1", true), wantNoBlock)
	rule(t, "nor an error of a bound debtor", annPays, liftable, cron("1 ann - suspended no such product"), wantBlocked("pve-1"))
	rule(t, "nor a debtor whose VM is not found", liftable, cron("1 ann pve-1 suspended"), wantNoBlock)
	rule(t, "nor a debtor with an empty field",
		create("pve-9"), oldBlock("pve-9", ""), allowLifting(1), cron("1 ann - suspended"), wantNoBlock)
	rule(t, "nor a debtor whose VM is deleted",
		annPays, remove("pve-1"), wait(time.Hour), liftable, cron("1 ann pve-1 suspended no such product"), wantNoBlock)

	rule(t, "a VM that a debtor may mean stays blocked", liftable, create("pve-8 old"), cron("1 ann old suspended"), kept)
	rule(t, "so does a renamed VM while its old line is listed", liftable, observe("pve-9", "new"), cron("1 ann old suspended"), kept)
	rule(t, "a debtor does not keep the block of the next customer with its id",
		annPays, recreate("pve-1"), setOwner("pve-1", "bob"), oldBlock("pve-1", ""), cron("1 ann pve-1 suspended"), wantNoBlock)

	sold := steps(annPays, event("2 ann pve-1 active"), setOwner("pve-1", "bob"), oldBlock("pve-1", ""))
	rule(t, "a sold VM's block is lifted when one of the seller's two services is reported",
		sold, event("1 ann pve-1 active"), wantNoBlock)
	rule(t, "or when one of them has ended", sold, event("1 ann pve-1 ended"), oldBlock("pve-1", ""), cron(), wantNoBlock)
}

func TestAPaymentOfAnUnboundService(t *testing.T) {
	replaced := steps(ownersOff, create("pve-1 web"), cron("1 ann web active"), remove("pve-1"), create("pve-2 web"))
	provisional := steps(replaced, event("1 ann web suspended"), wantBlocked("pve-2"))
	// Staff have declined the new VM, whose block is therefore not the service's.
	foreign := steps(replaced, succession("pve-1", shared.Declined, "pve-2"), oldBlock("pve-2", "pve-2"))
	rule(t, "it lifts the block on a likely reinstallation", provisional, event("1 ann web active"), wantNoBlock)
	rule(t, "a service that was never suspended lifts nothing", foreign, event("1 ann web active"), wantBlocked("pve-2"))
	rule(t, "nor does a debtor's cancellation", foreign, event("1 ann web suspended"), event("1 ann web ended"), wantBlocked("pve-2"))
	rule(t, "nor a payment that names another account's VM",
		foreign, setOwner("pve-2", "bob"), event("1 ann web suspended"), event("1 ann web active"), wantBlocked("pve-2"))
}
