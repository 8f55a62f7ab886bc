package notify

import (
	"testing"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// TestAnAccountAboveItsTrafficIsTold: the staff and the customer are told when an account exceeds its monthly traffic. Messages about the
// state of the fleet do not count this as an incident.
func TestAnAccountAboveItsTrafficIsTold(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "incident:traffic_month")
	b.set("recipients/customer", Recipient{Channel: channel.Email, Address: "c@example.com"})
	b.set("rules/customer", Rule{Events: []string{"incident"}, Recipients: []string{"customer"}, Owners: []string{"acct"}})
	b.leader().run(time.Second)
	overQuota := incident.Incident{Owner: "acct", Kind: incident.TrafficMonth, Began: b.now.UTC(), Peak: 2001, Ceiling: 2000}
	b.Apply(fsmtest.PutObject(incident.Object, "20261221-120000-1", overQuota, 0))
	b.Apply(fsmtest.PutObject(shared.ResponseName, "20261221-120000-1", map[string]any{"account": "acct", "kind": overQuota.Kind,
		"policy": "quota", "state": proposed, "since": b.now.UTC()}, 0))
	b.leader().run(3 * time.Second)
	got := map[string]bool{}
	for _, m := range b.messages() {
		_, text := write(&m.Message, &Recipient{Channel: channel.SMS, Language: "en"})
		_, russian := write(&m.Message, &Recipient{Channel: channel.SMS, Language: "ru"})
		got[m.Recipient+": "+text], got[m.Recipient+": "+russian] = true, true
	}
	for _, want := range []string{
		"ann: high monthly traffic: account acct, 2001 GB in a month",
		"customer: We have measured 2001 GB in a month for your account acct: high monthly traffic.",
		"customer: Мы измерили у вашего аккаунта acct 2001 ГБ за месяц: большой трафик за месяц.",
		"ann: Policy quota waits for your decision on account acct: high monthly traffic " +
			"https://192.0.2.1:8440/incidents/20261221-120000-1",
	} {
		if !got[want] {
			t.Errorf("nobody was told %q, but %v", want, got)
		}
	}
	if s := (condition{}).state(b.View(), b.now); s.Incidents > 0 {
		t.Errorf("the state of the fleet has %d incidents", s.Incidents)
	}
}
