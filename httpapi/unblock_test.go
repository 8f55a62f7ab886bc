package httpapi

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
)

const panelToken = "panel-secret-0123456789"

// helpDesk has the VMs web and mail of alice, whose account the billing panel's sync has blocked as b1.
type helpDesk struct{ *syncing }

func newHelpDesk(t *testing.T) helpDesk {
	d := helpDesk{newSyncing(t)}
	d.f.Apply(fsm.CreateToken{Name: "panel", Scope: fsm.ScopeBilling, Hash: sha256.Sum256([]byte(panelToken))})
	d.f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "alice"})
	d.f.Apply(fsm.DeclareVM{ID: "vm-2", Owner: "alice"})
	d.sync("alice", "")
	d.wantCutOff("web mail")
	return d
}

func (d helpDesk) sync(list, query string) wire.SyncResult {
	d.Helper()
	return decode[wire.SyncResult](d, d.s.do(d, request{
		method: http.MethodPut, path: "/v1/sync/unpaid?allow_lifting=9" + query, body: list, token: panelToken,
		header: map[string]string{"Content-Type": "text/plain"},
	}), http.StatusOK)
}

func (d helpDesk) post(token, path, body string) *http.Response {
	return d.s.do(d, request{method: http.MethodPost, path: "/v1/blocks" + path, body: body, token: token})
}

func (d helpDesk) support(path, body string) wire.Block {
	d.Helper()
	return decode[wire.Block](d, d.post(operatorToken, path, body), http.StatusOK)
}

func (d helpDesk) wantRefusal(res *http.Response, text string) {
	d.Helper()
	if p := decode[wire.Problem](d, res, max(res.StatusCode, http.StatusBadRequest)); !strings.Contains(p.Detail, text) {
		d.Errorf("the refusal is %q, want %q in it", p.Detail, text)
	}
}

func (d helpDesk) wantCutOff(want string) {
	d.Helper()
	var names []string
	for vm := range d.f.View().VMs("") {
		if d.f.View().Restriction(vm).Level == fsm.CutOff {
			names = append(names, vm.Name)
		}
	}
	if got := strings.Join(names, " "); got != want {
		d.Errorf("cut off are %q, want %q", got, want)
	}
}

func TestUndoLeavesTheBlockToBilling(t *testing.T) {
	d := newHelpDesk(t)
	if r := d.support("/b1/unblock", "{}").Reblock; r == nil || *r != (wire.Reblock{By: "sync", Actor: "token:panel", MaxGrace: "7d"}) {
		t.Errorf("the warning is %+v", r)
	}
	d.wantCutOff("")
	if b := d.support("/b1/undo", ""); b.Actor != "token:panel" || b.LiftedBy != "" {
		t.Errorf("after the undo: %+v", b)
	}
	d.wantCutOff("web mail")
	d.wantRefusal(d.post(operatorToken, "/b1/undo", ""), "nothing to undo")
	d.sync("", "") // the customer has paid
	d.wantRefusal(d.post(operatorToken, "/b1/undo", ""), "token:panel made the last change")
	d.wantCutOff("")
}

func TestUndoIsRefusedOnceThingsHaveChanged(t *testing.T) {
	for refusal, change := range map[string]func(helpDesk){
		"undo works for 15 minutes": func(d helpDesk) { d.f.Later(16 * time.Minute) },
		"again already, with b2":    func(d helpDesk) { d.sync("alice", "") },
		"is not to be blocked":      func(d helpDesk) { d.f.Apply(fsm.PutAccount{ID: "alice", DoNotBlockUntil: time.Now().Add(time.Hour)}) },
	} {
		d := newHelpDesk(t)
		d.support("/b1/unblock", "{}")
		change(d)
		d.wantRefusal(d.post(operatorToken, "/b1/undo", ""), refusal)
	}
}

