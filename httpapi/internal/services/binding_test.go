package services

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

var (
	annPays = steps(create("pve-1 web"), cron("1 ann pve-1 active"))
	annOwes = steps(annPays, cron("1 ann pve-1 suspended"), wantBlocked("pve-1"))
)

func TestBinding(t *testing.T) {
	rule(t, "a service is bound to the VM that it names",
		annPays, wantMatch("1", "bound pve-1"), wantProblem("1", ""), wantStaleName("1", false))
	rule(t, "a changed field binds it again",
		annPays, create("pve-2"), cron("1 ann pve-2 active"), wantMatch("1", "bound pve-2"), wantPreviousVM("1", "pve-1"),
		cron("1 ann pve-2 active"), wantPreviousVM("1", "pve-1"))
	rule(t, "the binding survives an emptied field",
		annPays, cron("1 ann - suspended"), wantMatch("1", "bound pve-1"), wantStaleName("1", false), wantBlocked("pve-1"))
	rule(t, "the binding survives a renamed VM",
		create("pve-1 web"), cron("1 ann web active"), observe("pve-1", "shop"),
		cron("1 ann web suspended"), wantBlocked("pve-1"), wantStaleName("1", true), wantProblem("1", ""))
	rule(t, "a typo frees no debtor",
		annOwes, cron("1 ann pve-11 suspended"), wantMatch("1", "none pve-1"), wantStaleName("1", true), wantBlocked("pve-1"))
	rule(t, "a name of two VMs binds neither",
		create("pve-1 web", "pve-2 web"), cron("1 ann web suspended"), wantProblem("1", "can mean 2 VMs"), wantNoBlock)
	rule(t, "the client's own VM wins over another customer's of the same name",
		create("pve-1 web", "pve-2 web"), setOwner("pve-1", "bob"), setOwner("pve-2", "ann"), cron("1 ann web suspended"),
		wantBlocked("pve-2"))
	rule(t, "another account's VM is refused",
		create("pve-1"), setOwner("pve-1", "bob"), cron("1 ann pve-1 suspended"), wantProblem("1", "belongs to account"), wantNoBlock,
		cron("1 ann pve-1 suspended"), wantMatch("1", "none"), wantProblem("1", "belongs to account"))
	rule(t, "a service without a client can have any account's VM",
		create("pve-1"), setOwner("pve-1", "bob"), cron("1 - pve-1 suspended"), wantBlocked("pve-1"))
	rule(t, "an unmanaged service gives up its VM",
		annOwes, cron("1 ann pve-1 unmanaged"), wantMatch("1", "none"), wantNoBlock)
	rule(t, "staff's rebind keeps the record of the previous VM",
		annPays, create("pve-2"), unbind("1"), cron("1 ann pve-2 active"), wantPreviousVM("1", "pve-1"))
	rule(t, "so does a rebind to the next VM with the same id",
		ownersOff, annPays, recreate("pve-1"), unbind("1"), cron("1 ann pve-1 active"), wantPreviousVM("1", "pve-1"))
	rule(t, "a service that a report leaves out stays as it is",
		annPays, remove("pve-1"), wait(time.Hour), event(), wantWrites(0, 0))
}

func TestSharedVMs(t *testing.T) {
	rule(t, "two live services with one VM are reported",
		create("pve-1"), cron("1 ann pve-1 active", "2 ann pve-1 active"), wantMatch("1", "shared pve-1"), wantMatch("2", "shared pve-1"))
	rule(t, "an ended service shares nothing",
		annPays, cron("1 ann pve-1 ended", "2 ann pve-1 active"), wantMatch("1", "bound pve-1"), wantMatch("2", "bound pve-1"))
	rule(t, "a new order does not change the stored match of another",
		annPays, event("2 ann pve-1 active"), wantMatch("2", "shared pve-1"), wantWrites(1, 0))
	rule(t, "the seller's service does not share the buyer's VM",
		annPays, setOwner("pve-1", "bob"), cron("1 ann pve-1 active", "2 bob pve-1 active"), wantMatch("2", "bound pve-1"))
}

