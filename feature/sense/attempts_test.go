package sense

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/util/console"
)

func closing(target fsm.Target, ports ...uint16) fsm.AddBlock {
	b := fsm.AddBlock{Target: target, Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out}, Reason: fsm.ReasonAbuse}
	for _, port := range ports {
		b.Ports = append(b.Ports, fsm.PortRange{Protocol: 6, First: port, Last: port})
	}
	return b
}

// toSilentServer is what the kernel counts of connections to one mail server that does not answer, apart from the first in each minute.
func toSilentServer(n uint64) count.Direction {
	return count.Direction{Packets: n, TCPNew: n, Unanswered: n, MailTried: n, SMTPTried: n}
}

// answering is a fleet whose only node answers questions with a detector.
type answering struct {
	*apitest.Fleet
	detector *detector
}

func (a answering) Ask(ctx context.Context, _ string, q fsm.Query) (fsm.Report, error) {
	topic, answer := askAttempts.By(a.detector.Attempts)
	gateTopic, gateAnswer := askGateEffects.By(a.detector.GateEffects)
	report := featuretest.Answer(ctx, map[string]fsm.Answerer{topic: answer, gateTopic: gateAnswer}, q)
	report.Enforced = a.View().Index()
	return report, nil
}

func (s *scene) wantAttempts(query, want string) {
	s.t.Helper()
	server, err := httpapi.New(api.Options{Backend: answering{s.fleet, s.detector}, Version: "test", Routes: routes()})
	if err != nil {
		s.t.Fatal(err)
	}
	asking := scene{t: s.t, api: server.Handler()}
	var found BlockedAttempts
	if err := json.Unmarshal([]byte(asking.request("staff", "GET "+attemptsPath+"?"+query, http.StatusOK)), &found); err != nil {
		s.t.Fatal(err)
	}
	var got []string
	for _, a := range found.Items {
		got = append(got, fmt.Sprintf("%s %s %.0f %t", a.Name, a.Kind, a.Rate, a.Incident != ""))
	}
	if strings.Join(got, "; ") != want || len(found.Silent) > 0 {
		s.t.Errorf("%s: %q, want %q; silent: %v", query, got, want, found.Silent)
	}
}

func TestAnIncidentLastsWhileItsVMTriesOneServer(t *testing.T) {
	vm := fsm.Target{VM: "vm-1"}
	logins := count.Direction{Packets: 70, TCPNew: 8, LoginNew: 8, LoginTried: 8}
	blockedLogins := count.Direction{Packets: 8, TCPNew: 8, Unanswered: 8, LoginTried: 8}
	for _, c := range []struct {
		kind          string
		before, after count.Direction
		block         fsm.AddBlock
	}{
		{"mail", submissions(8), toSilentServer(8), closing(vm, 25, 465, 587)},
		{"mail", submissions(8), toSilentServer(8), fsm.AddBlock{Target: fsm.Target{Account: "alice"}}},
		{"guessing", logins, blockedLogins, closing(vm, 22)},
	} {
		s := newScene(t)
		s.send(60, byDestination{stranger: c.before})
		block, unrelated := s.fleet.Apply(c.block).Block.ID, s.fleet.Apply(closing(vm, 80)).Block.ID
		s.send(300, byDestination{stranger: c.after})
		s.wantOpen("while it tries", c.kind)
		for _, query := range []string{"blocks=gone," + block, "vm=web", "vm=web&blocks=" + block} {
			s.wantAttempts(query, "web "+c.kind+" 480 true")
		}
		s.wantAttempts("blocks="+unrelated, "")

		otherPorts := byDestination{stranger: {Packets: 20, TCPNew: 20, Unanswered: 20}}
		s.send(125, otherPorts)
		if i := s.latest(); i.Ended == nil || i.EndReason != incident.EndQuiet {
			t.Errorf("after it has stopped: %+v", i)
		}
		s.wantAttempts("blocks="+block, "")

		s.send(60, byDestination{stranger: c.after})
		s.wantOpen("attempts begin no incident", "")
		s.wantAttempts("blocks="+block, "web "+c.kind+" 480 false")
		s.fleet.Apply(fsm.LiftBlock{ID: block})
		s.wantAttempts("blocks="+block, "")
	}
}