func TestBillingRespectsAGracePeriod(t *testing.T) {
	const suspend = `{"target":{"account":"alice"},"reason":"unpaid"}`
	d := newHelpDesk(t)
	d.wantRefusal(d.post(operatorToken, "/b1/unblock", `{"duration":"8d"}`), "at most 7d")
	settings := d.f.View().Settings()
	settings.OperatorGrace = 10 * 24 * time.Hour
	d.f.Apply(fsm.PutSettings{Settings: settings})
	b := d.support("/b1/unblock", `{"duration":"8d"}`)
	if !b.Paused || b.Unblock.Action != "paused" || b.Reblock != nil || !b.StartsAt.Equal(b.Unblock.Until) {
		t.Errorf("the answer is %+v", b)
	}
	if r := d.sync("alice", ""); r.Kept != 1 {
		t.Errorf("the sync did %+v", r)
	}
	d.wantRefusal(d.post(panelToken, "", suspend), "has a grace period")
	d.wantRefusal(d.post(panelToken, "/b1/undo", ""), "token:staff made the last change")
	d.wantRefusal(d.post(panelToken, "/b1/unblock", `{"duration":"1s"}`), "needs")
	d.wantRefusal(d.s.do(d, request{method: http.MethodPatch, path: "/v1/blocks/b1", body: `{"starts_at":null}`, token: panelToken,
		header: map[string]string{"If-Match": fmt.Sprintf(`"%d"`, b.Revision)}}), "needs")
	d.wantCutOff("")

	d.support("/b1/resume", "{}")
	d.wantCutOff("web mail")
	d.support("/b1/unblock", `{"duration":"1d"}`)
	d.sync("alice", "&kind=reject")
	d.wantCutOff("")
	d.sync("", "") // a payment cancels the block's return, but one sync without the line must not take back the promise
	d.want("")
	d.sync("alice", "")
	d.wantCutOff("")
	d.f.Later(25 * time.Hour)
	decode[wire.Block](d, d.post(panelToken, "", suspend), http.StatusCreated)
}

func TestAnExceptionOutlivesBillingsRequests(t *testing.T) {
	const onlyWeb = `{"only":{"vm":"web"},"duration":"3d"}`
	d := newHelpDesk(t)
	for body, want := range map[string]string{"{}": "web mail", onlyWeb: "web"} {
		p := decode[wire.Preview](d, d.post(operatorToken, "/b1/unblock?dry_run=true", body), http.StatusOK)
		if got := strings.Join(p.Impact.Names, " "); got != want || len(p.Would.Block.StillBlocked) > 0 {
			t.Errorf("%s would free %q, want %q: %+v", body, got, want, p.Would.Block)
		}
	}
	d.wantCutOff("web mail")
	d.wantRefusal(d.post(operatorToken, "/b1/unblock", `{"only":{"vm":"web"}}`), "at most 7d")
	d.wantRefusal(d.post(adminToken, "/b1/unblock", `{"only":{"vm":"shop"}}`), "is not a VM of account alice")
	d.support("/b1/unblock", onlyWeb)
	d.sync("alice", "&kind=reject") // replaces the block
	d.wantCutOff("mail")
	due := decode[wire.Page[wire.Due]](d, d.s.do(d, request{method: http.MethodGet, path: "/v1/schedule"}), http.StatusOK).Items
	if len(due) != 1 || due[0].What != wire.DueStart || due[0].Only.VM != "vm-1" {
		t.Errorf("the schedule is %+v", due)
	}
	d.support("/b2/resume", `{"only":{"vm":"web"}}`)
	d.wantCutOff("web mail")
}

func TestAnswersNameTheBlocksThatStay(t *testing.T) {
	d := newHelpDesk(t)
	at := func(after time.Duration) string {
		return fmt.Sprintf(`{"at":%q}`, time.Now().Add(after).Format(time.RFC3339))
	}
	b := decode[wire.Block](d, d.post(operatorToken, "", `{"target":{"vm":"web"},"duration":"2h"}`), http.StatusCreated)
	if len(b.OutlastedBy) != 1 || b.OutlastedBy[0].Block != "b1" {
		t.Errorf("a block for two hours is outlasted by %+v", b.OutlastedBy)
	}
	d.wantRefusal(d.post(operatorToken, "/b2/unblock", at(3*time.Hour)), "ends earlier by itself")
	d.wantRefusal(d.post(operatorToken, "/b2/unblock", at(-time.Hour)), "has passed")
	if still := d.support("/b1/unblock", at(3*time.Hour)).StillBlocked; len(still) != 0 {
		t.Errorf("in three hours, still blocked are %+v", still)
	}
	if still := d.support("/b1/unblock", at(time.Hour)).StillBlocked; len(still) != 1 || still[0].By[0].Block != "b2" {
		t.Errorf("in an hour, still blocked are %+v", still)
	}
	d.wantCutOff("web mail")
}

