package services

import (
	"testing"
	"time"

	"github.com/palisade/palisade/internal/state/objects/shared"
)

func TestANewerVMWithTheSameID(t *testing.T) {
	active, suspended := cron("1 ann pve-1 active"), cron("1 ann pve-1 suspended")
	reused := steps(ownersOff, annPays, recreate("pve-1"))
	tenMinutes := wait(10 * time.Minute)
	rule(t, "it is a reinstallation once it has stayed unclaimed for 10 minutes",
		reused, active, wantMatch("1", "uncertain"), tenMinutes, active, wantMatch("1", "bound pve-1"), wantPreviousVM("1", "pve-1"))
	rule(t, "only a complete report shows that it is unclaimed",
		reused, tenMinutes, event("1 ann pve-1 active"), wantMatch("1", "uncertain"))
	rule(t, "not if it has come more than an hour after the deletion",
		annPays, remove("pve-1"), wait(2*time.Hour), create("pve-1"), tenMinutes, active, wantMatch("1", "uncertain"))
	rule(t, "not if the service has ended", reused, tenMinutes, cron("1 ann pve-1 ended"), wantMatch("1", "uncertain"))
	rule(t, "not if the service is suspended all along", annOwes, recreate("pve-1"), tenMinutes, suspended, wantMatch("1", "uncertain"))
	rule(t, "a debtor who pays gets it", annOwes, recreate("pve-1"), tenMinutes, active, wantMatch("1", "bound pve-1"), wantNoBlock)
	rule(t, "not if it was found to be another customer's",
		reused, otherCustomer("pve-1"), tenMinutes, active, wantMatch("1", "uncertain"))
	rule(t, "also if the service's own VM got its id only minutes ago",
		create("pve-1"), otherCustomer("pve-1"), reused, tenMinutes, active, wantMatch("1", "bound pve-1"))
	rule(t, "also if the earlier VM was forgotten",
		annPays, remove("pve-1"), forget("pve-1"), create("pve-1"), active, tenMinutes, active, wantMatch("1", "bound pve-1"))

	both := cron("1 ann pve-1 active", "2 bob pve-1 active")
	reassigned := steps(reused, tenMinutes, both, wantMatch("1", "reassigned"), wantMatch("2", "bound pve-1"))
	rule(t, "another service's claim wins", reassigned, both, wantMatch("1", "reassigned"), wantProblem("1", ""))
	rule(t, "when that service ends, staff are asked",
		reassigned, tenMinutes, cron("1 ann pve-1 active", "2 bob pve-1 ended"), wantMatch("1", "reassigned"),
		wantProblem("1", "may be newer"))
	rule(t, "nobody is asked about a deleted VM",
		reassigned, remove("pve-1"), cron("1 ann pve-1 active", "2 bob pve-1 ended"), wantMatch("1", "reassigned"), wantProblem("1", ""))
	rule(t, "another account's claim wins too",
		reused, setOwner("pve-1", "bob"), tenMinutes, active, wantMatch("1", "reassigned"), active, wantProblem("1", ""))
}

