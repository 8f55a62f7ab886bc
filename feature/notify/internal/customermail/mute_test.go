package customermail

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
)

func TestOnTheSuspectsOtherVMsOnlyNewBlocksOfStaffAreMuted(t *testing.T) {
	byStaff := func(b *bed) { b.block(fsm.AddBlock{Target: fsm.Target{VM: "a2"}}) }
	byPolicy := func(b *bed) { b.block(fsm.AddBlock{Target: fsm.Target{VM: "a2"}, Incident: "mail"}) }
	for name, c := range map[string]struct {
		block        func(*bed)
		began, ended time.Duration // of the case, from now; it is open if ended is 0
		want         string
	}{
		"staff":                  {byStaff, -time.Minute, 0, ""},
		"staff, before the case": {byStaff, time.Minute, 0, "alice started"},
		"staff, 6 days after it": {byStaff, -240 * time.Hour, -6 * 24 * time.Hour, ""},
		"staff, 8 days after it": {byStaff, -240 * time.Hour, -8 * 24 * time.Hour, "alice started"},
		"a policy":               {byPolicy, -time.Minute, 0, "alice started"},
		"a quota":                {func(b *bed) { b.blockForQuota("a2") }, -time.Minute, 0, "alice started"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBed(t)
			i := incident.Incident{VM: "a1", Owner: "alice", Kind: childAbuse, Began: b.now.Add(c.began), Case: &incident.Case{}}
			if c.ended != 0 {
				i.Ended = new(b.now.Add(c.ended))
			}
			b.Apply(shared.Incidents.Put("c1", i, nil))
			c.block(b)
			b.want(0, c.want)
		})
	}
}

func TestAWaitingMailAboutABlockIsWithheldOnceItsVMIsDeleted(t *testing.T) {
	b := newBed(t)
	b.block(fsm.AddBlock{})
	b.want(0, "alice started")
	b.report("c1", "report_phishing", "user:ann")
	b.want(0, "alice abuse")
	b.remove("a1")
	vm, _ := b.View().VM("a1")
	withheld := func(mail int, after time.Duration) bool {
		at := vm.GoneAt.Add(after)
		return Withheld(b.View(), b.mails[mail], at, at) != ""
	}
	if withheld(0, 2*retention.MaxInstallTime) {
		t.Error("the mail is withheld although the VM may only be absent")
	}
	if deleted := fsm.DefaultForgetVMsAfter; !withheld(0, deleted) || withheld(1, deleted) {
		t.Error("once the VM counts as deleted, want the mail about its block withheld, and that about its case sent")
	}
}

func TestTheAudienceOfABlock(t *testing.T) {
	b := newBed(t)
	for _, account := range []string{"alice", "bob"} {
		b.Apply(shared.Profiles.Put(shared.ProfileID(account), shared.Profile{Account: account, Email: account + "@example.com"}, nil))
	}
	b.report("c1", childAbuse, "")
	server, err := httpapi.New(api.Options{Backend: b, Version: "test", Routes: Routes(nil)})
	if err != nil {
		t.Fatal(err)
	}
	check := func(enabled bool) {
		t.Helper()
		r := httptest.NewRequest(http.MethodGet, settingsPath+"/audience?account=alice&account=bob&account=carol", nil)
		r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
		w := httptest.NewRecorder()
		server.Handler().ServeHTTP(w, r)
		var got MailAudience
		if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
			t.Fatal(err, w.Body)
		}
		if got.Enabled != enabled || !slices.Equal(got.Reachable, []string{"bob"}) || !slices.Equal(got.Skipped, []string{"alice", "carol"}) {
			t.Errorf("got %+v, want enabled %t, and neither the suspect alice nor carol, who has no address", got, enabled)
		}
	}
	check(true)
	b.Apply(shared.CustomerMails.Delete(settingsID, 0))
	check(false)
	b.turnOn(false)
	b.Apply(fsm.PutObject{Kind: fsm.ObjectPassive, ID: fsm.PassiveFleet, Data: `{"watch_only":true}`})
	check(false)
}