// TestLiftingInTheFirstFormat: a fleet whose format can't be raised yet must still be able to lift blocks.
func TestLiftingInTheFirstFormat(t *testing.T) {
	for _, path := range []string{"/v1/blocks/b1", "/v1/blocks?account=alice&reason=abuse"} {
		f := apitest.NewUpgraded(t, 1)
		d := helpDesk{&syncing{t, f, newServer(t, f)}}
		f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "alice"}, Reason: "abuse"})
		d.wantRefusal(d.post(operatorToken, "/b1/unblock", `{"duration":"1d"}`), "upgrade")
		if res := newServer(t, f).do(t, request{method: http.MethodDelete, path: path}); res.StatusCode != http.StatusOK {
			t.Errorf("DELETE %s: %d", path, res.StatusCode)
		}
		d.want("")
	}
}

func TestAGracePeriodPostponesBillingsNextStep(t *testing.T) {
	d := newHelpDesk(t)
	tomorrow := time.Now().Add(24 * time.Hour).Truncate(time.Second)
	body := fmt.Sprintf(`{"target":{"account":"alice"},"reason":"unpaid","starts_at":%q}`, tomorrow.Format(time.RFC3339))
	decode[wire.Block](d, d.post(panelToken, "", body), http.StatusCreated)
	wantStart := func(want time.Time) {
		t.Helper()
		if b, _ := d.f.View().Block("b2"); !b.StartsAt.Equal(want) {
			t.Errorf("the next step starts at %v, want %v", b.StartsAt, want)
		}
	}
	wantStart(d.support("/b1/unblock", `{"duration":"5d"}`).StartsAt)
	d.support("/b1/undo", "")
	wantStart(tomorrow)
}

func TestAnExceptionOutlivesABlockThatEnds(t *testing.T) {
	d := newHelpDesk(t)
	d.support("/b1/unblock", `{"only":{"vm":"web"},"duration":"5d"}`)
	b := d.f.Apply(fsm.PatchBlock{ID: "b1", EndsAt: new(time.Now())}).Block
	d.f.Apply(fsm.FireBlock{ID: b.ID, Revision: b.Revision, At: b.EndsAt})
	d.wantCutOff("")
	d.sync("alice", "")
	d.wantCutOff("mail")
}

func TestUndoAndResumeKeepTheSafetyLimits(t *testing.T) {
	d := newHelpDesk(t)
	d.f.Apply(fsm.DescribeList{Name: "feed"})
	d.f.Apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}})
	d.support("/b2/unblock", "{}")
	d.f.Apply(fsm.PatchList{Name: "feed", Add: fsm.AppendPacked(nil, netip.MustParsePrefix("198.18.0.0/15"))})
	d.wantRefusal(d.post(operatorToken, "/b2/undo", ""), "list feed has changed")

	const office = `{"only":{"prefix":"203.0.113.9"}}`
	d.f.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("203.0.113.0/24")}})
	d.support("/b3/unblock", office)
	d.wantRefusal(d.s.do(d, request{method: http.MethodPost, path: "/v1/blocks/b3/resume", body: office, from: "203.0.113.9:4711"}),
		"you work from 203.0.113.9")
}

func TestAPauseKeepsTheFirstStartAndTheDeadline(t *testing.T) {
	d := newHelpDesk(t)
	before := d.f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "shop"}, ConfirmWithin: 96 * time.Hour}).Block
	d.support("/b2/unblock", `{"duration":"3d"}`)
	d.support("/b2/resume", "{}")
	if b, _ := d.f.View().Block("b2"); !b.ConfirmBy.Equal(before.ConfirmBy) || !b.Override.FirstStart.Equal(before.CreatedAt) {
		t.Errorf("the block is %+v, and was %+v", b, before)
	}
}