func TestASuspensionDuringAReinstallation(t *testing.T) {
	suspended := event("1 ann pve-1 suspended")
	paying := steps(ownersOff, annPays)
	provisional := steps(paying, recreate("pve-1"), suspended)
	rule(t, "it blocks the new VM at once, and is stored after that block",
		provisional, wantMatch("1", "uncertain pve-1"), wantBlocked("pve-1"), wantWrites(0, 1),
		cron("1 ann pve-1 suspended"), wantMatch("1", "uncertain pve-1"), wantWrites(0, 0))
	rule(t, "the block then shows whose VM it is",
		provisional, wait(10*time.Minute), cron("1 ann pve-1 suspended"), wantMatch("1", "bound pve-1"))
	rule(t, "another client's later order lifts the block",
		provisional, cron("1 ann pve-1 suspended", "2 bob pve-1 active"), wantNoBlock)
	rule(t, "a provisional block is no claim against a second service",
		paying, event("2 ann pve-1 active"), recreate("pve-1"), event("1 ann pve-1 suspended", "2 ann pve-1 suspended"),
		wantMatch("2", "uncertain pve-1"))

	awaited := steps(paying, remove("pve-1"), event("2 bob pve-1 active"))
	rule(t, "it does not block a VM for which another order waits", awaited, create("pve-1"), suspended, wantNoBlock)
	rule(t, "a canceled order does not wait", awaited, event("2 bob pve-1 ended"), create("pve-1"), suspended, wantBlocked("pve-1"))
	rule(t, "nor does it keep an active service from its VM",
		awaited, create("pve-1"), wait(10*time.Minute), cron("1 ann pve-1 active", "2 bob - ended"), wantMatch("1", "bound pve-1"))
	rule(t, "an order that has left the id for another does not wait",
		paying, event("2 bob pve-1 active"), unbind("2"), event("2 bob pve-2 active"), recreate("pve-1"), suspended, wantBlocked("pve-1"))

	// The service was suspended before the new VM came, so only a block that was made for that VM would bind them.
	staysUnbound := steps(suspended, wait(10*time.Minute), cron("1 ann pve-1 suspended"), wantMatch("1", "uncertain"))
	rule(t, "the earlier VM's block shows nothing, and stays", annOwes, recreate("pve-1"), staysUnbound, wantBlocked("pve-1"))
	rule(t, "nor does a forgotten VM's block", annOwes, remove("pve-1"), forget("pve-1"), create("pve-1"), staysUnbound)
	rule(t, "nor a block for another line", annOwes, recreate("pve-1"), oldBlock("pve-1", "web"), staysUnbound)
}

func TestANewerVMWithTheSameName(t *testing.T) {
	report := cron("1 ann web active")
	bound := steps(create("pve-1 web"), report)
	replaced := steps(bound, remove("pve-1"), create("pve-2 web"))
	follows, asks := wantMatch("1", "bound pve-2"), wantMatch("1", "uncertain")
	tenMinutes := wait(10 * time.Minute)
	rule(t, "it is a reinstallation at once if the client owns it", replaced, setOwner("pve-2", "ann"), report, follows)
	rule(t, "otherwise after 10 minutes", replaced, wait(time.Minute), report, asks, tenMinutes, report, follows)
	rule(t, "also if it has the id of another customer's VM",
		create("pve-2"), otherCustomer("pve-2"), replaced, tenMinutes, report, follows)
	rule(t, "an older VM that gets the name waits for 10 minutes too",
		create("pve-2"), wait(time.Hour), bound, remove("pve-1"), wait(time.Minute), observe("pve-2", "web"), report, asks)
	rule(t, "the hour counts from the deletion of the service's own VM, not of a later one with its id",
		bound, remove("pve-1"), wait(2*time.Hour), create("pve-1 db"), remove("pve-1"), create("pve-2 web"), tenMinutes, report, asks)
	rule(t, "not if staff have declined it", replaced, succession("pve-1", shared.Declined, "pve-2"), tenMinutes, report, asks)
	rule(t, "not if two VMs have the name", replaced, create("pve-3 web"), tenMinutes, report, wantProblem("1", "can mean 2 VMs"))
	rule(t, "without a newer VM, the service's VM is gone", bound, remove("pve-1"), tenMinutes, report, wantMatch("1", "gone"))
	rule(t, "a service that never had a VM is told about two of other accounts",
		create("pve-1 web", "pve-2 web"), setOwner("pve-1", "bob"), report, wait(2*time.Hour), report, wantProblem("1", "can mean 2 VMs"))

	rule(t, "by name, it follows at the first report after the deletion", ownersOff, byName, bound, wait(24*time.Hour),
		remove("pve-1"), create("pve-2 web"), report, follows)
	rule(t, "by name, it follows within an hour",
		ownersOff, byName, bound, remove("pve-1"), report, create("pve-2 web"), report, follows)
	rule(t, "a name that sets owners counts like an id",
		byName, bound, remove("pve-1"), report, create("pve-2 web"), report, wantMatch("1", "uncertain pve-1"))
	rule(t, "by name, it does not follow later",
		ownersOff, byName, bound, remove("pve-1"), report, wait(2*time.Hour), create("pve-2 web"), report, asks)
}