func TestRetriesKeepNoIncidentOpen(t *testing.T) {
	toManyServers := count.Direction{Packets: 2, TCPNew: 2, Unanswered: 2, MailNew: 2, MailTried: 2}
	mailPorts, otherPort := []uint16{25, 465, 587}, []uint16{80}
	for name, c := range map[string]struct {
		closed []uint16
		after  count.Direction
		open   string
	}{
		"a silent relay":             {otherPort, toSilentServer(8), ""},
		"a queue for one server":     {mailPorts, toSilentServer(2), ""},
		"a queue for many servers":   {mailPorts, toManyServers, ""},
		"half the rate of the abuse": {mailPorts, toSilentServer(5), "mail"},
		"less mail without a block":  {otherPort, submissions(2), "mail"},
	} {
		s := newScene(t)
		s.send(60, byDestination{stranger: submissions(8)})
		s.fleet.Apply(closing(fsm.Target{VM: "vm-1"}, c.closed...))
		s.send(180, byDestination{stranger: c.after})
		s.wantOpen(name, c.open)
		if got := s.latest().Sustained; name == "a silent relay" && got > 60 {
			t.Errorf("%s has sustained it for %d s", name, got)
		}
	}
}

func TestTheAttemptsOfACaseAreShownBelowTheThreshold(t *testing.T) {
	s := newScene(t)
	s.request("root", "GET "+attemptsPath, http.StatusUnprocessableEntity)
	s.fleet.Apply(closing(fsm.Target{VM: "vm-1"}, 25))
	s.send(60, byDestination{stranger: toSilentServer(1)})
	s.wantAttempts("vm=web", "")
	reported := incident.Incident{VM: "vm-1", Kind: "report_mail", Case: &incident.Case{Check: incident.Confirmed}}
	s.fleet.Apply(shared.Incidents.Put("c1-r", reported, nil))
	s.wantAttempts("vm=web", "web mail 60 true")
}

func TestTheAttemptsOfAReportedScannerAreShownBelowTheThreshold(t *testing.T) {
	s := newScene(t)
	scans := func(n uint64) { s.send(5, byDestination{stranger: {Packets: n, TCPNew: n, Targets: n, Unanswered: n}}) }
	s.fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}})
	scans(50)
	s.wantAttempts("vm=web", "")
	reported := incident.Incident{VM: "vm-1", Kind: "report_scan", Ceiling: 3000, Case: &incident.Case{Check: incident.Confirmed}}
	s.fleet.Apply(shared.Incidents.Put("c1-r", reported, nil))
	s.wantAttempts("vm=web", "web scan 50 true")
	scans(2)
	s.wantAttempts("vm=web", "")
}

func TestThePeakIncludesWhatAGateDrops(t *testing.T) {
	syns := func(n uint64) count.Counts { return count.Counts{In: count.Direction{Packets: n, TCPNew: n}} }
	w := watchOneVM(t)
	gate := func(dropped uint64) {
		w.discards(feature.Discarded{Kind: fsm.Gate, Direction: fsm.In, Packets: dropped, Sampled: true, SYNFloodShare: 1})
	}
	const want = "syn_flood on n1, goes on, 70000"
	w.has(t, 5, syns(3000))
	w.fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Gate}})
	gate(69_900)
	if w.has(t, 20, syns(100)); summary(w.fleet) != want {
		t.Errorf("behind the gate: %s", summary(w.fleet))
	}
	if got := *w.detector.Attempts(t.Context(), []string{"vm-1"}); len(got) != 1 || got[0].Rate != 70_000 {
		t.Errorf("the attempts are %+v", got)
	}
	gate(4_000)
	if w.has(t, 120, syns(100)); summary(w.fleet) != want {
		t.Errorf("the flood has only become weaker: %s", summary(w.fleet))
	}
	gate(69_900)
	w.has(t, 1, syns(70_000)) // the gate is lifted, and its drops are read a step later
	gate(0)
	if w.has(t, 20, syns(70_000)); summary(w.fleet) != want {
		t.Errorf("after the gate: %s", summary(w.fleet))
	}
}

func TestDropsRaiseNoPeakOfAnotherAttack(t *testing.T) {
	for want, drops := range map[float64]feature.Discarded{
		70_000: {Kind: fsm.Gate, Direction: fsm.In, Packets: 70_000, Sampled: true, SYNFloodShare: 1},
		3000:   {Kind: fsm.Drop, Direction: fsm.In, Packets: 70_000},
	} {
		w := watchOneVM(t)
		w.has(t, 5, count.Counts{In: count.Direction{Packets: 15_000, TCPNew: 3000, ICMP: 12_000}})
		w.has(t, 1, count.Counts{})
		w.discards(drops)
		w.has(t, 20, count.Counts{})
		for kind, want := range map[string]float64{"syn_flood": want, "icmp_flood": 12_000} {
			if o := w.detector.open[[2]string{"vm-1", kind}]; o == nil || o.record.highest() != want {
				t.Errorf("behind a %s, want %.0f for %s: %s", drops.Kind, want, kind, summary(w.fleet))
			}
		}
	}
}

