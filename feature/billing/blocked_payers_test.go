package billing

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func TestAPaymentEndsABlockThatNobodyElseWould(t *testing.T) {
	vm, account := fsm.Target{VM: "a"}, fsm.Target{Account: "client-1"}
	address := fsm.Target{Prefix: netip.MustParsePrefix("198.51.100.7/32")}
	byStaff := func(target fsm.Target) func(*bed) {
		return func(b *bed) { b.f.ApplyAsStaff(fsm.AddBlock{Target: target, Reason: fsm.ReasonUnpaid}) }
	}
	bySync := func(scope fsm.Scope, then func(*bed)) func(*bed) {
		return func(b *bed) {
			b.f.Apply(fsm.CreateToken{Name: "old", Scope: scope, Hash: sha256.Sum256([]byte("old-token"))})
			b.want(http.StatusOK, "", http.MethodPut, "/v1/sync/unpaid?by=id", "old-token", "a\n")
			then(b)
		}
	}
	for name, c := range map[string]struct {
		block       func(*bed)
		ends, named bool
	}{
		"on the VM":      {block: byStaff(vm), ends: true},
		"on the account": {block: byStaff(account), ends: true},
		"on the address": {block: byStaff(address), named: true},
		"on an account with apps": {named: true, block: func(b *bed) {
			byStaff(account)(b)
			b.f.Apply(shared.Apps.Put("shop", shared.App{Account: "client-1"}, nil))
		}},
		"paused": {ends: true, block: func(b *bed) {
			byStaff(vm)(b)
			b.f.ApplyAsStaff(fsm.Unblock{ID: "b1", Duration: time.Hour})
		}},
		"not started": {block: func(b *bed) {
			b.f.ApplyAsStaff(fsm.AddBlock{Target: vm, Reason: fsm.ReasonUnpaid, StartsAt: b.now.Add(time.Hour)})
		}},
		"for abuse":                {block: func(b *bed) { b.f.ApplyAsStaff(fsm.AddBlock{Target: vm, Reason: fsm.ReasonAbuse}) }},
		"an import":                {block: bySync(fsm.ScopeAdmin, func(*bed) {}), ends: true},
		"a system that reports":    {block: bySync(fsm.ScopeBilling, func(*bed) {}), named: true},
		"a system that has ceased": {block: bySync(fsm.ScopeBilling, func(b *bed) { b.later(72 * time.Hour) }), ends: true},
		"a deleted token":          {block: bySync(fsm.ScopeBilling, func(b *bed) { b.f.Apply(fsm.DeleteToken{Name: "old"}) }), ends: true},
	} {
		for _, complete := range []bool{true, false} {
			t.Run(fmt.Sprint(name, " ", complete), func(t *testing.T) {
				b := newShop(t)
				b.f.Apply(fsm.DeclareVM{ID: "a", Owner: "client-1", Addresses: []netip.Prefix{address.Prefix}})
				c.block(b)
				b.cron("1/a/suspended")
				b.expectPayer("in debt", true, false)
				b.later(time.Second)
				b.report(b.now, complete, "1/a/active")
				b.expectPayer("after the payment", !c.ends, c.named)
			})
		}
	}
}

// expectPayer checks whether the first block is open, and whether status names it.
func (b *bed) expectPayer(when string, open, named bool) {
	b.t.Helper()
	first, _ := b.f.View().Block("b1")
	if problem := findBlockedPayers(b.f.View(), b.now); first.State.Over() == open || strings.Contains(problem, "b1") != named {
		b.t.Errorf("%s, the block is %s, and the problem is %q", when, first.State, problem)
	}
}

func TestABlockStaysIfBillingNeverSawTheDebt(t *testing.T) {
	b := newShop(t)
	b.f.ApplyAsStaff(fsm.AddBlock{Target: fsm.Target{VM: "a"}, Reason: fsm.ReasonUnpaid})
	b.cron("1/a/active")
	b.cron("1/a/active")
	b.expectPayer("without a suspension", true, true)
}

func TestABlockOfStaffEndsWithTheLastDebt(t *testing.T) {
	for second, target := range map[string]fsm.Target{"a": {VM: "a"}, "b": {Account: "ann"}} {
		for _, complete := range []bool{true, false} {
			b := newShop(t)
			b.setOwners = true
			b.f.ApplyAsStaff(fsm.AddBlock{Target: target, Reason: fsm.ReasonUnpaid})
			b.cron(lineOfAnn("1", "a", "suspended"), lineOfAnn("2", second, "suspended"))
			b.later(time.Second)
			if complete {
				b.report(b.now, true, lineOfAnn("1", "a", "active"), lineOfAnn("2", second, "suspended"))
			} else {
				b.report(b.now, false, lineOfAnn("1", "a", "active"))
			}
			b.expectPayer("with one debt left", true, false)
			b.cron(lineOfAnn("1", "a", "active"), lineOfAnn("2", second, "active"))
			b.expectPayer("without a debt", false, false)
		}
	}
}

// reportAsRoot sends a complete report as a person would.
func (b *bed) reportAsRoot(lines ...string) {
	b.t.Helper()
	b.later(time.Second)
	query := "?by=id&complete=true&queried_at=" + b.now.UTC().Format(time.RFC3339Nano)
	b.want(http.StatusOK, "", http.MethodPost, servicesPath+query, apitest.Tokens()["root"], strings.Join(lines, "\n"))
}

func lineOfAnn(id, vm, state string) string {
	return fmt.Sprintf(`{"id":%q,"client":"ann","vm":%q,"state":%q}`, id, vm, state)
}

