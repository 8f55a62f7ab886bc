package billing

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// newShop returns a fleet with the VMs a, b and c, which have no owners.
func newShop(t testing.TB) *bed {
	t.Helper()
	b := &bed{t: t, f: apitest.NewUpgraded(t, fsm.Format), now: time.Now()}
	s, err := httpapi.New(api.Options{Backend: b.f, Routes: slices.Concat(syncRoutes(), serviceRoutes(), accountRoutes(), admitRoutes()),
		Now: func() time.Time { return b.now }})
	if err != nil {
		t.Fatal(err)
	}
	b.api = s.Handler()
	topic, answer := syncstate.AskPlatformOwners.By(func(context.Context, []string) *[]string { return &[]string{} })
	b.f.Set(func() { b.f.Peers["n1"].Answers = map[string]fsm.Answerer{topic: answer} })
	b.f.Apply(fsm.CreateToken{Name: "shop", Scope: fsm.ScopeBilling, Hash: sha256.Sum256([]byte("shop-token"))})
	for _, id := range []string{"a", "b", "c"} {
		b.create(id)
	}
	return b
}

func (b *bed) create(id string) {
	op := fsm.ObserveVM{ID: id, Kind: "kvm", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1}
	if old, known := b.f.View().VM(id); known {
		op.Reuse = &fsm.Reuse{Revision: old.Revision}
	}
	b.f.Apply(op)
}

