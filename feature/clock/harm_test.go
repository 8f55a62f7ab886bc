package clock

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/harm"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestAResetRecordsWhatItLeavesWrong(t *testing.T) {
	f := apitest.New(t)
	f.Form()
	block := func(account string, op fsm.AddBlock) *fsm.Block {
		op.Target.Account, op.Reason = account, "unpaid"
		return f.Apply(op).Block
	}
	exempt := func(account string, d time.Duration) string {
		return f.Apply(fsm.GrantExemption{Subject: fsm.Target{Account: account}, From: fsm.Cause{Reason: "unpaid"}, Duration: d}).Exemption.ID
	}
	passTime := func(d time.Duration) {
		f.Later(d)
		for _, e := range slices.Collect(f.View().Exemptions()) {
			f.Apply(fsm.EndExemption{ID: e.ID})
		}
		for _, b := range slices.Collect(f.View().Due()) {
			f.Apply(fsm.FireBlock{ID: b.ID, Revision: b.Revision, At: b.Due()})
		}
	}
	block("on-time", fsm.AddBlock{Duration: time.Second})
	block("spammer", fsm.AddBlock{Duration: time.Hour})
	block("unconfirmed", fsm.AddBlock{ConfirmWithin: time.Hour})
	block("planned", fsm.AddBlock{StartsAt: time.Now().Add(time.Hour)})
	block("payer", fsm.AddBlock{})
	exempt("payer", time.Hour)
	exempt("promised", time.Hour)
	attacker := fsm.Target{Prefix: netip.MustParsePrefix("198.51.100.7/32")}
	f.Apply(fsm.AddBlock{Target: attacker, Reason: "attack", Note: "ban: ssh", Duration: time.Hour})
	passTime(24 * time.Hour)
	block("served", fsm.AddBlock{Duration: time.Hour})
	exempt("used", time.Hour)
	passTime(2 * time.Hour)
	block("endless", fsm.AddBlock{})
	block("too-long", fsm.AddBlock{Duration: time.Hour})
	block("too-late", fsm.AddBlock{StartsAt: time.Now().Add(30 * time.Hour)})
	spared := exempt("spared", time.Hour)
	f.Later(-26 * time.Hour)

	s := &service{node: new(featuretest.Node(f, feature.Node{}))}
	api, err := httpapi.New(api.Options{Backend: f, Routes: s.routes()})
	if err != nil {
		t.Fatal(err)
	}
	request, answer := httptest.NewRequestWithContext(t.Context(), http.MethodPost, resetPath, nil), httptest.NewRecorder()
	request.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	api.Handler().ServeHTTP(answer, request)
	if answer.Code != http.StatusOK {
		t.Fatal(answer.Body)
	}
	var got []string
	for _, e := range harm.Open(f.View(), time.Now()) {
		got = append(got, e.Target.Account+": "+strings.Join(strings.Fields(e.Command)[1:3], " "))
	}
	slices.Sort(got)
	want := []string{"payer: unblock b5", "promised: exemption add", "spammer: block add", "spared: exemption edit", "too-late: block edit",
		"too-long: block edit", "unconfirmed: block add"}
	if !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	f.Apply(fsm.ChangeExemption{ID: spared, Duration: time.Hour})
	if left := harm.Open(f.View(), time.Now()); len(left) != len(want)-1 {
		t.Errorf("after the exemption was corrected: %v", left)
	}
}
