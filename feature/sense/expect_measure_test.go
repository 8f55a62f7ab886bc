package sense

import (
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// abuses has, for each kind of abuse, a second of traffic that is just enough for an incident.
var abuses = map[string]count.Direction{
	"mail":           submissions(2),
	"guessing":       {Packets: 54, TCPNew: 6, LoginNew: 6},
	"reflection_out": {Packets: 11_000, UDP: 11_000, Reflected: 11_000, Bytes: 1_100_000},
	"syn_flood_out":  {Packets: 2_200, TCPNew: 2_200, Unanswered: 2_200},
	"scan":           {Packets: 220, TCPNew: 220, Unanswered: 220, Targets: 220, Remotes: 220},
	"fragments_out":  {Packets: 11_000, UDP: 11_000, Fragments: 11_000},
	"icmp_flood_out": {Packets: 11_000, ICMP: 11_000},
	"udp_flood_out":  syslog(11_000),
	"flood_out":      {Packets: 160_000, Bytes: 9_600_000},
	"volume_out":     {Packets: 100_000, Bytes: 140_000_000},
}

// cutOffAtOnce sends traffic until it is an incident, and then does what an automatic policy does.
func (s *scene) cutOffAtOnce(kind string, each count.Direction) {
	s.t.Helper()
	for i := 0; i < 60 && len(newestFirst(s.fleet.View(), "")) == 0; i++ {
		s.send(1, byDestination{ownServer: each})
	}
	s.wantOpen("before the block", kind)
	until := time.Now().Add(time.Hour).Truncate(time.Second)
	s.fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, EndsAt: until})
	s.fleet.Apply(shared.Responses.Put(s.latest().ID, shared.Response{VM: "vm-1", Blocks: []string{"b1"}, Until: until}, nil))
}

func (s *scene) wantNoNewIncident(when string) {
	s.t.Helper()
	if all := newestFirst(s.fleet.View(), ""); len(all) != 1 || all[0].Ended == nil {
		s.t.Fatalf("%s: %s", when, summary(s.fleet))
	}
}

func TestAFalseAlarmBehindABlockFreesTheVM(t *testing.T) {
	for _, rule := range detect.Rules() {
		if !rule.FromVM {
			continue
		}
		for _, body := range []string{`{}`, `{"destination":"198.51.100.0/24"}`} {
			t.Run(rule.ID+body, func(t *testing.T) {
				s, full := newScene(t), grow(abuses[rule.ID], 5)
				s.cutOffAtOnce(rule.ID, abuses[rule.ID])
				s.expect("staff", body, http.StatusOK)
				author := s.exemption().Actor
				s.send(600, byDestination{ownServer: full})
				s.wantNoNewIncident("the same traffic")
				e, mark := s.exemption(), s.latest().Expected
				if e.Actor != author || float64(e.From.Rate) != mark.Rate || !mark.MeasuringUntil.IsZero() {
					t.Errorf("the exemption is %+v, and the mark %+v", e, mark)
				}
				s.send(30, byDestination{ownServer: grow(full, 10)})
				if again := s.latest(); again.Ended != nil {
					t.Errorf("ten times as much: %s", summary(s.fleet))
				}
			})
		}
	}
}