func (b *bed) remove(id string) {
	b.f.Apply(fsm.ObserveVM{ID: id, Kind: "kvm", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
}

func (b *bed) later(d time.Duration) {
	b.now = b.now.Add(d)
	b.f.Later(d)
}

// report sends services that are written as "ID/VM/STATE". Each has the client "client-ID". Other texts are sent as they are.
func (b *bed) report(at time.Time, complete bool, services ...string) {
	b.t.Helper()
	var body strings.Builder
	for _, s := range services {
		if parts := strings.Split(s, "/"); len(parts) == 3 {
			line, _ := json.Marshal(map[string]string{"id": parts[0], "client": "client-" + parts[0], "vm": parts[1], "state": parts[2]})
			s = string(line)
		}
		body.WriteString(s + "\r\n")
	}
	query := fmt.Sprintf("?by=id&keep_debtors_blocked=true&complete=%t&queried_at=%s", complete, at.UTC().Format(time.RFC3339Nano))
	query += fmt.Sprint("&set_owners=", b.setOwners)
	b.want(http.StatusOK, "", http.MethodPost, servicesPath+query, "shop-token", "\ufeff"+body.String())
}

func (b *bed) cron(services ...string) {
	b.t.Helper()
	b.later(time.Second)
	b.report(b.now, true, services...)
}

// expect checks the blocked VMs, and a text in the problem sync_refused. An empty text means that there is no such problem.
func (b *bed) expect(blocked, problem string) {
	b.t.Helper()
	var vms []string
	for block := range b.f.View().Blocks("") {
		if block.State == fsm.BlockActive {
			vms = append(vms, block.Target.VM)
		}
	}
	slices.Sort(vms)
	got := refusedSyncs(b.f.View())
	if strings.Join(vms, " ") != blocked || !strings.Contains(got, problem) || problem == "" && got != "" {
		b.t.Fatalf("blocked are %q with the problem %q, want %q with %q", vms, got, blocked, problem)
	}
}

func TestABadServiceAffectsOnlyItself(t *testing.T) {
	for _, bad := range [][]string{
		{"3/c/overdue"}, {"3/typo/suspended"}, {"3/c/active", "3/c/ended"}, {`{"id":3}`}, {"<html>"}, {`{"id":"3","status":"active"}`},
		{"3/" + strings.Repeat("c", 300) + "/active"}, {`{"id":"3","state":"suspended","error":"no such server"}`},
	} {
		b := newShop(t)
		b.cron("1/a/suspended", "2/b/active", "3/c/suspended")
		b.cron(append(bad, "1/a/active", "2/b/suspended")...)
		b.expect("b c", "the last sync")
		b.cron("1/a/active", "2/b/active", "3/c/active")
		b.expect("", "")
	}
}

func TestAnOlderStateNeverWins(t *testing.T) {
	b := newShop(t)
	b.cron("1/a/active")
	before := b.now.Add(time.Millisecond)
	b.cron("1/a/active")
	for _, complete := range []bool{false, true} {
		b.report(before, complete, "1/a/suspended")
		b.expect("", "")
	}
	b.report(b.now.Add(time.Second), false, "2/b/suspended")
	b.report(b.now.Add(time.Millisecond), true, "1/a/suspended") // was read before service 2 existed
	b.expect("a b", "")
}

func TestAWrongClockIsReportedAndForgotten(t *testing.T) {
	b := newShop(t)
	b.report(b.now.AddDate(9, 0, 0), true, "1/a/suspended")
	b.cron("1/a/active")
	b.expect("a", "clock")
	b.later(10 * time.Minute)
	b.cron("1/a/active")
	b.expect("", "")
}

func TestPaymentsCountAfterBothClocksWereAhead(t *testing.T) {
	b := newShop(t)
	right := b.now
	b.later(400 * 24 * time.Hour)
	b.cron("1/a/suspended")
	b.now = right
	b.cron("1/a/active")
	b.expect("", "")
}

func TestAReusedIDNeedsEvidence(t *testing.T) {
	b := newShop(t)
	services := []string{"1/a/suspended", "2/b/suspended", "3/c/active"}
	b.cron(services...)
	for _, id := range []string{"a", "b", "c"} {
		b.remove(id)
		b.f.Apply(fsm.ForgetVM{ID: id})
	}
	b.cron(services...)
	b.expect("", "")
	for _, id := range []string{"a", "b", "c"} {
		b.create(id)
	}
	b.f.Apply(fsm.DeclareVM{ID: "b", Owner: "client-2"})
	b.cron(services...)
	b.later(11 * time.Minute)
	b.cron(services...)
	b.expect("b", "palisade billing rebind 1")
	b.want(http.StatusOK, `"id":"1"`, http.MethodGet, servicesPath+"?search=uncertain", apitest.Tokens()["staff"], "")
	b.want(http.StatusForbidden, "", http.MethodPost, servicesPath+"/1/rebind", "shop-token", "")
	b.want(http.StatusNoContent, "", http.MethodPost, servicesPath+"/1/rebind", apitest.Tokens()["staff"], "")
	b.cron("1/a/suspended", "2/b/suspended", "3/c/suspended")
	b.expect("a b c", "")
}

func TestAnOrderThatNeverHadItsVMDoesNotTakeALaterOne(t *testing.T) {
	b := newShop(t)
	b.cron("1/x/suspended", "2/y/active")
	b.create("x")
	b.create("y")
	b.cron("1/x/suspended", "2/y/suspended")
	b.expect("y", "service 1: VM x may be newer")
}

// Cron runs while the panel is still creating the next customer's VM a. VM b is one that staff have made much later.
func TestAForgottenActiveOrderDoesNotTakeANewVM(t *testing.T) {
	b := newShop(t)
	b.cron("1/a/active", "2/b/active")
	b.remove("a")
	b.remove("b")
	b.create("a")
	b.cron("1/a/active", "2/b/active")
	b.later(2 * time.Hour)
	b.create("b")
	for range 2 {
		b.cron("1/a/active", "2/b/active", "3/a/active")
		b.later(time.Hour)
	}
	b.cron("1/a/active", "2/b/suspended", "3/a/suspended")
	b.expect("a", "service 2: VM b may be newer")
}

func TestAnOldOrderStaysUnbound(t *testing.T) {
	b := newShop(t)
	b.cron("1/a/active", "2/b/active")
	for _, id := range []string{"a", "b"} {
		b.remove(id)
		b.later(12 * time.Hour) // the cron job is a daily one
		b.create(id)
	}
	for range 2 {
		b.cron("1/a/active", "2/b/active", "3/a/active")
		b.later(24 * time.Hour)
	}
	b.cron(`{"id":"1","client":"merged","vm":"a","state":"suspended"}`, "2/b/suspended", "3/a/ended")
	b.expect("", "rebind 1")
	b.expect("", "rebind 2")
}

func TestADefaultPrefixBindsNothingInAFleetWithTwoClusters(t *testing.T) {
	b := newShop(t)
	b.f.Admit("n2")
	for i, prefix := range []string{"pve-", "pve-b-"} {
		scopes := []fsm.IDScope{{Driver: "proxmox", Prefix: prefix, Scope: prefix}}
		b.f.Apply(fsm.PutNode{Node: fsm.Node{ID: fmt.Sprint("n", i+1), IDScopes: scopes}})
		b.create(fmt.Sprint("pve-", i))
		b.want(http.StatusOK, []string{`"blocked":1`, `"stale_name":true,"problem":"the fleet has clusters`}[i], http.MethodPost,
			servicesPath+"?by=id&assumed_prefix=pve-&queried_at=2027-01-01T00:00:00Z", "shop-token",
			fmt.Sprintf(`{"id":"%d","vm":"pve-%[1]d","state":"suspended"}`, i))
	}
	b.expect("pve-0", "")
}

func TestAnOldOrderDoesNotTakeALaterVMWithItsName(t *testing.T) {
	b := newShop(t)
	cron := func() {
		b.want(http.StatusOK, "", http.MethodPost, servicesPath+"?by=name&complete=true&queried_at="+b.now.UTC().Format(time.RFC3339Nano),
			"shop-token", `{"id":"1","vm":"web","state":"suspended"}`)
	}
	b.f.RunVM("old", "web", "n1")
	cron()
	b.expect("old", "")
	b.remove("old")
	cron()
	b.later(365 * 24 * time.Hour)
	b.f.RunVM("new", "web", "n1")
	cron()
	b.expect("", "palisade billing rebind 1")
}

func TestTheAnswerListsABoundServiceOnlyIfItsNameIsStale(t *testing.T) {
	b := newShop(t)
	cron := func(answer string) {
		t.Helper()
		b.later(time.Second)
		b.want(http.StatusOK, answer, http.MethodPost, servicesPath+"?by=name&queried_at="+b.now.UTC().Format(time.RFC3339Nano),
			"shop-token", `{"id":"1","vm":"web","state":"active"}`)
	}
	b.f.RunVM("d", "web", "n1")
	cron(`"services":[]`)
	b.f.RunVM("d", "renamed", "n1")
	cron(`"services":[{"id":"1","match":"bound","vm":"d","stale_name":true}]`)
}

func TestThePayerWinsASharedVM(t *testing.T) {
	b := newShop(t)
	b.cron("1/a/suspended", "2/a/active")
	b.expect("", "service 2 has the same VM")
	b.cron("1/a/suspended") // an incomplete query
	b.expect("", "service 2 has the same VM")
	b.f.Apply(fsm.DeclareVM{ID: "a", Owner: "client-1"})
	b.cron("1/a/suspended", "2/a/active")
	b.expect("a", "")
}

func TestACancelledDebtorStaysBlockedUntilTheVMIsDeleted(t *testing.T) {
	b := newShop(t)
	b.cron("1/a/suspended", "2/b/suspended", "3/c/active")
	b.cron("1//ended", "2/b/ended", "3/c/ended") // some panels erase the id
	b.later(90 * 24 * time.Hour)
	b.cron()
	b.remove("a") // it may only be shelved
	b.cron()
	b.expect("a b", "")
	b.create("a")
	b.f.Apply(fsm.LiftReason{Target: fsm.Target{VM: "b"}, Reason: fsm.ReasonUnpaid})
	b.cron()
	b.expect("", "")
	b.want(http.StatusOK, `"items":[]`, http.MethodGet, servicesPath+"?search=1", apitest.Tokens()["staff"], "")
}

func TestAServiceFollowsAConfirmedSuccessorAndKeepsItsGracePeriod(t *testing.T) {
	b := newShop(t)
	b.cron("1/a/suspended", "2/c/suspended")
	b.want(http.StatusCreated, "", http.MethodPost, "/v1/exemptions", apitest.Tokens()["staff"],
		`{"subject":{"vm":"c"},"reason":"unpaid","duration":"1d"}`)
	b.remove("a")
	b.f.Apply(shared.Successions.Put("a", shared.Succession{State: shared.Followed, VM: "b"}, nil))
	b.remove("c")
	b.create("d")
	b.cron("1/a/suspended", "2/d/suspended")
	b.expect("b", "")
	if waiting := slices.Collect(b.f.View().OpenOn(fsm.Target{VM: "d"})); len(waiting) != 1 {
		t.Errorf("%d blocks wait for the end of the grace period", len(waiting))
	}
}

func TestReportsKeepTheLimitsOfAToken(t *testing.T) {
	b := newShop(t)
	b.f.Apply(shared.BillingRates.Put(api.BillingLimit, shared.BillingRate{AccountsPerHour: 1}, nil))
	b.f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "c"}, Reason: fsm.ReasonUnpaid}) // by staff
	b.cron("1/a/suspended", "2/b/suspended", "3/c/active")
	b.expect("c", "")
	b.cron("1/a/suspended", "2/b/active", "3/c/active")
	b.expect("a c", "")
}