func TestAPaymentEndsAnAccountsBlockThatTheReporterHasImported(t *testing.T) {
	for _, complete := range []bool{true, false} {
		b := newShop(t)
		b.f.Apply(fsm.DeclareVM{ID: "a", Owner: "client-1"})
		b.want(http.StatusOK, `"blocked":1`, http.MethodPut, "/v1/sync/unpaid?names=account", "shop-token", "client-1\n")
		b.cron("1/a/suspended")
		b.expectPayer("in debt", true, false)
		b.later(time.Second)
		b.report(b.now, complete, "1/a/active")
		b.expectPayer("after the payment", false, false)
	}
}

// stopDebt reports the lines together with so many other debtors that the hourly limit stops the report.
func (b *bed) stopDebt(lines ...string) {
	b.t.Helper()
	for i := range customers {
		b.f.Apply(fsm.DeclareVM{ID: fmt.Sprint("vm", i), Owner: fmt.Sprint("client-x", i)})
		lines = append(lines, fmt.Sprintf("x%d/vm%[1]d/suspended", i))
	}
	b.cron(lines...)
	if stoppedByLimit(b.f.View()) == "" {
		b.t.Fatal("the report was not stopped")
	}
}

func TestADebtThatTheLimitHasStoppedKeepsAnAccountBlocked(t *testing.T) {
	b := newShop(t)
	b.setOwners = true
	b.f.ApplyAsStaff(fsm.AddBlock{Target: fsm.Target{Account: "ann"}, Reason: fsm.ReasonUnpaid})
	b.cron(lineOfAnn("1", "a", "suspended"), lineOfAnn("2", "b", "active"))
	b.stopDebt(lineOfAnn("1", "a", "suspended"), lineOfAnn("2", "b", "suspended"))
	b.later(time.Second)
	b.report(b.now, false, lineOfAnn("1", "a", "active"))
	b.expectPayer("with a stopped debt", true, false)
	b.later(time.Second)
	b.report(b.now, false, lineOfAnn("2", "b", "active"))
	b.expectPayer("without a debt", false, false)
}

func TestADebtorWhomTheLimitHasStoppedCanPay(t *testing.T) {
	for _, known := range []bool{true, false} {
		for _, complete := range []bool{true, false} {
			b := newShop(t)
			b.f.ApplyAsStaff(fsm.AddBlock{Target: fsm.Target{VM: "a"}, Reason: fsm.ReasonUnpaid})
			if known {
				b.cron("1/a/active")
			}
			b.stopDebt("1/a/suspended")
			b.expectPayer("in debt", true, false)
			b.later(time.Second)
			b.report(b.now, complete, "1/a/active")
			b.expectPayer("after the payment", false, false)
		}
	}
}

func TestACorrectedQueryIsNoPayment(t *testing.T) {
	for _, admitted := range []bool{true, false} {
		for _, complete := range []bool{true, false} {
			b := newShop(t)
			b.f.ApplyAsStaff(fsm.AddBlock{Target: fsm.Target{VM: "a"}, Reason: fsm.ReasonUnpaid})
			b.cron("1/a/active")
			b.stopDebt("1/a/suspended")
			b.later(2 * time.Hour) // an admission then waits for the next report
			if admitted {
				b.want(http.StatusOK, `"blocked":0`, http.MethodPost, admitPath, apitest.Tokens()["root"], `{"actor":"token:shop"}`)
			}
			b.report(b.now, complete, "1/a/active", "x0/vm0/active")
			b.expectPayer("after the correction", !admitted, !admitted)
		}
	}
}

func TestReportsOfAPersonOutweighAPaymentOnlyIfTheyAreRegular(t *testing.T) {
	for runs, stays := range map[int]bool{1: false, 2: false, 3: true} {
		b := newShop(t)
		for range runs {
			b.later(time.Hour)
			b.reportAsRoot(lineOfAnn("1", "a", "suspended"))
		}
		for _, state := range []string{"suspended", "active"} {
			b.later(time.Second)
			b.report(b.now, false, lineOfAnn("1", "a", state))
		}
		b.expectPayer(fmt.Sprint("after ", runs, " reports of root"), stays, false)
	}
}

func TestADebtThatAPersonReportsExplainsAnAccountsBlock(t *testing.T) {
	b := newShop(t)
	b.f.Apply(fsm.DeclareVM{ID: "a", Owner: "ann"})
	b.f.Apply(fsm.DeclareVM{ID: "b", Owner: "ann"})
	b.f.ApplyAsStaff(fsm.AddBlock{Target: fsm.Target{Account: "ann"}, Reason: fsm.ReasonUnpaid})
	b.reportAsRoot(lineOfAnn("1", "a", "suspended"), lineOfAnn("2", "b", "active"))
	b.expectPayer("with one debt", true, false)
}

// BenchmarkPayments has all debtors pay at once, whom both staff and billing have blocked.
func BenchmarkPayments(b *testing.B) {
	for _, count := range []int{2_000, 8_000} {
		b.Run(strconv.Itoa(count), func(b *testing.B) {
			shop := newShop(b)
			var lines []string
			for i := range count {
				vm := fmt.Sprint("vm", i)
				shop.create(vm)
				shop.f.ApplyAsStaff(fsm.AddBlock{Target: fsm.Target{VM: vm}, Reason: fsm.ReasonUnpaid})
				lines = append(lines, fmt.Sprintf(`{"id":"%d","vm":%q,"state":"suspended"}`, i, vm))
			}
			shop.cron(lines...)
			shop.later(time.Second)
			body := strings.ReplaceAll(strings.Join(lines, "\n"), "suspended", "active")
			query := "?by=id&complete=true&dry_run=true&queried_at=" + shop.now.UTC().Format(time.RFC3339Nano)
			for b.Loop() {
				shop.want(http.StatusOK, fmt.Sprint(`"lifted":`, 2*count), http.MethodPost, servicesPath+query, "shop-token", body)
			}
		})
	}
}
