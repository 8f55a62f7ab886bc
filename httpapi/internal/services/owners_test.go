package services

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

// wantSameService says whether the last change of an owner came with the VM's service, as opposed to a new order.
func wantSameService(same bool) step {
	return want("the service has moved", same, func(f *testFleet) bool { return f.changes[len(f.changes)-1].SameService })
}

func TestFirstOwners(t *testing.T) {
	none := wantOwner("pve-1", "")
	rule(t, "the client gets a VM without an owner", annPays, wantOwner("pve-1", "ann"), wantSameService(false))
	rule(t, "not with set_owners off", ownersOff, annPays, none)
	rule(t, "not by a name, which customers can choose", create("pve-1 web"), cron("1 ann web active"), none)
	rule(t, "not from a line with an error", create("pve-1"), cron("1 ann pve-1 active two products"), none)
	rule(t, "not from a service that the report leaves out", ownersOff, annPays, ownersOn, cron(), none)
	rule(t, "not while the VM is only provisionally blocked",
		ownersOff, annPays, remove("pve-1"), forget("pve-1"), create("pve-1"), ownersOn, event("1 ann pve-1 suspended"),
		wantBlocked("pve-1"), none)
	rule(t, "a service that gets a client later gives it the VM",
		create("pve-1"), cron("1 - pve-1 active"), none, cron("1 ann pve-1 active"), wantOwner("pve-1", "ann"))
	rule(t, "a removed owner does not turn a moved service into a sale",
		annPays, setOwner("pve-1", ""), cron("1 bob pve-1 active"), wantOwner("pve-1", "bob"), wantSameService(true))
	rule(t, "nor a sale into a moved service",
		create("pve-1"), setOwner("pve-1", "ann"), setOwner("pve-1", ""), cron("2 bob pve-1 active"), wantSameService(false))
}

func TestOwnersOfSharedVMs(t *testing.T) {
	vm, none := create("pve-1"), wantOwner("pve-1", "")
	rule(t, "a sole active order wins over an older debt",
		vm, cron("1 ann pve-1 suspended", "2 bob pve-1 active"), wantOwner("pve-1", "bob"))
	rule(t, "ended services don't count",
		vm, cron("1 ann pve-1 suspended", "2 bob pve-1 active", "3 eve pve-1 ended"), wantOwner("pve-1", "bob"))
	rule(t, "not over a newer debt, because it may be a forgotten order", vm, cron("1 ann pve-1 active", "2 bob pve-1 suspended"), none)
	rule(t, "not if the ids don't show which is newer", vm, cron("a1 ann pve-1 suspended", "2 bob pve-1 active"), none)
	rule(t, "not with an error in its line", vm, cron("1 ann pve-1 suspended", "2 bob pve-1 active two products"), none)
	rule(t, "two active orders give no owner", vm, cron("1 ann pve-1 active", "2 bob pve-1 active"), none)
	rule(t, "nor do two debts", vm, cron("1 ann pve-1 suspended", "2 bob pve-1 suspended"), none)
}

func TestOwnersOfAReusedID(t *testing.T) {
	reusedAfter := func(owner string) step { return steps(create("pve-1"), setOwner("pve-1", owner), recreate("pve-1")) }
	reused, order := reusedAfter("ann"), cron("2 bob pve-1 active")
	bobs, open := wantOwner("pve-1", "bob"), steps(wantMatch("2", "bound pve-1"), wantOwner("pve-1", ""))
	rule(t, "the earlier VM's owner gets it by any report", reused, cron("1 ann pve-1 active"), wantOwner("pve-1", "ann"))
	rule(t, "a new order replaces that owner", reused, event("2 bob pve-1 active"), bobs)
	rule(t, "so does a service that is new in a later cron run", reused, cron(), order, bobs)
	rule(t, "so does a changed field", reused, create("pve-2"), cron("2 bob pve-2 active"), order, bobs)
	rule(t, "so does an order that has waited for the VM",
		create("pve-1"), setOwner("pve-1", "ann"), remove("pve-1"), order, create("pve-1"), order, bobs)
	rule(t, "so does a recent order whose field was empty", cron("2 bob - active"), reused, order, bobs)
	rule(t, "an old order whose field was empty does not", cron("2 bob - active"), wait(2*time.Hour), reused, order, open)
	rule(t, "nor does the first cron run", reused, order, open, order, open)
	rule(t, "nor does a rebind",
		create("pve-2"), cron("2 bob pve-2 active"), unbind("2"), cron("2 bob - active"), reused, order, open)
	rule(t, "an owner from the platform is not replaced", reusedAfter("openstack:a"), event("2 bob pve-1 active"), open)
	rule(t, "a first owner must wait for the answer about an earlier VM without one",
		create("pve-1"), abuseBlock("pve-1"), recreate("pve-1"), event("2 bob pve-1 active"), open)
}