func TestOrdersThatComeBeforeTheirVM(t *testing.T) {
	order := cron("1 ann pve-1 active")
	ambiguous := steps(create("pve-1 web", "pve-2 web"), cron("1 ann web active"))
	rule(t, "an order without a VM says so",
		order, wait(2*time.Hour), order, wantMatch("1", "none"), wantProblem("1", "no VM is called pve-1"))
	rule(t, "a VM that appears within an hour is the order's, however late the next report comes",
		order, create("pve-1"), wait(24*time.Hour), order, wantMatch("1", "bound pve-1"))
	rule(t, "a later VM must stay unclaimed for 10 minutes",
		order, wait(2*time.Hour), create("pve-1"), order, wantMatch("1", "uncertain"),
		wait(10*time.Minute), order, wantMatch("1", "bound pve-1"))
	rule(t, "a recent order gets an older VM as soon as the name is unique",
		ambiguous, observe("pve-2", "db"), cron("1 ann web active"), wantMatch("1", "bound pve-1"))
	rule(t, "an order from hours ago does not get it at once",
		ambiguous, wait(2*time.Hour), observe("pve-2", "db"), cron("1 ann web active"), wantMatch("1", "uncertain"))
	rule(t, "an active order is not bound to a gone VM, whose id its own VM may get",
		create("pve-1"), remove("pve-1"), order, wantMatch("1", "none"), wantProblem("1", "is gone"))
}

func TestServicesOfGoneVMs(t *testing.T) {
	debt := cron("1 ann vm-a suspended")
	boundWhileGone := steps(create("vm-a", "vm-b"), remove("vm-a"), debt)
	rule(t, "a debtor is bound to a gone VM, but has never had it",
		boundWhileGone, wantMatch("1", "gone vm-a"), wantNeverHad("1", "vm-a"), debt, wantNeverHad("1", "vm-a"))
	rule(t, "it has the VM once that returns",
		boundWhileGone, observe("vm-a", ""), debt, wantNeverHad("1", ""), wantBlocked("vm-a"))
	rule(t, "it has still never had the VM when it gets another one",
		boundWhileGone, cron("1 ann vm-b suspended"), wantNeverHad("1", "vm-a"))
	rule(t, "a service has had the VM that it loses",
		create("vm-a"), debt, remove("vm-a"), debt, wantNeverHad("1", ""))
	rule(t, "it has never had a gone VM to which its field changes",
		create("vm-a", "vm-b"), cron("1 ann vm-b active"), remove("vm-a"), debt, wantNeverHad("1", "vm-a"))
	rule(t, "it has never had a later, gone VM with its own VM's id",
		ownersOff, annPays, recreate("pve-1"), remove("pve-1"), cron("1 ann web suspended"), wantNeverHad("1", "pve-1"))

	replaced := steps(create("vm-a"), cron("1 ann vm-a active"), remove("vm-a"), create("vm-b"),
		succession("vm-a", shared.Followed, "vm-b"))
	rule(t, "the binding survives a confirmed reinstallation",
		replaced, debt, wantBlocked("vm-b"), wantProblem("1", ""))
	rule(t, "it stays with a replaced VM that has returned",
		replaced, observe("vm-a", ""), debt, wantBlocked("vm-a"))
	rule(t, "a forgotten successor leaves the service without a VM",
		replaced, remove("vm-b"), forget("vm-b"), debt, wantMatch("1", "gone"))
}

func TestANameThatHasMoved(t *testing.T) {
	report := cron("1 ann web active")
	renamed := steps(create("pve-1 web"), report, observe("pve-1", "old"), create("pve-2 web"))
	rule(t, "staff are asked if it now means another VM",
		renamed, report, wantMatch("1", "bound pve-1"), wantProblem("1", "now means VM pve-2"))
	rule(t, "not if it means several", renamed, create("pve-3 web"), report, wantProblem("1", ""))
	rule(t, "not if that VM is gone", renamed, remove("pve-2"), report, wantProblem("1", ""))
	rule(t, "not if that VM is another customer's", renamed, setOwner("pve-2", "bob"), report, wantProblem("1", ""))
}

func TestDebtorsOnAReusedID(t *testing.T) {
	reused := steps(create("pve-1"), abuseBlock("pve-1"), recreate("pve-1"))
	debt := cron("1 ann pve-1 suspended")
	rule(t, "a debtor in the first report may be older than the VM", reused, debt, wantMatch("1", "uncertain"), wantNoBlock)
	rule(t, "also if the question about the id is answered", reused, otherCustomer("pve-1"), debt, wantNoBlock)
	rule(t, "not if the client owns the VM", reused, otherCustomer("pve-1"), setOwner("pve-1", "ann"), debt, wantBlocked("pve-1"))
	rule(t, "not if the id was never reused", create("pve-1"), debt, wantBlocked("pve-1"))
	rule(t, "an active service in the first report is bound", reused, cron("1 ann pve-1 active"), wantMatch("1", "bound pve-1"))
	rule(t, "a debtor that is new in a later report is blocked", reused, cron(), debt, wantBlocked("pve-1"))
	rule(t, "a single suspension is blocked", reused, event("1 ann pve-1 suspended"), wantBlocked("pve-1"))
	rule(t, "a known service whose field changes is blocked", reused, event("1 ann - active"), debt, wantBlocked("pve-1"))
}

