package services

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/internal/state/syncstate"
)

// want is a step that compares a value with the expected one.
func want[T comparable](what string, expected T, get func(*testFleet) T) step {
	return func(f *testFleet) {
		if got := get(f); got != expected {
			f.t.Fatalf("%s: %#v, want %#v\nthe last results: %+v", what, got, expected, f.plan.Results)
		}
	}
}

// wantText expects a text with a part, or no text if part is empty.
func wantText(what, part string, get func(*testFleet) string) step {
	return func(f *testFleet) {
		if got := get(f); !strings.Contains(got, part) || part == "" && got != "" {
			f.t.Fatalf("%s: %q, want %q", what, got, part)
		}
	}
}

// wantBlocked lists the VM of each open block of the billing system. It ignores VMs whose id has gone to another customer.
func wantBlocked(ids ...string) step {
	return want("blocked VMs", strings.Join(ids, " "), func(f *testFleet) string {
		var blocked []string
		for _, b := range f.blocks() {
			if b.Target.VM != "" && !strings.Contains(b.Target.VM, ":") {
				blocked = append(blocked, b.Target.VM)
			}
		}
		slices.Sort(blocked)
		return strings.Join(blocked, " ")
	})
}

var wantNoBlock = wantBlocked()

func wantOwner(id, owner string) step {
	return want("owner of "+id, owner, func(f *testFleet) string {
		vm, _ := f.View().VM(id)
		return vm.ConfirmedOwner()
	})
}

func wantRefusal(part string) step {
	return wantText("refused owners", part, func(f *testFleet) string { return strings.Join(f.refusals, "; ") })
}

func wantWarning(part string) step {
	return wantText("warnings", part, func(f *testFleet) string { return strings.Join(f.plan.Warnings, "; ") })
}

func wantMissing(ids ...string) step {
	return want("missing services", strings.Join(ids, " "), func(f *testFleet) string { return strings.Join(f.plan.Missing, " ") })
}

// wantWrites counts the changes of stored services before and after the blocks.
func wantWrites(before, after int) step {
	return want("writes", [2]int{before, after}, func(f *testFleet) [2]int { return [2]int{len(f.plan.Store), len(f.plan.Deferred)} })
}

// The result of a service in the last report.

func (f *testFleet) result(id string) ServiceResult {
	i := slices.IndexFunc(f.plan.Results, func(r ServiceResult) bool { return r.ID == id })
	if i < 0 {
		f.t.Fatalf("service %s has no result", id)
	}
	return f.plan.Results[i]
}

// wantMatch expects "MATCH [VM]".
func wantMatch(id, match string) step {
	return want("match of service "+id, match, func(f *testFleet) string {
		r := f.result(id)
		return strings.TrimSpace(fmt.Sprint(r.Match, " ", r.VM))
	})
}

func wantProblem(id, part string) step {
	return wantText("problem of service "+id, part, func(f *testFleet) string { return f.result(id).Problem })
}

func wantUrgent(id string, urgent bool) step {
	return want("service "+id+" is urgent", urgent, func(f *testFleet) bool { return f.result(id).Urgent })
}

func wantOutdated(id string, outdated bool) step {
	return want("service "+id+" is outdated", outdated, func(f *testFleet) bool { return f.result(id).Outdated })
}

func wantStaleName(id string, stale bool) step {
	return want("service "+id+" has a stale name", stale, func(f *testFleet) bool { return f.result(id).StaleName })
}

// The stored service, which other features read.

func wantStored(id string, stored bool) step {
	return want("service "+id+" is stored", stored, func(f *testFleet) bool {
		_, known := f.state().Service(id)
		return known
	})
}

func wantClient(id, client string) step {
	return want("client of service "+id, client, func(f *testFleet) string { return f.stored(id).Client })
}

func wantClaim(id string, claim syncstate.Claim) step {
	return want("claim of service "+id, claim, func(f *testFleet) syncstate.Claim { return f.stored(id).Claim })
}

func wantPreviousVM(id, vm string) step {
	return want("previous VM of service "+id, vm, func(f *testFleet) string { return f.stored(id).PreviousVM })
}

func wantNeverHad(id, vm string) step {
	return want("VM that service "+id+" never had", vm, func(f *testFleet) string { return f.stored(id).NeverHad })
}

// wantNewQuota expects that the service's quota has started over within the last minute, or that it has not.
func wantNewQuota(id string, restarted bool) step {
	return want("service "+id+" has a new quota", restarted, func(f *testFleet) bool {
		return time.Since(f.stored(id).QuotaFrom) < time.Minute
	})
}

// wantInstalled says whether the service knows the present installation of its VM as its own.
func wantInstalled(id string, known bool) step {
	return want("service "+id+" knows the installation", known, func(f *testFleet) bool {
		vm, _ := f.View().VM(f.stored(id).VM)
		return f.stored(id).Installed.Equal(vm.AppearedAt)
	})
}