func TestBlocksOfAnOlderModuleSurviveAnEmptyReport(t *testing.T) {
	b := newShop(t)
	b.want(http.StatusOK, "", http.MethodPut, "/v1/sync/unpaid?by=id", "shop-token", "a\nb\nc")
	b.cron()
	b.expect("a b c", "3 of 3 blocks")
	b.cron("1/a/suspended", "2/b/active")
	b.expect("a", "")
}

func TestASyncThatStopsIsAProblem(t *testing.T) {
	for name, c := range map[string]struct {
		gaps    []time.Duration
		overdue time.Duration // zero: never
	}{
		"every five minutes": {slices.Repeat([]time.Duration{5 * time.Minute}, 13), 45 * time.Minute},
		"daily":              {slices.Repeat([]time.Duration{24 * time.Hour}, 4), 49 * time.Hour},
		"by hand":            {[]time.Duration{0, 20 * time.Minute, 16 * time.Minute, 29 * time.Minute, 72 * time.Hour}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			b := newShop(t)
			stopped := func(after time.Duration) bool { return stoppedSyncs(b.f.View(), b.now.Add(after)) != "" }
			for _, gap := range c.gaps {
				if stopped(2 * gap) {
					t.Fatal("one missed run is a problem")
				}
				b.later(gap)
				b.want(http.StatusOK, "", http.MethodPut, "/v1/sync/unpaid", "shop-token", "a")
			}
			const year = 365 * 24 * time.Hour
			if regular := c.overdue > 0; stopped(c.overdue) != regular || stopped(year) != regular {
				t.Fatalf("%+v", syncsOf(b.f.View()))
			}
			b.want(http.StatusNoContent, "", http.MethodDelete, syncsPath+"?actor=token:shop", apitest.Tokens()["root"], "")
			if stopped(year) {
				t.Error("a forgotten sync is a problem")
			}
			b.expect("a", "")
		})
	}
}