func TestANewOrderOfTheSameClient(t *testing.T) {
	order := event("2 ann pve-1 active")
	canceled := steps(annPays, cron("1 ann pve-1 ended"))
	renewed := steps(canceled, recreate("pve-1"), order)
	rule(t, "its new machine starts with an unused quota", renewed, wantNewQuota("2", true))
	rule(t, "only once", renewed, wait(time.Hour), order, wantNewQuota("2", false))
	rule(t, "not again after a reinstallation during a suspension",
		renewed, wait(time.Hour), event("2 ann pve-1 suspended"), recreate("pve-1"), sameCustomer("pve-1"),
		order, wantNewQuota("2", false))
	rule(t, "not again after a rebind", renewed, wait(time.Hour), unbind("2"), order, wantNewQuota("2", false))
	rule(t, "not if the machine is the same", canceled, order, wantNewQuota("2", false))
	rule(t, "not while the earlier order is active", annPays, recreate("pve-1"), order, wantNewQuota("2", false))
	rule(t, "not if the earlier order was another client's",
		canceled, recreate("pve-1"), sameCustomer("pve-1"), setOwner("pve-1", "bob"), event("2 bob pve-1 active"),
		wantNewQuota("2", false))
	rule(t, "not if the earlier order was for an earlier life of the id",
		canceled, recreate("pve-1"), otherCustomer("pve-1"), order, wantNewQuota("2", false))
	rule(t, "not if the earlier order never had a VM",
		upgradedWith("pve-1"), abuseBlock("pve-1"), remove("pve-1"), event("1 ann pve-1 ended"), create("pve-1"),
		order, wantNewQuota("2", false))

	rule(t, "an active service knows each installation of its VM",
		annPays, recreate("pve-1"), sameCustomer("pve-1"), cron("1 ann pve-1 active"), wantInstalled("1", true))
	rule(t, "a suspended one knows only the installation that it was bound to",
		create("pve-1"), cron("1 ann pve-1 suspended"), wantInstalled("1", true),
		recreate("pve-1"), sameCustomer("pve-1"), cron("1 ann pve-1 suspended"), wantInstalled("1", false))
}

func TestPrivateAddresses(t *testing.T) {
	vm, debt := create("pve-1 web 10.0.0.1"), cron("1 ann 10.0.0.1 suspended")
	rule(t, "a private address alone binds nothing", vm, debt, wantProblem("1", "private address"), wantNoBlock)
	rule(t, "also without a client", vm, cron("1 - 10.0.0.1 suspended"), wantProblem("1", "needs a client"), wantNoBlock)
	rule(t, "it binds the client's own VM", vm, setOwner("pve-1", "ann"), debt, wantBlocked("pve-1"))
	rule(t, "it takes over an older module's block for that address",
		vm, oldBlock("pve-1", "10.0.0.1"), debt, wantMatch("1", "bound pve-1"))
	rule(t, "and a block whose line is unknown", vm, oldBlock("pve-1", ""), debt, wantMatch("1", "bound pve-1"))
	rule(t, "but not a block for another line", vm, oldBlock("pve-1", "web"), debt, wantMatch("1", "uncertain"))
	rule(t, "nor a block by staff", vm, abuseBlock("pve-1"), debt, wantMatch("1", "uncertain"))
	rule(t, "it shows no reinstallation",
		vm, cron("1 ann 10.0.0.1 active"), wait(2*time.Hour), cron("1 ann 10.0.0.1 active"), wantProblem("1", "private address"))
}

func TestAnAssumedPrefix(t *testing.T) {
	assumed := func(f *testFleet) { f.settings.AssumedPrefix = "pve-" }
	node := func(id, prefix string) step {
		return func(f *testFleet) {
			if _, formed := f.View().Fleet(); !formed {
				f.Form()
			}
			f.Admit(id)
			f.Apply(fsm.PutNode{Node: fsm.Node{ID: id, Format: fsm.Format, IDScopes: []fsm.IDScope{{Driver: "proxmox", Prefix: prefix}}}})
		}
	}
	twoClusters := steps(assumed, node("n2", "pve-"), node("n3", "b-"))
	rule(t, "it binds in a fleet with one cluster", assumed, node("n2", "pve-"), node("n3", "pve-"), annOwes)
	rule(t, "it binds nothing if there are two",
		twoClusters, create("pve-1"), cron("1 ann pve-1 suspended"), wantProblem("1", "set vm_prefix"), wantNoBlock)
	rule(t, "a retired cluster does not count", twoClusters, apply(fsm.RetireNode{ID: "n3", Force: true}), annOwes)
	rule(t, "earlier bindings stay", annPays, twoClusters, cron("1 ann pve-1 suspended"), wantBlocked("pve-1"))
}
