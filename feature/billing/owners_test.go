package billing

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// cronWithOwners sends a complete report with set_owners. The active services have the VMs a, b, c and so on, and the given clients.
func (b *bed) cronWithOwners(clients ...string) {
	b.t.Helper()
	var body strings.Builder
	for i, client := range clients {
		fmt.Fprintf(&body, `{"id":"%d","client":%q,"vm":"%c","state":"active"}`+"\n", i+1, client, 'a'+i)
	}
	b.later(time.Second)
	query := "?by=id&complete=true&set_owners=true&queried_at=" + b.now.UTC().Format(time.RFC3339Nano)
	b.want(http.StatusOK, "", http.MethodPost, servicesPath+query, "shop-token", body.String())
}

func (b *bed) wantOwners(want, problem string) {
	b.t.Helper()
	var owners []string
	for vm := range b.f.View().VMs("") {
		owners = append(owners, cmp.Or(vm.ConfirmedOwner(), "-"))
	}
	got := refusedSyncs(b.f.View())
	if strings.Join(owners, " ") != want || !strings.Contains(got, problem) || problem == "" && got != "" {
		b.t.Fatalf("the owners are %q with the problem %q, want %q with %q", owners, got, want, problem)
	}
}

func TestATransferWaitsForWhatATokenMayNotDo(t *testing.T) {
	for _, blocked := range []string{"ann", "bob"} {
		b := newShop(t)
		b.cronWithOwners("ann")
		b.f.Apply(fsm.AddBlock{Target: fsm.Target{Account: blocked}, Reason: fsm.ReasonAbuse})
		b.cronWithOwners("bob", "cy")
		b.wantOwners("ann cy -", "blocked for another reason")
		b.f.Apply(fsm.LiftBlock{ID: "b1"})
		b.cronWithOwners("bob", "cy")
		b.wantOwners("bob cy -", "")
	}
}

func TestOneReportCannotGatherVMsInABlockedAccount(t *testing.T) {
	b := newShop(t)
	b.cronWithOwners("ann", "bob", "cy")
	b.f.Apply(shared.BillingRates.Put(api.BillingLimit, shared.BillingRate{AccountsPerHour: 1}, nil))
	b.f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "ann"}, Reason: fsm.ReasonUnpaid})
	b.later(2 * time.Hour)
	b.cronWithOwners("ann", "ann", "ann")
	b.wantOwners("ann ann cy", "palisade account limit") //nolint:dupword // one owner for each VM
}

func TestAChangedAccountPrefixSellsNoVM(t *testing.T) {
	b := newShop(t)
	for _, id := range []string{"d", "e", "f"} {
		b.create(id)
	}
	b.cronWithOwners(slices.Repeat([]string{"7"}, 6)...)
	b.cronWithOwners(slices.Repeat([]string{"acct-7"}, 6)...)
	b.wantOwners("7 7 7 7 7 7", "check account_prefix")
}

func TestAnInvalidClientAffectsOnlyItsService(t *testing.T) {
	b := newShop(t)
	b.cronWithOwners("a\nb", "bob")
	b.wantOwners("- bob -", "service 1")
}

// Staff have given the VM an owner that billing does not know. Its reinstallation must not look like the order of another customer.
func TestAnOldServiceDoesNotReplaceTheOwnerAfterAReinstall(t *testing.T) {
	b := newShop(t)
	b.f.Apply(fsm.DeclareVM{ID: "a", Owner: "ann"})
	b.cronWithOwners("42")
	b.wantOwners("ann - -", "")
	b.later(2 * time.Hour)
	b.create("a")
	for range 3 {
		b.cronWithOwners("42")
		b.later(time.Hour)
	}
	b.wantOwners("- - -", "")
}

func TestANewSuspendedServiceBindsOnlyItsClientsVM(t *testing.T) {
	for _, c := range []struct {
		owner            string
		reused           bool
		blocked, problem string
	}{{"client-1", false, "a", ""}, {"", false, "a", ""}, {"bob", false, "", `belongs to account "bob"`}, {"", true, "", "may be newer"},
		{"client-1", true, "a", ""}} {
		b := newShop(t)
		if c.reused {
			b.f.Apply(fsm.ReplaceVM{ID: "a"})
			b.f.RunVM("a", "a", "n1")
		}
		b.f.Apply(fsm.DeclareVM{ID: "a", Owner: c.owner})
		b.cron("1/a/suspended")
		b.expect(c.blocked, c.problem)
	}
}