func TestAServiceMovesToAnotherClient(t *testing.T) {
	moved := cron("1 bob pve-1 active")
	stays := steps(wantOwner("pve-1", "ann"), wantClient("1", "ann"))
	rule(t, "the next cron run transfers its VM",
		annPays, moved, wantOwner("pve-1", "bob"), wantClient("1", "bob"), wantSameService(true))
	rule(t, "a single report does not, and can still suspend it", annPays, event("1 bob pve-1 suspended"), stays, wantBlocked("pve-1"))
	rule(t, "not with set_owners off", annPays, ownersOff, moved, stays, wantRefusal("set_owners is off"))
	rule(t, "an emptied client field moves nothing", annPays, cron("1 - pve-1 active"), stays)
	rule(t, "not if the service has got another VM as well",
		annPays, create("pve-2"), cron("1 bob pve-2 active"), wantOwner("pve-1", "ann"), wantOwner("pve-2", "bob"))
	rule(t, "a service without a VM just changes its client", cron("1 ann pve-1 active"), moved, wantClient("1", "bob"))
	rule(t, "so does one whose VM staff have transferred", annPays, setOwner("pve-1", "bob"), moved, wantMatch("1", "bound pve-1"))
	rule(t, "so does one whose id has gone to a later VM of the former client",
		annPays, recreate("pve-1"), otherCustomer("pve-1"), setOwner("pve-1", "ann"), moved, wantClient("1", "bob"),
		wantOwner("pve-1", "ann"))
	rule(t, "it keeps its former client through a reinstallation", annPays, recreate("pve-1"), moved, wantClient("1", "ann"))
	rule(t, "a reinstalled VM then takes its block for abuse to the new client",
		annPays, abuseBlock("pve-1"), recreate("pve-1"), wait(10*time.Minute), moved, wantOwner("pve-1", "bob"),
		want("blocks on the VM", 1, func(f *testFleet) int { return len(slices.Collect(f.View().OpenOn(fsm.Target{VM: "pve-1"}))) }))
	rule(t, "it keeps its former client while a rebind has left it without a VM",
		annPays, unbind("1"), event("1 bob - active"), wantClient("1", "ann"))
	rule(t, "it keeps its former client if it was bound before its VM had a life of its own",
		ownersOff, create("pve-1"), setOwner("pve-1", "eve"), recreate("pve-1"), cron("1 ann pve-1 active"), setOwner("pve-1", "ann"),
		event("1 bob pve-1 active"), stays)

	var vms, before, after []string
	for i := range fewTransfers + 1 {
		vms = append(vms, fmt.Sprint("pve-", i))
		before = append(before, fmt.Sprintf("%d ann pve-%[1]d active", i))
		after = append(after, fmt.Sprintf("%d x-ann pve-%[1]d active", i))
	}
	rule(t, "not if most services have moved, unless allow_lifting permits it",
		create(vms...), cron(before...), cron(after...), stays, wantRefusal("check account_prefix"),
		allowLifting(len(vms)), cron(after...), wantOwner("pve-1", "x-ann"))
}

func TestAccountsOfAnotherBillingSystem(t *testing.T) {
	rule(t, "they get no VM",
		annPays, system("other"), create("pve-2"), cron("1 ann pve-2 active"), wantOwner("pve-2", ""),
		wantRefusal("token:shop has that account"))
	rule(t, "unless staff have given the account a VM of this system",
		annPays, system("other"), create("pve-2", "pve-3"), setOwner("pve-2", "ann"), cron("2 ann pve-2 active"),
		cron("2 ann pve-2 active", "3 ann pve-3 active"), wantOwner("pve-3", "ann"))
}
