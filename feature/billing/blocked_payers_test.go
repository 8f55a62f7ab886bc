package billing

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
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
		line := func(id, vm, state string) string {
			return fmt.Sprintf(`{"id":%q,"client":"ann","vm":%q,"state":%q}`, id, vm, state)
		}
		for _, complete := range []bool{true, false} {
			b := newShop(t)
			b.setOwners = true
			b.f.ApplyAsStaff(fsm.AddBlock{Target: target, Reason: fsm.ReasonUnpaid})
			b.cron(line("1", "a", "suspended"), line("2", second, "suspended"))
			b.later(time.Second)
			if complete {
				b.report(b.now, true, line("1", "a", "active"), line("2", second, "suspended"))
			} else {
				b.report(b.now, false, line("1", "a", "active"))
			}
			b.expectPayer("with one debt left", true, false)
			b.cron(line("1", "a", "active"), line("2", second, "active"))
			b.expectPayer("without a debt", false, false)
		}
	}
}
