package services

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// Staff have given ann's VM to bob. Billing reports cy's order before it has reported that ann's service is bob's now.
func TestAnOrderGainsItsClaimWithTheOwnersService(t *testing.T) {
	ordered := steps(create("pve-1"), cron("1 ann pve-1 active"), setOwner("pve-1", "bob"), event("2 cy pve-1 active"), wantClaim("2", ""))
	wantQuestions := func(n int) step {
		return want("VMs whose node is asked", n, func(f *testFleet) int { return len(f.plan.Contested) })
	}

	rule(t, "a suspension does not block the buyer", ordered,
		event("1 bob pve-1 suspended"), wantNoBlock, wantClaim("2", syncstate.Takeover), wantOwner("pve-1", "bob"))
	rule(t, "a cancellation in debt does not keep the buyer blocked", keepDebtors,
		create("pve-1"), cron("1 ann pve-1 suspended"), setOwner("pve-1", "bob"), event("2 cy pve-1 active"), wantBlocked("pve-1"),
		event("1 bob pve-1 ended"), wantNoBlock)
	rule(t, "no claim if the service is not the owner's", ordered, event("1 ann pve-1 suspended"), wantClaim("2", ""))
	rule(t, "a payment waits for no node", ordered, event("1 bob pve-1 active"), wantQuestions(0))
	rule(t, "a claim is not examined again", ordered,
		event("1 bob pve-1 suspended"), wantQuestions(1), event("1 bob pve-1 ended"), wantQuestions(0))
	rule(t, "another VM's report waits for no node", ordered, platformNamesOwner("pve-1"),
		event("1 bob pve-1 suspended"), wantBlocked("pve-1"), create("pve-2"), event("3 dee pve-2 suspended"), wantQuestions(0))
	rule(t, "the owner's own order needs no claim", ordered,
		apply(fsm.DeclareVM{ID: "pve-1", Owner: "cy", OwnerOnly: true, SameCustomer: true}), event("1 cy pve-1 ended"), wantClaim("2", ""))
}

func TestAnEndedServiceStaysWhileItsVMMayHaveASuccessor(t *testing.T) {
	ended := steps(create("pve-1"), cron("1 ann pve-1 active"), remove("pve-1"), event("1 ann pve-1 ended"), create("pve-2"))
	muchLater := steps(wait(keepEnded+time.Hour), cron("2 ann pve-2 active"))
	idReused := steps(create("pve-1"), otherCustomer("pve-1"))
	askedAboutEarlierLife := func(f *testFleet) {
		for vm := range retention.EarlierLives(f.View(), "pve-1") {
			succession(vm.ID, shared.Asked, "pve-2")(f)
		}
	}

	rule(t, "undecided", ended, succession("pve-1", shared.Asked, "pve-2"), muchLater, wantStored("1", true))
	rule(t, "decided", ended, succession("pve-1", shared.Declined, "pve-2"), muchLater, wantStored("1", false))
	rule(t, "removed from the registry", ended, forget("pve-1"), muchLater, wantStored("1", false))
	rule(t, "undecided, and another customer has the id", ended, idReused, askedAboutEarlierLife, muchLater, wantStored("1", true))
	rule(t, "undecided about that customer's VM", ended, idReused, remove("pve-1"), succession("pve-1", shared.Asked, "pve-2"),
		muchLater, wantStored("1", false))
}