func TestExpectedTrafficIsMeasuredWhenItReturns(t *testing.T) {
	few, full := abuses["mail"], byDestination{ownServer: submissions(50)}
	for name, c := range map[string]struct {
		body      string
		meanwhile func(*scene)
		passes    bool
	}{
		"after the mail server's next retry": {`{}`, func(s *scene) { s.send(1800, nil) }, true},
		"on another node": {`{}`, func(s *scene) {
			s.send(30, full)
			s.watched = watch(s.fleet, "n2", s.end)
			s.guests["vm-1"] = []string{"tap0"}
		}, true},
		"too late": {`{}`, func(s *scene) {
			s.end = s.latest().Expected.MeasuringUntil
			s.send(2, nil)
		}, false},
		"with a rate from staff": {`{"rate":300}`, func(*scene) {}, false},
		"after staff have ended the exemption": {`{}`, func(s *scene) {
			s.send(15, full)
			s.fleet.Apply(fsm.EndExemption{ID: s.exemption().ID})
		}, false},
		"after staff have set the rate": {`{}`, func(s *scene) {
			s.send(15, full)
			s.fleet.Apply(fsm.GrantExemption{Subject: fsm.Target{VM: "vm-1"}, From: fsm.Cause{Incident: "mail", Rate: 999}})
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t)
			s.cutOffAtOnce("mail", few)
			s.expect("staff", c.body, http.StatusOK)
			c.meanwhile(s)
			s.send(100, full)
			if !c.passes {
				s.wantOpen("in the first two minutes", "mail")
				return
			}
			s.send(200, full)
			s.wantNoNewIncident("the same traffic")
			if rate := s.exemption().From.Rate; rate != 6_000 {
				t.Errorf("the rate is %d", rate)
			}
		})
	}
}

func TestAFloodIsMeasuredWhenItReturns(t *testing.T) {
	s := newScene(t)
	s.cutOffAtOnce("udp_flood_out", abuses["udp_flood_out"])
	s.expect("staff", `{}`, http.StatusOK)
	s.send(600, byDestination{ownServer: syslog(10)})
	s.send(200, byDestination{ownServer: syslog(60_000)})
	s.wantNoNewIncident("after a pause")
}

func TestAMeasurementRaisesNoOtherExemption(t *testing.T) {
	for _, other := range []fsm.Cause{{Incident: "scan"}, {Incident: "mail", Remote: netip.MustParsePrefix("192.0.2.128/25")}} {
		s := newScene(t)
		s.cutOffAtOnce("mail", abuses["mail"])
		s.expect("staff", `{}`, http.StatusOK)
		other.Rate = s.exemption().From.Rate
		s.fleet.Apply(fsm.EndExemption{ID: s.exemption().ID})
		s.fleet.Apply(fsm.GrantExemption{Subject: fsm.Target{VM: "vm-1"}, From: other})
		if e := provisionalExemption(s.fleet.View(), new(s.latest().Incident)); e != nil {
			t.Errorf("it would raise %+v", e.From)
		}
	}
}

func TestABurstThatIsOverIsNotMeasuredAgain(t *testing.T) {
	s := newScene(t)
	s.send(5, byDestination{ownServer: submissions(50)})
	s.send(180, nil)
	s.expect("staff", `{}`, http.StatusOK)
	if until := s.latest().Expected.MeasuringUntil; !until.IsZero() {
		t.Errorf("it is measured until %s", until)
	}
}

func TestOtherDestinationsCountWhileExpectedTrafficIsMeasured(t *testing.T) {
	s := newScene(t)
	s.cutOffAtOnce("mail", abuses["mail"])
	s.expect("staff", `{"destination":"198.51.100.0/24"}`, http.StatusOK)
	s.send(30, byDestination{ownServer: submissions(50), stranger: submissions(10)})
	s.wantOpen("another destination", "mail")
}

func TestOnlyAnUnreliablePeakIsMeasuredAgain(t *testing.T) {
	for name, c := range map[string]struct {
		kind     string
		seconds  int
		blocked  bool
		measured bool
	}{
		"a flood":                   {"udp_flood_out", 5, false, false},
		"behind a block by staff":   {"udp_flood_out", 5, true, true},
		"mail in its first minute":  {"mail", 60, false, true},
		"mail after its first ones": {"mail", 180, false, false},
	} {
		s := newScene(t)
		s.send(c.seconds, byDestination{ownServer: abuses[c.kind]})
		if c.blocked {
			s.fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}})
		}
		s.send(11, byDestination{ownServer: grow(abuses[c.kind], 2)}) // a new peak, so that the node writes the incident
		s.expect("staff", `{}`, http.StatusOK)
		if measured := !s.latest().Expected.MeasuringUntil.IsZero(); measured != c.measured {
			t.Errorf("%s: measured again: %t", name, measured)
		}
	}
}
