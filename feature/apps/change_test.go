package apps

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/imagetest"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// runShop makes the app shop of the account ann, with a password and the port 9000. It returns the digest of its image.
func (b *bed) runShop() string {
	digest := call[apitypes.StoredImage](b, "POST", "/v1/app-images", imagetest.Archive(b.t, "hello"), 200).Digest
	call[apitypes.AppStatus](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{
		Image: digest, Account: new("ann"), Listen: 9000, Environment: map[string]string{"PASSWORD": "s3cret"},
	}, 200)
	return digest
}

func (b *bed) shopVariables() map[string]string {
	a, _ := state.Apps.Get(b.View(), "shop")
	a.ID = "shop"
	e, err := a.OpenEnvironment(b.node.Secrets)
	if err != nil {
		b.t.Fatal(err)
	}
	return e
}

func TestCreatingAnAppNeverChangesAnother(t *testing.T) {
	b := newBed(t)
	digest := b.runShop()
	before := b.View().Index()
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: digest, Account: new("bob")}, 409)
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: digest}, 412, "If-None-Match", "*")
	call[any](b, "PUT", "/v1/apps/shpo", apitypes.AppRequest{Backs: 2}, 404)
	call[any](b, "PUT", "/v1/apps/blog", apitypes.AppRequest{Image: digest, Listen: 9000}, 422)
	if b.View().Index() != before {
		t.Error("a request that was refused has written something")
	}
	call[any](b, "PUT", "/v1/apps/blog", apitypes.AppRequest{Image: digest}, 200, "If-None-Match", "*")
}

func TestATransferKeepsNeitherVariablesNorOutput(t *testing.T) {
	b := newBed(t)
	b.start(b.catalogs.Run)
	front, back := b.join(apitypes.Invitation{Role: "front", Address: netip.MustParseAddr("203.0.113.5")}),
		b.join(apitypes.Invitation{Role: "back"})
	b.runShop()
	b.plan1(front, back)
	old := back.place(back.want.Backs[0].ID)
	old.Log = []hostapi.Line{{Number: 1, Time: time.Now(), Text: "an order of ann's customer"}}
	if err := back.Report(t.Context(), hostapi.Report{Level: hostapi.Level, Places: []hostapi.Place{old}}); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the line is there", func() bool { return len(call[apitypes.AppLines](b, "GET", "/v1/apps/shop/logs", nil, 200).Items) == 1 })

	status := call[apitypes.AppStatus](b, "POST", "/v1/apps/shop/transfer", apitypes.AppTransfer{Account: "bob"}, 200)
	lines := call[apitypes.AppLines](b, "GET", "/v1/apps/shop/logs", nil, 200)
	if status.Account != "bob" || len(b.shopVariables())+len(lines.Items) > 0 {
		t.Errorf("the app is %+v, with %v and %v", status, b.shopVariables(), lines)
	}
	call[any](b, "POST", "/v1/apps/shop/rollback", apitypes.AppRollback{}, 409)
	if b.plan1(front, back); slices.ContainsFunc(back.want.Backs, func(p hostapi.Back) bool { return p.ID == old.ID }) {
		t.Error("the copy with ann's secrets goes on")
	}
}

func TestVariablesAreMerged(t *testing.T) {
	b := newBed(t)
	b.runShop()
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{SetVariables: map[string]string{"DEBUG": "1", "TZ": "UTC"}}, 200)
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{UnsetVariables: []string{"DEBUG"}}, 200)
	for want, request := range map[string]apitypes.AppRequest{
		"Its variables: PASSWORD, TZ":   {UnsetVariables: []string{"PASSWORD=s3cret"}},
		`"TZ", which is also being set`: {UnsetVariables: []string{"TZ"}, SetVariables: map[string]string{"TZ": "s3cret"}},
	} {
		answer := fmt.Sprint(call[any](b, "PUT", "/v1/apps/shop", request, 422))
		if !strings.Contains(answer, want) || strings.Contains(answer, "s3cret") {
			t.Errorf("the answer is %s, want %q", answer, want)
		}
	}
	if got := b.shopVariables(); !maps.Equal(got, map[string]string{"PASSWORD": "s3cret", "TZ": "UTC"}) {
		t.Errorf("the variables are %v", got)
	}
}

func TestAnAccountIsKnownByItsApps(t *testing.T) {
	b := newBed(t)
	b.start(b.catalogs.Run)
	b.runShop()
	wait.Until(t, "the catalog has the app", func() bool { return len(b.services("ann")) == 1 })
	unpaid := wire.BlockRequest{Target: wire.Target{Account: "ann"}, Reason: "unpaid"}
	preview := call[wire.Preview](b, "POST", "/v1/blocks?dry_run=true", unpaid, 200)
	for where, got := range map[string][]wire.AccountService{
		"account": call[wire.Account](b, "GET", "/v1/accounts/ann", nil, 200).Services,
		"search":  call[wire.Found](b, "GET", "/v1/search?q=sho", nil, 200).Services,
		"preview": preview.Impact.Services,
	} {
		if len(got) != 1 || got[0].Name != "shop" {
			t.Errorf("the %s has %+v", where, got)
		}
	}
}

func TestOnlyNewAppsAreStickyByDefault(t *testing.T) {
	b := newBed(t)
	b.start(b.catalogs.Run)
	front, back := b.join(apitypes.Invitation{Role: "front", Address: netip.MustParseAddr("203.0.113.5")}),
		b.join(apitypes.Invitation{Role: "back"})
	b.runShop()
	if b.plan1(front, back); front.want.Fronts[0].Cookie != "palisade_shop" {
		t.Errorf("the front gets %+v", front.want.Fronts)
	}
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Sticky: new(false)}, 200)
	if status := call[apitypes.AppStatus](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Backs: 2}, 200); status.Sticky ||
		status.Version != 1 {
		t.Errorf("after another change, the app is %+v", status)
	}
}

func TestScalingDuringARestartKeepsTheVersionsApart(t *testing.T) {
	b := newBed(t)
	b.runShop()
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Restart: true, StopFirst: true}, 200)
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Backs: 2, StopTimeout: 90}, 200)
	if a := b.shop(); a.Version != 2 || !a.StopFirst {
		t.Errorf("the app is %+v", a)
	}
}

func TestFieldsOfALaterReleaseSurviveChangesButNoTransfer(t *testing.T) {
	b := newBed(t)
	b.runShop()
	data := func() string {
		o, _ := state.Apps.Object(b.View(), "shop")
		return o.Data
	}
	with := func(field string) fsm.Op {
		return fsm.PutObject{Kind: state.Apps.Name(), ID: "shop", Data: "{" + field + "," + data()[1:]}
	}
	b.Set(func() { b.Screen = nil }) // a leader of the later release writes it
	b.Apply(with(`"later_setting":1`))
	b.Set(func() { b.Screen = b.screen })
	if _, err := b.Propose(t.Context(), fsm.Command{Actor: "node:n2", Op: with(`"later_secret":"plain"`)}); err != nil {
		t.Fatal(err)
	}
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Backs: 2}, 200)
	b.plan1()
	if !strings.Contains(data(), "later_setting") || strings.Contains(data(), "later_secret") {
		t.Errorf("after changes, the app is %s", data())
	}
	call[any](b, "POST", "/v1/apps/shop/transfer", apitypes.AppTransfer{Account: "bob"}, 200)
	if strings.Contains(data(), "later_setting") {
		t.Errorf("after a transfer, the app is %s", data())
	}
}
