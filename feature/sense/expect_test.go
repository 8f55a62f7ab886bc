package sense

import (
	"net/http"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

func (s *scene) expect(token, body string, status int) {
	s.t.Helper()
	s.request(token, "POST /v1/incidents/"+s.latest().ID+"/expect "+body, status)
}

func (s *scene) exemption() *fsm.Exemption {
	return s.fleet.View().ExemptionsOn(fsm.Target{VM: "vm-1"})[0]
}

func TestAnOperatorExpectsTraffic(t *testing.T) {
	s, logs := newScene(t), byDestination{ownServer: syslog(8_000)}
	s.send(5, logs)
	until := time.Now().Add(time.Hour).Truncate(time.Second)
	for _, end := range []time.Time{until, until.Add(time.Hour)} { // a person has extended the second block
		s.fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 100}}, EndsAt: end})
	}
	s.fleet.Apply(shared.Responses.Put(s.latest().ID, shared.Response{VM: "vm-1", Blocks: []string{"b1", "b2"}, Until: until}, nil))
	s.expect("look", `{}`, http.StatusForbidden)
	s.expect("staff", `{"duration":"1y"}`, http.StatusForbidden)
	for _, bad := range []string{`{"rate":0}`, `{"duration":"long"}`, `{"destination":"0.0.0.0/0"}`} {
		s.expect("staff", bad, http.StatusUnprocessableEntity)
	}
	s.expect("staff", `{"note":"logs"}`, http.StatusOK)
	if e := s.exemption(); e.From.Rate != 16_000 || e.Note != "logs" || e.EndsAt.Sub(e.CreatedAt) != fsm.DefaultOperatorGrace {
		t.Errorf("the exemption is %+v", e)
	}
	for id, want := range map[string]fsm.BlockState{"b1": fsm.BlockLifted, "b2": fsm.BlockActive} {
		if b, _ := s.fleet.View().Block(id); b.State != want {
			t.Errorf("%s is %s", id, b.State)
		}
	}
	s.detector.open[[2]string{"vm-1", "udp_flood_out"}].record.Peak *= 2 // the node has a change to write
	if err := s.detector.write(t.Context()); err != nil || s.latest().Expected == nil {
		t.Fatalf("the node has erased the mark: %v", err)
	}
	s.send(600, logs)
	s.wantOpen("the same traffic", "")
	s.send(3, byDestination{ownServer: syslog(17_000)})
	s.wantOpen("above the rate", "udp_flood_out")
	s.send(65, byDestination{ownServer: syslog(8_000), stranger: {Packets: 5_000, ICMP: 5_000}})
	s.wantOpen("another kind", "icmp_flood_out")
	s.fleet.Apply(fsm.EndExemption{ID: s.exemption().ID})
	s.send(65, logs)
	s.wantOpen("after the exemption", "udp_flood_out")
}

func TestTrafficIsExpectedWithOneDestination(t *testing.T) {
	video := count.Direction{Packets: 200_000, UDP: 200_000, Bytes: 200_000_000} // also above the thresholds of flood_out and volume_out
	for kind, each := range map[string]count.Direction{"udp_flood_out": video, "mail": submissions(20)} {
		s := newScene(t)
		s.send(60, byDestination{ownServer: each})
		s.expect("staff", `{"destination":"198.51.100.0/24"}`, http.StatusOK)
		s.send(120, byDestination{ownServer: each})
		s.watched = watch(s.fleet, "n2", s.end) // the VM migrates, and the registry does not know yet
		s.guests["vm-1"] = []string{"tap0"}
		s.detector.addUsual(&handover{VM: "vm-1", Steps: detect.LearnSteps})
		s.send(60, byDestination{ownServer: each})
		if all := newestFirst(s.fleet.View(), ""); len(all) != 1 || all[0].Ended == nil {
			t.Fatalf("the same traffic: %s", summary(s.fleet))
		}
		s.send(30, byDestination{ownServer: shrink(each, 2), stranger: shrink(each, 4)})
		s.wantOpen("another destination", kind)
		s.send(125, byDestination{ownServer: each})
		s.wantOpen("the same traffic again", "")
		s.send(60, byDestination{ownServer: grow(each, 3)})
		s.wantOpen("above the rate", kind)
	}
}

func TestExpectingNeverNarrowsAnExemptionByDefault(t *testing.T) {
	s := newScene(t)
	s.send(5, byDestination{ownServer: syslog(8_000)})
	s.expect("root", `{"rate":50000}`, http.StatusOK)
	s.expect("staff", `{"rate":60000}`, http.StatusConflict)
	s.expect("staff", `{}`, http.StatusOK)
	if e := s.exemption(); e.From.Rate != 50_000 || !e.EndsAt.IsZero() {
		t.Errorf("the exemption is %+v", e)
	}
}

func TestWhatCannotBeExpected(t *testing.T) {
	s := newScene(t)
	s.request("root", "POST /v1/incidents/none/expect {}", http.StatusNotFound)
	for _, i := range []incident.Incident{
		{VM: "vm-1", Kind: "report_mail"}, {VM: "vm-1", Kind: incident.QuotaUsed}, {VM: "vm-9", Kind: "mail"},
		{VM: "vm-1", Kind: "mail", Owner: "seller"},
	} {
		s.fleet.Apply(shared.Incidents.Put("i1", i, nil))
		s.expect("root", `{}`, http.StatusConflict)
	}
}

func TestAnAccountsExemptionEndsAnIncidentOnlyWithARate(t *testing.T) {
	s, logs := newScene(t), byDestination{ownServer: syslog(8_000)}
	grant := fsm.GrantExemption{Subject: fsm.Target{Account: "alice"}, From: fsm.Cause{Incident: "udp_flood_out"}}
	s.fleet.Apply(grant)
	s.send(5, logs)
	s.wantOpen("a grace period", "udp_flood_out")
	grant.From.Rate = 9_000
	s.fleet.Apply(grant)
	s.send(1, logs)
	s.wantOpen("a rate", "")
}