func TestATransferWaitsForANodeThatDoesNotAnswer(t *testing.T) {
	b := newShop(t)
	b.f.Set(func() { b.f.Peers["n1"].Answers = nil })
	b.cronWithOwners("ann")
	b.cronWithOwners("bob")
	b.wantOwners("ann - -", "its node has not said")
}

func TestNeitherTheFirstReportNorARebindIsANewOrder(t *testing.T) {
	b := newShop(t)
	b.f.Apply(fsm.DeclareVM{ID: "a", Owner: "ann"})
	b.f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "a"}, Reason: fsm.ReasonAbuse})
	b.create("a")
	b.cronWithOwners("42")
	b.expect("a", "")
	b.want(http.StatusNoContent, "", http.MethodPost, servicesPath+"/1/rebind", apitest.Tokens()["staff"], "")
	b.cronWithOwners("42")
	b.expect("a", "")
}

func TestAVMPassesToTheNextServiceOnceItsOwnerHasLeft(t *testing.T) {
	for name, c := range map[string]struct {
		services        []string
		abusive         bool
		owners, problem string
	}{
		"ended":      {[]string{"1/a/ended"}, false, "client-2 - -", ""},
		"typo":       {[]string{"1/b/active"}, false, "client-2 client-1 -", ""},
		"paid":       {[]string{"1/a/active"}, false, "client-1 - -", ""},
		"lapsed":     {[]string{"1/a/suspended"}, false, "client-2 - -", `belongs to account "client-2"`},
		"unmanaged":  {[]string{"1/a/unmanaged"}, false, "client-1 - -", ""},
		"abuser":     {[]string{"1/a/ended"}, true, "client-1 - -", "blocked for another reason"},
		"two claims": {[]string{"1/a/ended", "3/a/active"}, false, "client-1 - -", "several services"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newShop(t)
			b.setOwners = true
			b.cron("1/a/active")
			if c.abusive {
				b.f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "client-1"}, Reason: fsm.ReasonAbuse})
			}
			for _, gap := range []time.Duration{0, time.Minute, 10 * time.Minute} {
				if vm, _ := b.f.View().VM("a"); vm.Sale != nil {
					t.Fatal("the VM is sold to a fresh order")
				}
				b.later(gap)
				b.cron(append(c.services, "2/a/active")...)
			}
			b.wantOwners(c.owners, c.problem)
		})
	}
}

func TestAForgottenOrderDoesNotPayForAnotherClientsVM(t *testing.T) {
	b := newShop(t)
	b.setOwners = true
	b.f.Apply(fsm.DeclareVM{ID: "a", Owner: "client-2"})
	for range 3 {
		b.cron("1/a/active", "2/a/suspended")
		b.expect("a", "")
		b.later(time.Hour)
	}
	b.wantOwners("client-2 - -", "")
}

func TestOnlyANewVMJoinsABlockedAccount(t *testing.T) {
	b := newShop(t)
	b.later(3 * 24 * time.Hour)
	b.f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "ann"}, Reason: fsm.ReasonAbuse})
	b.create("d")
	b.cronWithOwners("ann", "bob", "cy", "ann")
	b.wantOwners("- bob cy ann", "blocked for another reason")
}

func TestNoReportByStaffTakesAVMFromABlockedAccount(t *testing.T) {
	b := newShop(t)
	report := func(client, says string) {
		b.later(time.Second)
		query := "?by=id&complete=true&set_owners=true&queried_at=" + b.now.UTC().Format(time.RFC3339Nano)
		line := fmt.Sprintf(`{"id":"1","client":%q,"vm":"a","state":"active"}`, client)
		b.want(http.StatusOK, says, http.MethodPost, servicesPath+query, apitest.Tokens()["staff"], line)
	}
	report("ann", `"new_owner":"ann"`)
	b.f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "ann"}, Reason: fsm.ReasonAbuse})
	report("Ann", "account ann is blocked for another reason")
	b.f.Apply(fsm.LiftBlock{ID: "b1"})
	report("Ann", `"new_owner":"Ann"`)
}