// A cron run that changes nothing, and a single payment, beside many services.
func BenchmarkReconcile(bench *testing.B) {
	for _, n := range []int{3000, 30000} {
		b := newShop(bench)
		b.f.Apply(shared.BillingRates.Put(api.BillingLimit, shared.BillingRate{AccountsPerHour: n}, nil))
		services := make([]string, n)
		for i := range services {
			b.create(fmt.Sprint("vm", i))
			services[i] = fmt.Sprintf("%d/vm%[1]d/active", i)
			if i%20 == 0 {
				services[i] = fmt.Sprintf("%d/vm%[1]d/suspended", i)
			}
		}
		b.cron(services...)
		bench.Run(fmt.Sprint("cron/", n), func(bench *testing.B) {
			for bench.Loop() {
				b.cron(services...)
			}
		})
		bench.Run(fmt.Sprint("payment/", n), func(bench *testing.B) {
			for bench.Loop() {
				b.later(time.Second)
				b.report(b.now, false, "0/vm0/active")
			}
		})
	}
}

// An order waits for VM a, and staff have declined b. VM c is a reinstallation, whose id was reused long before.
func TestASuspensionSparesTheNextCustomer(t *testing.T) {
	b := newShop(t)
	b.f.Apply(fsm.ReplaceVM{ID: "c"})
	b.f.RunVM("c", "c", "n1")
	b.f.Apply(fsm.DeclareVM{ID: "b", Owner: "client-2"})
	b.later(2 * time.Hour)
	b.cron("1/a/active", "2/b/active", "3/c/active")
	b.remove("a")
	b.report(b.now, false, "4/a/active")
	for _, id := range []string{"a", "b", "c"} {
		b.create(id)
	}
	b.f.Apply(fsm.ReplaceVM{ID: "b"})
	b.report(b.now, false, "1/a/suspended", "2/b/suspended", "3/c/suspended")
	b.expect("c", "")
}

func TestAFailedSuspensionOfAReinstalledVMIsRepeated(t *testing.T) {
	b := newShop(t)
	b.cron("1/a/active")
	b.create("a")
	failBlocks := func(c fsm.Command) error {
		batch, _ := c.Op.(fsm.Batch)
		if slices.ContainsFunc(batch.Ops, func(op fsm.Op) bool { _, adds := op.(fsm.AddBlock); return adds }) {
			return context.DeadlineExceeded
		}
		return nil
	}
	b.f.Set(func() { b.f.FailWith = failBlocks })
	b.call(http.MethodPost, servicesPath+"?by=id&queried_at="+b.now.UTC().Format(time.RFC3339Nano), "shop-token",
		`{"id":"1","vm":"a","state":"suspended"}`)
	b.expect("", "")
	b.f.Set(func() { b.f.FailWith = nil })
	b.cron("1/a/suspended")
	b.expect("a", "")
}
