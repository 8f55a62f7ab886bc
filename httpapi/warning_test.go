package httpapi

import (
	"fmt"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// A program can tell from the answer that nobody was cut off.
func TestWarningsHaveCodes(t *testing.T) {
	f := newFleet(t)
	for i, vm := range []string{"gone", "one", "two"} {
		f.RunVM(vm, vm, "n1", fmt.Sprintf("198.51.100.%d", min(i, 1)))
	}
	f.Apply(fsm.ObserveVM{ID: "gone", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
	s := newServer(t, f)
	add := func(target, key string) wire.Block {
		t.Helper()
		q := request{method: "POST", path: "/v1/blocks", body: `{"target":` + target + `}`, header: map[string]string{"Idempotency-Key": key}}
		return decode[wire.Block](t, s.do(t, q), 201)
	}
	for target, want := range map[string]wire.WarningCode{
		`{"account":"acct-42"}`: wire.WarnNoVM, `{"vm":"gone"}`: wire.WarnTargetGone, `{"vm":"one"}`: wire.WarnCutsOthers,
		`{"prefix":"203.0.113.9"}`: "",
	} {
		if b := add(target, target); b.WarningCode != want || (b.Warning == "") != (want == "") {
			t.Errorf("%s: %q, %s", target, b.WarningCode, b.Warning)
		}
	}
	first := add(`{"vm":"two"}`, "invoice-17")
	if repeated := add(`{"vm":"two"}`, "invoice-17"); repeated.WarningCode == wire.WarnKeyUsed {
		t.Errorf("the block is active, but the answer to a retry says that nothing was blocked: %+v", repeated)
	}
	f.Apply(fsm.LiftBlock{ID: first.ID})
	if repeated := add(`{"vm":"two"}`, "invoice-17"); repeated.WarningCode != wire.WarnKeyUsed {
		t.Errorf("the block is lifted, but the answer to a retry does not say that nothing was blocked: %+v", repeated)
	}
}

// Only a block that cuts an account off stops its apps.
func TestABlockOnAnAccountWithOnlyAppsWarnsUnlessItCutsThemOff(t *testing.T) {
	apps := &api.Services{Kind: "app", Of: func(string) []wire.AccountService { return []wire.AccountService{{Kind: "app", Name: "shop"}} }}
	s := newServer(t, newFleet(t), func(o *api.Options) { o.Services = []*api.Services{apps} })
	for kind, want := range map[string]wire.WarningCode{`"drop"`: "", `"limit","rate":{"bits_per_second":10000000}`: wire.WarnNoVM} {
		if b := add(t, s, `{"target":{"account":"acct-42"},"kind":`+kind+`}`); b.WarningCode != want {
			t.Errorf("%s: the warning is %q (%s), want %q", kind, b.WarningCode, b.Warning, want)
		}
	}
}

// The field cause says in all routes that a VM does not exist. The codes still differ.
func TestUnknownVMHasOneCause(t *testing.T) {
	s := newServer(t, newFleet(t))
	for _, c := range []struct {
		method, path, body string
		code               wire.Code
	}{
		{"GET", "/v1/vms/nobody", "", wire.CodeNotFound},
		{"GET", "/v1/explain?vm=nobody", "", wire.CodeNotFound},
		{"GET", "/v1/vms/nobody/drops", "", wire.CodeNotFound},
		{"GET", "/v1/blocks?vm=nobody", "", wire.CodeNotFound},
		{"DELETE", "/v1/vms/nobody", "", wire.CodeNotFound},
		{"POST", "/v1/blocks", `{"target":{"vm":"nobody"}}`, wire.CodeVMNotFound},
		{"DELETE", "/v1/blocks?vm=nobody&reason=unpaid", "", wire.CodeVMNotFound},
	} {
		p := decode[wire.Problem](t, s.do(t, request{method: c.method, path: c.path, body: c.body}), 404)
		if p.Code != c.code || p.Cause != wire.CodeVMNotFound {
			t.Errorf("%s %s: code %s, cause %q: %s", c.method, c.path, p.Code, p.Cause, p.Detail)
		}
	}
}
