package notify

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

func TestEqualProblemsAreOneLine(t *testing.T) {
	begins := func(node, code, text string) *Occurrence {
		return &Occurrence{Type: problem, Node: node, Kind: code, Text: text}
	}
	ends := func(node, code string) *Occurrence { return &Occurrence{Type: problemOver, Node: node, Kind: code} }
	const watching, slow, stopped = "it watches. Enforce.", "a disk is slow", "a billing sync has stopped"
	for name, c := range map[string]struct {
		events        []*Occurrence
		subject, text string
	}{
		"equal texts": {
			[]*Occurrence{begins("a", "watch_only", watching), begins("b", "watch_only", watching), begins("c", "watch_only", watching)},
			"problem on a, b, c: watch-only mode is on", "problem on a, b, c: watch-only mode is on (watch_only). it watches. Enforce.",
		},
		"different figures": {
			[]*Occurrence{begins("a", "disk_slow", "600 ms. Look."), begins("b", "disk_slow", "900 ms. Look.")},
			"problem on a, b: " + slow, "problem on a, b: " + slow + " (disk_slow). a: 600 ms. Look.\n    b: 900 ms",
		},
		"the fleet's": {
			[]*Occurrence{ends("a", "sync_stopped")}, "no longer a problem in the fleet: a billing sync has stopped",
			"no longer a problem in the fleet: a billing sync has stopped (sync_stopped)",
		},
		"a beginning is more important, also of an unknown code": {
			[]*Occurrence{ends("a", "disk_slow"), begins("b", "newer", ""), begins("c", "disk_slow", "")},
			"problem on b: newer (and 2 more)",
			"no longer a problem on a: " + slow + " (disk_slow)\nproblem on b: newer\nproblem on c: " + slow + " (disk_slow)",
		},
		"it comes back": {
			[]*Occurrence{begins("a", "x", ""), ends("b", "x"), begins("b", "x", "")},
			"problem on a: x (and 2 more)", "problem on a: x\nno longer a problem on b: x\nproblem on b: x",
		},
		"the fleet's comes back on another node": {
			[]*Occurrence{begins("a", "sync_stopped", ""), ends("a", "sync_stopped"), begins("b", "sync_stopped", "")},
			"problem in the fleet: " + stopped + " (and 2 more)",
			"problem in the fleet: " + stopped + " (sync_stopped)\nno longer a problem in the fleet: " + stopped +
				" (sync_stopped)\nproblem in the fleet: " + stopped + " (sync_stopped)",
		},
	} {
		m := &Message{Topic: problem}
		m.add(c.events, false)
		subject, text := write(m, &Recipient{Channel: channel.Email})
		if text = regexp.MustCompile(`(?m)^0001.*UTC  `).ReplaceAllString(text, ""); subject != c.subject || text != c.text+"\n" {
			t.Errorf("%s: got\n%s\n%swant\n%s\n%s", name, subject, text, c.subject, c.text)
		}
	}
}

func TestAProblemOfManyNodesHidesNoOther(t *testing.T) {
	var events []*Occurrence
	for i := range 50 {
		events = append(events, &Occurrence{Type: problem, Node: fmt.Sprint("n", i), Kind: "watch_only", Text: strings.Repeat("x", 200)})
	}
	events = append(events, &Occurrence{Type: problemOver, Node: "n7", Kind: "disk_full"},
		&Occurrence{Type: problem, Node: "n8", Kind: "disk_full", Text: "1 % is left"})
	m := &Message{Topic: problem}
	m.add(events, false)
	subject, text := write(m, &Recipient{Channel: channel.Email})
	if subject != "problem on 50 nodes: watch-only mode is on (and 2 more)" || strings.Count(text, "\n") != 4 {
		t.Errorf("%s\n%s", subject, text)
	}
	for _, want := range []string{"(watch_only). xxx", "n48, n49\n", "1 % is left"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in\n%s", want, text)
		}
	}
	webhook := &Message{Topic: problem}
	if webhook.add(events, true); webhook.Events[listed].Text == "" {
		t.Error("a webhook's event has lost its text")
	}
}

func TestAnElectionDoesNotRepeatAProblemOfTheFleet(t *testing.T) {
	b := newBed(t)
	b.Admit("n2")
	b.tell("ann", "problem", "problem_over")
	l := b.leader()
	l.run(time.Second)
	// step lets the nodes report the problem, and checks the events of all messages so far.
	step := func(want string, nodes ...string) {
		t.Helper()
		reports := condition{"n1": {heard: true}, "n2": {heard: true}}
		for _, node := range nodes {
			reports[node] = nodeCondition{heard: true, problems: []fsm.Problem{{Code: "sync_stopped", Since: b.now}}}
		}
		l.nodes.set(reports)
		l.run(2 * time.Second)
		var got []string
		for _, m := range b.messages() {
			for _, e := range m.Events {
				got = append(got, e.Type+" "+e.Node)
			}
		}
		if strings.Join(got, ", ") != want {
			t.Fatalf("told %q, want %q", got, want)
		}
	}
	l.ledSince = b.now
	step("problem n1", "n1", "n2")
	const earlier = "problem n1, problem_over n1"
	step(earlier) // it began under this leader, so its end is certain
	step(earlier+", problem n1", "n1")
	l = b.leader()
	l.ledSince = b.now
	step(earlier + ", problem n1") // the new leader has not noticed it yet
	b.now = b.now.Add(provenAfter)
	step(earlier+", problem n1", "n2")
	step(earlier + ", " + earlier)
}

func TestADeadNodeDoesNotHideAProblemOfTheFleet(t *testing.T) {
	b := newBed(t)
	b.Admit("n2")
	b.Apply(kindProblems.Put("n1", announcedProblems{"sync_stopped": b.now, "disk_full": b.now, wire.ProblemSilent: b.now}, nil))
	stopped := []fsm.Problem{{Code: "sync_stopped"}}
	dead := nodeCondition{heard: true, silent: b.now, problems: append([]fsm.Problem{{Code: "disk_full"}}, stopped...)}
	// step checks the events after n1 has been silent for some time, and stores them as announced.
	step := func(silence time.Duration, onN2 []fsm.Problem, want string) {
		t.Helper()
		nodes := condition{"n1": dead, "n2": {heard: true, problems: onN2}}
		events, announced, got := nodes.problems(b.View(), b.now.Add(silence), time.Time{}), map[*Occurrence]bool{}, ""
		for _, e := range events {
			announced[e], got = true, got+e.Type+" "+e.Node+" "+e.Kind
		}
		if got != want {
			t.Fatalf("after %s: got %q, want %q", silence, got, want)
		}
		for _, op := range nodes.remember(b.View(), events, announced) {
			b.Apply(op)
		}
	}
	step(provenAfter-time.Second, nil, "")
	step(provenAfter, stopped, "")
	step(provenAfter, nil, "problem_over n1 sync_stopped")
	step(time.Hour, nil, "")
	step(time.Hour, stopped, "problem n2 sync_stopped")
}

func TestARuleForOneNodeSelectsProblemsOfTheFleet(t *testing.T) {
	rule := Rule{Events: []string{problem, problemOver, blockSet}, Nodes: []string{"n2"}}
	for _, c := range []struct {
		event, kind string
		want        bool
	}{{problem, "bypassed", true}, {problemOver, "bypassed", true}, {problem, "disk_full", false}, {blockSet, "bypassed", false}} {
		if got := rule.matches(&Occurrence{Type: c.event, Kind: c.kind, Node: "n1"}); got != c.want {
			t.Errorf("%s %s on another node: selected is %t", c.event, c.kind, got)
		}
	}
}
