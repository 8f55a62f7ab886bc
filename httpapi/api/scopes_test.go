package api

import (
	"crypto/sha256"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// rolesThat names the roles for which a check is true, in alphabetical order. "none" is the scope of callers that only a feature knows.
func rolesThat(check func(fsm.Scope) bool) string {
	var names []string
	for _, s := range fsm.Scopes() {
		if check(s) {
			names = append(names, string(s))
		}
	}
	if check("") {
		names = append(names, "none")
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestWhichRolesPassEachCheck(t *testing.T) {
	const readers, restricted = "admin auditor operator support viewer", "billing blocker metrics none reporter viewer"
	reads := func(target fsm.Target, reason string) func(fsm.Scope) bool {
		return func(s fsm.Scope) bool { return MayRead(s, &fsm.Block{Target: target, Reason: reason}) }
	}
	hidden := func(tag string) func(fsm.Scope) bool {
		return func(s fsm.Scope) bool { return Restricted(s) && hides(tag, s) }
	}
	admits := func(rt Route) func(fsm.Scope) bool { return rt.admits }
	const withBilling = "admin auditor billing operator support viewer"
	const helpDesk = "admin operator support"
	for name, c := range map[string]struct {
		check func(fsm.Scope) bool
		want  string
	}{
		"admin":                   {Covering(fsm.ScopeAdmin), "admin"},
		"operator":                {Covering(fsm.ScopeOperator), "admin operator"},
		"support":                 {Covering(fsm.ScopeSupport), helpDesk},
		"infrastructure":          {Covering(ScopeInfrastructure), "admin auditor operator viewer"},
		"auditor":                 {Covering(fsm.ScopeAuditor), "admin auditor"},
		"viewer":                  {Covering(fsm.ScopeViewer), readers},
		"metrics":                 {Covering(fsm.ScopeMetrics), "admin auditor metrics operator viewer"},
		"reporter":                {Covering(fsm.ScopeReporter), "admin operator reporter"},
		"blocker":                 {Covering(fsm.ScopeBlocker), "admin blocker operator"},
		"billing":                 {Covering(fsm.ScopeBilling), ""},
		"local":                   {Covering(ScopeLocal), ""},
		"a route":                 {admits(Route{o: Operation{Scope: fsm.ScopeAdmin}}), "admin"},
		"a route for billing":     {admits(Route{o: Operation{Scope: fsm.ScopeAdmin, Billing: true}}), "admin billing"},
		"billing in part":         {admits(Route{o: Operation{Scope: fsm.ScopeAdmin}, billingInPart: true}), "admin billing"},
		"an unpaid VM":            {reads(fsm.Target{VM: "web"}, fsm.ReasonUnpaid), withBilling},
		"an unpaid account":       {reads(fsm.Target{Account: "ann"}, fsm.ReasonUnpaid), withBilling},
		"an unpaid list":          {reads(fsm.Target{List: "feed"}, fsm.ReasonUnpaid), readers},
		"a block for abuse":       {reads(fsm.Target{VM: "web"}, fsm.ReasonAbuse), readers},
		"no tag hides":            {hidden(""), ""},
		"hidden from both":        {hidden("viewer,billing"), restricted},
		"hidden from viewers":     {hidden("viewer"), "blocker metrics none reporter viewer"},
		"hidden from billing":     {hidden("billing"), "billing blocker metrics none reporter"},
		"reads e-mail addresses":  {func(s fsm.Scope) bool { return ReadsEmail(WithCaller(t.Context(), &Caller{Scope: s})) }, helpDesk},
		"a feature needs a scope": {func(s fsm.Scope) bool { return needs(t, s, fsm.ScopeAuditor) == nil }, "admin auditor"},
	} {
		if got := rolesThat(c.check); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func needs(t *testing.T, granted, needed fsm.Scope) *wire.Problem {
	return Fleet{}.Needs(WithCaller(t.Context(), &Caller{Scope: granted}), needed, "this")
}

func TestWhichRolesMayProposeEachOp(t *testing.T) {
	const staff, withBilling = "admin operator", "admin billing operator"
	vm, account, list := fsm.Target{VM: "web"}, fsm.Target{Account: "ann"}, fsm.Target{List: "feed"}
	blocks := map[string]*fsm.Block{
		"unpaid": {Target: vm, Reason: fsm.ReasonUnpaid},
		"abuse":  {Target: vm, Reason: fsm.ReasonAbuse},
	}
	find := func(id string) (*fsm.Block, error) {
		if blocks[id] == nil {
			return nil, errors.New("no such block")
		}
		return blocks[id], nil
	}
	for _, c := range []struct {
		op   fsm.Op
		want string
	}{
		{fsm.AddBlock{Target: vm, Reason: fsm.ReasonUnpaid}, withBilling},
		{fsm.AddBlock{Target: account, Reason: fsm.ReasonUnpaid}, withBilling},
		{fsm.AddBlock{Target: list, Reason: fsm.ReasonUnpaid}, staff},
		{fsm.AddBlock{Target: vm, Reason: fsm.ReasonAbuse}, staff},
		{fsm.AddBlock{Target: vm, Reason: fsm.ReasonUnpaid, Force: true}, staff},
		{fsm.LiftReason{Target: vm, Reason: fsm.ReasonUnpaid}, withBilling},
		{fsm.LiftReason{Target: account, Reason: fsm.ReasonUnpaid}, withBilling},
		{fsm.LiftReason{Target: list, Reason: fsm.ReasonUnpaid}, staff},
		{fsm.LiftReason{Target: vm, Reason: fsm.ReasonAbuse}, staff},
		{fsm.LiftBlock{ID: "unpaid"}, withBilling},
		{fsm.LiftBlock{ID: "abuse"}, staff},
		{fsm.LiftBlock{ID: "unknown"}, staff},
		{fsm.Unblock{ID: "abuse"}, staff},
		{fsm.UndoUnblock{ID: "abuse"}, staff},
		{fsm.PatchBlock{ID: "unpaid"}, withBilling},
		{fsm.PatchBlock{ID: "unpaid", StartsAt: &time.Time{}}, withBilling},
		{fsm.PatchBlock{ID: "unknown", StartsAt: &time.Time{}}, staff},
		{fsm.GrantExemption{From: fsm.Cause{On: fsm.Target{AllVMs: true}}}, withBilling},
		{fsm.GrantExemption{From: fsm.Cause{Reason: fsm.ReasonAbuse}}, staff},
		{fsm.PutAccount{KeepNote: true}, withBilling},
		{fsm.PutAccount{}, staff},
		{fsm.DeclareVM{OwnerOnly: true}, withBilling},
		{fsm.DeclareVM{}, staff},
		{fsm.PutObject{Kind: soldKind.Name()}, withBilling},
		{fsm.DeleteObject{Kind: soldKind.Name()}, withBilling},
		{fsm.PutObject{Kind: kindRequest.Name()}, staff},
		{fsm.DeleteObject{Kind: kindRequest.Name()}, staff},
		{fsm.PutObject{Kind: "undeclared"}, staff},
		{fsm.PutSettings{}, staff},
	} {
		if got := rolesThat(func(s fsm.Scope) bool { return Permit(&Caller{Scope: s}, c.op, find) == nil }); got != c.want {
			t.Errorf("%T%+v: %q, want %q", c.op, c.op, got, c.want)
		}
	}
}

var soldKind = objects.Declare(objects.Spec[struct{}]{Name: "test-sold", Access: objects.Access{BillingWrites: true}})

func TestOnlyAdminsForceOrBlockAllVMs(t *testing.T) {
	for name, request := range map[string]wire.BlockRequest{
		"force":   {Target: wire.Target{VM: "web"}, Force: true},
		"all VMs": {Target: wire.Target{AllVMs: true}},
	} {
		got := rolesThat(func(s fsm.Scope) bool {
			_, p := AddOp(&Caller{Scope: s}, &request)
			return p == nil || p.Code != wire.CodeForbidden
		})
		if got != "admin" {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestOnlyACustomersTokenStandsForAnAccount(t *testing.T) {
	for actor, want := range map[string]string{"customer:ann": "ann", "host:ann": ""} {
		if got := (Fleet{}).Customer(WithCaller(t.Context(), &Caller{Actor: actor, ID: "ann"})); got != want {
			t.Errorf("%s stands for %q", actor, got)
		}
	}
}

func TestWhatIsABearerToken(t *testing.T) {
	for header, want := range map[string]bool{"Bearer key": true, "bearer key": true, "Basic key": false, "Bearer ": false, "key": false} {
		sum, p := bearerHash(&http.Request{Header: http.Header{"Authorization": {header}}})
		if (p == nil) != want || want && sum != sha256.Sum256([]byte("key")) {
			t.Errorf("%q: %v", header, p)
		}
	}
}

func TestBillingCannotTakeAVMOutOfABlockedAccount(t *testing.T) {
	state := fsmtest.New(t)
	vm := state.Apply(fsm.DeclareVM{ID: "web", Owner: "ann"}).VM
	state.Apply(fsm.AddBlock{Target: fsm.Target{Account: "ann"}, Reason: fsm.ReasonAbuse})
	for owner, want := range map[string]string{"ann": "", "bob": "billing"} {
		got := rolesThat(func(s fsm.Scope) bool {
			return (&MistakeCheck{caller: &Caller{Scope: s}, view: state.View()}).OwnerRefusal(vm, owner, false) != nil
		})
		if got != want {
			t.Errorf("the owner %s is refused to %q", owner, got)
		}
	}
}

func TestASimulatedRouteChecksTheRole(t *testing.T) {
	route := &SimulatedRoute{route: Route{o: Operation{Scope: fsm.ScopeAdmin}}}
	if p := route.Call(WithCaller(t.Context(), &Caller{Scope: fsm.ScopeOperator}), SimulatedRequest{}); p.Code != wire.CodeForbidden {
		t.Errorf("an operator gets %v", p)
	}
}

func TestOnlyTheBlockOfAVMsOwnPolicyEndsWithItsOwner(t *testing.T) {
	for _, c := range []struct {
		actor             string
		sameService, ends bool
	}{{"policy:own", false, true}, {"policy:own", true, false}, {"policy:for-all", false, false}} {
		state := fsmtest.New(t)
		vm := state.Apply(fsm.DeclareVM{ID: "web", Owner: "ann"}).VM
		state.Apply(shared.Policies.Put("own", shared.Policy{VM: "web"}, nil))
		block := fsm.AddBlock{Target: fsm.Target{VM: "web"}, Reason: fsm.ReasonAbuse}
		view := state.View().After(fsm.Command{Actor: c.actor, Time: state.View().Time(), Op: block})
		if why := endsRestriction(view, vm, c.sameService); (why != "") != c.ends {
			t.Errorf("%+v: %q", c, why)
		}
	}
}