func TestAnIncidentSaysWhyItEnded(t *testing.T) {
	spam := byDestination{ownServer: submissions(8)}
	tidy := func(s *scene, op fsm.Op) {
		s.fleet.Apply(op)
		s.fleet.Apply(untidy(s.fleet.View(), time.Now().Add(time.Hour))[0])
	}
	for _, c := range []struct {
		want incident.EndReason
		end  func(s *scene)
	}{
		{incident.EndQuiet, func(s *scene) { s.send(125, nil) }},
		{incident.EndExpected, func(s *scene) { s.expect("root", "{}", http.StatusOK) }},
		{incident.EndExpected, func(s *scene) {
			s.request("root", "PUT "+ignoredPath+"/"+ownServer+` {"kinds":["mail"]}`, http.StatusOK)
			s.send(130, spam)
		}},
		{incident.EndThreshold, func(s *scene) {
			s.request("root", `PUT /v1/ceilings/web {"mail":5000}`, http.StatusOK)
			s.send(2, spam)
		}},
		{incident.EndPortClosed, func(s *scene) {
			s.fleet.Apply(closing(fsm.Target{AllVMs: true}, 25))
			s.send(130, byDestination{ownServer: toSilentServer(8)})
		}},
		{incident.EndVMStopped, func(s *scene) {
			vm, _ := s.fleet.View().VM("vm-1")
			tidy(s, fsm.ObserveVM{ID: "vm-1", Name: "web", Kind: vm.Kind, Node: "n1", Phase: fsm.PhaseStopped, Epoch: 1})
		}},
	} {
		s := newScene(t)
		s.send(30, spam)
		c.end(s)
		if i := s.latest(); i.Ended == nil || i.EndReason != c.want || i.Ceiling != 100 {
			t.Errorf("want %s, and the threshold that it had: %+v", c.want, i.Incident)
		}
	}
}

func TestAnEndedIncidentSaysWhetherItsBlockIsOn(t *testing.T) {
	s := newScene(t)
	block := s.fleet.Apply(closing(fsm.Target{VM: "vm-1"}, 25)).Block
	s.fleet.Apply(fsm.AddBlock{Target: block.Target, Reason: fsm.ReasonUnpaid})
	ended := Record{Incident: incident.Incident{VM: "vm-1", Kind: "mail", Began: block.CreatedAt}}
	ended.End(block.CreatedAt, incident.EndQuiet)
	ended.note([]*fsm.Block{block})
	s.fleet.Apply(kindRecord.Put("i1", ended, nil))
	shown := func() string {
		var d Detailed
		if err := json.Unmarshal([]byte(s.request("root", "GET /v1/incidents/i1", http.StatusOK)), &d); err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(d.text("spam")), " ")
	}
	if got := shown(); !strings.Contains(got, "because its traffic stayed below the threshold still blocked by "+block.ID+" peak") {
		t.Error(got)
	}
	s.fleet.Apply(fsm.LiftBlock{ID: block.ID})
	if got := shown(); !strings.Contains(got, "still blocked no") {
		t.Error(got)
	}
}

// notingTerminal answers each request with the same attempts, and keeps the notes.
type notingTerminal struct {
	console.Terminal
	attempts []BlockedAttempt
	notes    strings.Builder
}

func (*notingTerminal) JSON() bool { return false }

func (n *notingTerminal) Note(format string, args ...any) { fmt.Fprintf(&n.notes, format, args...) }

func (n *notingTerminal) Get(_ context.Context, _ string, _ url.Values, out any) error {
	if found, ok := out.(*BlockedAttempts); ok {
		found.Items = n.attempts
	}
	return nil
}

func TestACommandWarnsOfAttempts(t *testing.T) {
	terminal := &notingTerminal{attempts: []BlockedAttempt{{Name: "web\n", Kind: "mail", Rate: 480}}}
	WarnOfAttempts(t.Context(), terminal, nil)()
	const want = "palisade: warning: web  keeps trying behind the block: spam, 480 connections to mail servers a minute\n"
	if got := terminal.notes.String(); got != want {
		t.Errorf("got %q", got)
	}
}
