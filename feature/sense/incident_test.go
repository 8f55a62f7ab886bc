package sense

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// watched is a test node with a detector that writes into the state of a simulated fleet.
type watched struct {
	*node
	fleet    *apitest.Fleet
	detector *detector
	looks    chan look
	cut      bool // no quorum
	refuses  bool // the fleet does not write the needed format yet
}

func watch(fleet *apitest.Fleet, id string, begin time.Time) *watched {
	w := &watched{node: newNode(), fleet: fleet, looks: make(chan look, 9)}
	w.end = begin
	w.detector = newDetector(featuretest.Node(fleet, feature.Node{ID: id,
		Propose: func(ctx context.Context, c fsm.Command) (fsm.Result, error) {
			if w.cut {
				return fsm.Result{}, fsm.ErrUnavailable
			}
			if w.refuses {
				return fsm.Result{Err: &fsm.Error{Code: fsm.CodeUpgrade}}, nil
			}
			return fleet.Propose(ctx, c)
		}}), w.looks)
	w.judge = w.detector.look
	return w
}

// sends simulates seconds in which the guest behind tap0 has the given traffic per second.
func (w *watched) sends(t *testing.T, seconds int, each count.Direction) {
	t.Helper()
	w.has(t, seconds, count.Counts{Out: each})
}

// has is like sends, but with traffic in both directions.
func (w *watched) has(t *testing.T, seconds int, each count.Counts) {
	t.Helper()
	w.ticks(t, seconds*ticks, each)
}

// ticks simulates some ticks, of which a step has several.
func (w *watched) ticks(t *testing.T, n int, each count.Counts) {
	t.Helper()
	counts := w.counts["tap0"]
	for i := range n {
		w.counts["tap0"] = reading{whole: true,
			Counts: count.Counts{In: detect.Plus(counts.In, part(each.In, i+1)), Out: detect.Plus(counts.Out, part(each.Out, i+1))}}
		w.end = w.end.Add(tick)
		w.layout = layoutOf(w.sampler.guests())
		w.note(w.end, !stepOf(w.end).Equal(w.sampler.end), w.read())
		_ = w.detector.write(t.Context()) // may fail, as without a quorum
	}
}

// part returns the counts of a direction after some ticks, if each has its counts for a whole step.
func part(each count.Direction, after int) count.Direction {
	remotes := each.Remotes
	each = shrink(grow(each, uint64(after)), float64(ticks))
	each.Remotes = remotes
	return each
}

// ticks is the number of ticks in a step.
const ticks = int(step / tick)

// summary returns the incidents in the replicated state as text: kind, node, duration and peak.
func summary(fleet *apitest.Fleet) string {
	var out []string
	for _, i := range newestFirst(fleet.View(), "") {
		lasted := "goes on"
		if i.Ended != nil {
			lasted = i.Ended.Sub(i.Began).String()
		}
		out = append(out, fmt.Sprintf("%s on %s, %s, %.0f", i.Kind, i.Node, lasted, i.Peak))
	}
	slices.Sort(out)
	return strings.Join(out, "; ")
}

func TestAnIncidentFromItsBeginToItsEnd(t *testing.T) {
	fleet := apitest.New(t, "n2")
	fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
	w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
	w.guests["vm-1"] = []string{"tap0"}
	// a busy server that also sends some mail
	ordinary := count.Direction{Packets: 50_000, Bytes: 60_000_000, TCPNew: 150, UDP: 20_000, Remotes: 900}
	w.sends(t, 600, ordinary)
	if got := summary(fleet); got != "" {
		t.Fatalf("ordinary traffic is an incident: %s", got)
	}
	w.cut = true
	mail := count.Direction{Packets: 100, TCPNew: 4, MailNew: 4}
	w.sends(t, 40, mail)
	if got := summary(fleet); got != "" {
		t.Fatalf("written without a quorum: %s", got)
	}
	w.cut, w.refuses = false, true
	w.sends(t, 1, mail)
	if got := summary(fleet); got != "" {
		t.Fatalf("written while a node can't read it: %s", got)
	}
	w.refuses = false
	w.sends(t, 1, mail)
	if got := summary(fleet); got != "mail on n1, goes on, 164" {
		t.Errorf("after 42 s of mail: %s", got)
	}
	before := fleet.View().Index()
	w.sends(t, 120, mail) // rises to 240 a minute within 20 s
	if got, wrote := summary(fleet), fleet.View().Index()-before; got != "mail on n1, goes on, 240" || wrote > 3 {
		t.Errorf("after a small rise and %d writes: %s", wrote, got)
	}
	w.sends(t, 1, count.Direction{Packets: 1200, TCPNew: 600, MailNew: 600})
	if got := summary(fleet); got != "mail on n1, goes on, 720" { // a peak that has doubled is written at once
		t.Errorf("after it grew: %s", got)
	}

	// The VM migrates and continues to send mail.
	other := watch(fleet, "n2", w.end)
	other.guests["vm-1"] = []string{"tap0"}
	delete(w.guests, "vm-1")
	w.sends(t, 1, count.Direction{})
	other.sends(t, 40, mail)
	if got := summary(fleet); got != "mail on n2, goes on, 720" {
		t.Errorf("after it moved: %s", got)
	}
	other.sends(t, 180, ordinary)
	if got := summary(fleet); got != "mail on n2, 3m33.8s, 720" { // it goes on until a minute has fewer than 100 connections
		t.Errorf("after it ended: %s", got)
	}
}

func TestSmallRisesOfAPeakSpareTheBudget(t *testing.T) {
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
	w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
	w.guests["vm-1"] = []string{"tap0"}
	mail := count.Direction{Packets: 40, TCPNew: 4, MailNew: 4}
	w.sends(t, 42, mail)
	before := summary(fleet)
	w.detector.budget.left = 0
	w.sends(t, 30, mail)
	if got := summary(fleet); got != before {
		t.Errorf("with a low budget, %q became %q", before, got)
	}
	w.sends(t, 15, mail)
	if got := summary(fleet); got != "mail on n1, goes on, 240" {
		t.Errorf("after the budget has recovered: %s", got)
	}
}

func TestThresholds(t *testing.T) {
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
	set := func(id, data string) { fleet.Apply(fsm.PutObject{Kind: kindThresholds.Name(), ID: id, Data: data}) }
	w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
	w.guests["vm-1"] = []string{"tap0"}
	scan := count.Direction{Packets: 500, TCPNew: 300, Unanswered: 300, Targets: 300}
	set(ofFleet, `{"scan": 0, "newer": 1}`)
	w.sends(t, 5, scan)
	if got := summary(fleet); got != "" {
		t.Errorf("a kind that is off: %s", got)
	}
	set(ofVM+"vm-1", `{"scan": 250}`)
	w.sends(t, 5, scan)
	if got := summary(fleet); got != "scan on n1, goes on, 300" {
		t.Errorf("with a ceiling of its own: %s", got)
	}
	for _, bad := range []Thresholds{{"scam": 1}, {"quota_used": 1}, {"scan": -1}, {"scan": math.NaN()}, {"scan": math.Inf(1)}} {
		if bad.Validate() == nil {
			t.Errorf("%v is accepted", bad)
		}
	}
}

// The leader must end the incidents of failed nodes, and keep the number of incidents below the limit.
func TestTheLeaderTidiesIncidents(t *testing.T) {
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
	for i := range maxIncidents + 5 {
		vm, ended := "vm-1", `,"ended":"2026-01-01T00:00:00Z"`
		switch i {
		case maxIncidents:
			ended = "" // its VM runs
		case maxIncidents + 1:
			vm, ended = "vm-gone", ""
		}
		fleet.Apply(fsm.PutObject{Kind: incident.Object, ID: fmt.Sprintf("%05d", i), Data: `{"vm":"` + vm + `","kind":"mail"` + ended + `}`})
	}
	ops := untidy(fleet.View(), time.Now().Add(2*quiet))
	if len(ops) != 6 {
		t.Fatalf("the leader has %d incidents to end or delete, want 6", len(ops))
	}
	fleet.Apply(fsm.Batch{Ops: ops})
	open := 0
	for _, i := range newestFirst(fleet.View(), "") {
		if i.Ended == nil {
			open++
		}
	}
	if all := newestFirst(fleet.View(), ""); len(all) != maxIncidents || open != 1 || all[0].VM != "vm-1" {
		t.Errorf("%d are kept, %d go on", len(all), open)
	}
	if ops := untidy(fleet.View(), time.Now().Add(2*quiet)); len(ops) != 0 {
		t.Errorf("after that, the leader still has %d incidents to end or delete", len(ops))
	}
}

// TestQuietGuestsAreJudgedOnceAStep: within a step, the detector leaves out guests with too few packets for any threshold. Incidents must
// begin at the same tick as if it judged all guests each time.
func TestQuietGuestsAreJudgedOnceAStep(t *testing.T) {
	for _, flood := range []uint64{3_000, 30_000} {
		var began [2]string
		for i, all := range []bool{false, true} {
			fleet := apitest.New(t)
			fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
			w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
			w.guests["vm-1"] = []string{"tap0"}
			within := 0
			w.judge = func(end time.Time, stepped bool, now map[string]detect.Moment) uint64 {
				if !stepped {
					within += len(now)
				}
				least := w.detector.look(end, stepped, now)
				if all {
					return 0
				}
				return least
			}
			w.has(t, detect.LearnSteps+60, website(1))
			if judged := within > ticks; judged != all {
				t.Errorf("a quiet guest was judged %d times within steps", within)
			}
			w.ticks(t, 2, count.Counts{})
			for after := range 20 * ticks {
				w.ticks(t, 1, count.Counts{In: count.Direction{Packets: flood, ICMP: flood}})
				if got := summary(fleet); got != "" && began[i] == "" {
					began[i] = fmt.Sprintf("after %d ticks: %s", after+1, got)
				}
			}
		}
		if began[0] != began[1] || began[0] == "" {
			t.Errorf("a flood of %d is an incident %q, want %q", flood, began[0], began[1])
		}
	}
}

// TestAnIncidentKeepsItsOwner sells a VM after it has sent spam. Whoever looks at the incident must not take the buyer for the spammer.
func TestAnIncidentKeepsItsOwner(t *testing.T) {
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
	fleet.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "seller"})
	w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
	w.guests["vm-1"] = []string{"tap0"}
	w.sends(t, 40, count.Direction{Packets: 100, TCPNew: 4, MailNew: 4})
	fleet.Apply(fsm.DeclareVM{ID: "vm-1", Name: "shop", Owner: "buyer"})
	w.sends(t, 120, count.Direction{}) // its end is written after the sale
	all := newestFirst(fleet.View(), "")
	if len(all) != 1 || all[0].Ended == nil || all[0].Name != "web" || all[0].Owner != "seller" || all[0].OwnerNow != "buyer" {
		t.Errorf("the incidents are %+v", all)
	}
}

// TestAnIncidentLivesAsLongAsTheAttack: blocks keep the flood from the VM, and from the counters at its interface. The discarded packets
// still count as the attack, but not the few that clients send when they try again.
func TestAnIncidentLivesAsLongAsTheAttack(t *testing.T) {
	const flood = 200_000 // twice the threshold
	udp := func(n uint64) count.Counts {
		return count.Counts{In: count.Direction{Packets: n, UDP: n, Bytes: 60 * n}}
	}
	for _, c := range []struct {
		name              string
		passes            count.Counts
		discarded         discarded
		goesOn            bool
		tried, gotThrough float64
	}{
		{"limited", udp(5_000), discarded{limited: amount{flood - 5_000, 60 * flood}}, true, flood, 5_000},
		{"limited, and the flood is over", website(600), discarded{limited: amount{3_000, 1 << 20}}, false, 0, 0},
		{"its ports are closed", website(20), discarded{cut: amount{flood, 60 * flood}}, true, flood, 0},
		{"dropped", count.Counts{Out: count.Direction{Packets: 50}}, discarded{both: amount{flood + 50, 60 * flood}}, true, flood, 0},
		{"dropped, and clients try again", count.Counts{}, discarded{cut: amount{9_000, 540_000}}, false, 0, 0},
		{"nothing", count.Counts{}, discarded{}, false, 0, 0},
	} {
		fleet := apitest.New(t)
		fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
		w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
		w.guests["vm-1"] = []string{"tap0"}
		w.has(t, 5, website(20))
		w.has(t, 5, udp(flood))
		w.detector.discarded["vm-1"] = c.discarded
		w.has(t, 300, c.passes)
		if got := strings.Contains(summary(fleet), "goes on"); got != c.goesOn {
			t.Errorf("%s: it goes on is %v: %s", c.name, got, summary(fleet))
		}
		if !c.goesOn {
			continue
		}
		course := w.detector.open[[2]string{"vm-1", "udp_flood"}].record.Course
		if last := len(course.Values) - 1; course.Values[last] != c.tried || course.Passed[last] != c.gotThrough {
			t.Errorf("%s: tried %.0f, got through %.0f", c.name, course.Values[last], course.Passed[last])
		}
	}
}

// TestAFloodAtAGateIsAnIncident: the VM gets only what its gate lets through.
func TestAFloodAtAGateIsAnIncident(t *testing.T) {
	syns := count.Counts{In: count.Direction{Packets: 100, TCPNew: 100, Bytes: 6000}}
	for name, c := range map[string]struct {
		passes count.Counts
		gated  float64
		want   string
	}{
		"SYN flood":          {syns, 4_400, "syn_flood on n1, goes on"},
		"a busy moment":      {syns, 300, ""},
		"nothing of it fits": {website(20), 400_000, "flood_in on n1, goes on"},
	} {
		fleet := apitest.New(t)
		fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
		fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Gate}})
		w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
		w.guests["vm-1"] = []string{"tap0"}
		w.has(t, 5, c.passes)
		w.detector.discarded["vm-1"] = discarded{cut: amount{packets: c.gated}, gated: amount{packets: c.gated}}
		w.has(t, 300, c.passes)
		if got := summary(fleet); !strings.Contains(got, c.want) || c.want == "" && got != "" || strings.Count(got, " on n1") > 1 {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// TestTheHomeNodeDiscardsToo: the gate of a VM in another subnet stands on its home node as well.
func TestTheHomeNodeDiscardsToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet, began := apitest.New(t, "home"), time.Now()
		fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
		fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Gate}})
		link := feature.Link{VM: "vm-1", Home: feature.LinkEnd{Node: "home"}, Away: feature.LinkEnd{Node: "n1"}}
		fleet.Apply(fsmtest.PutObject(shared.LinkName, "7", link, 0))
		node := func(id string, rate float64) *detector {
			return newDetector(featuretest.Node(fleet, feature.Node{ID: id,
				Extras: feature.Extras{feature.Evidence{Discarded: func(context.Context, string) ([]feature.Discarded, error) {
					return []feature.Discarded{{Kind: fsm.Gate, Direction: fsm.In, Packets: uint64(rate * time.Since(began).Seconds())}}, nil
				}}}}), nil)
		}
		topic, answer := askDiscarded.By(node("home", 4_400).Discarded)
		fleet.Peers["home"].Answers = map[string]fsm.Answerer{topic: answer}
		d, readings := node("n1", 10), map[discardCounter]discardReading{}
		for i, want := range []float64{0, 4_410, 4_410} {
			fleet.Set(func() { fleet.Peers["home"].Down = i == 2 }) // one lost answer must not end the incident
			time.Sleep(step)
			if d.readOnce(t.Context(), readings); d.discarded["vm-1"].gated.packets != want {
				t.Errorf("reading %d: %+v, want %.0f packets a second", i, d.discarded, want)
			}
		}
	})
}

// TestABlockEndsDuringAnAttack: the number of packets that all blocks together have discarded falls then. What the remaining blocks have
// discarded since they began must not count as the amount of one second.
func TestABlockEndsDuringAnAttack(t *testing.T) {
	before := discarded{cut: amount{1_900_000, 114_000_000}, limited: amount{1_000, 60_000}}
	now := discarded{cut: amount{900_000, 54_000_000}, limited: amount{3_000, 180_000}}
	if got, want := now.since(&before, 2), (discarded{limited: amount{1_000, 60_000}}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

// TestAClosedPortMakesNoSpammer: a mail server whose connections to port 25 are blocked tries again and again. That must not begin an
// incident. But an incident that began before the block lasts as long as the VM tries.
func TestAClosedPortMakesNoSpammer(t *testing.T) {
	mail := count.Direction{Packets: 30, TCPNew: 4, MailNew: 4, Unanswered: 4}
	for _, before := range []int{0, 60} {
		fleet := apitest.New(t)
		fleet.RunVM("vm-1", "mx", "n1", "192.0.2.7")
		w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
		w.guests["vm-1"] = []string{"tap0"}
		w.sends(t, before, mail)
		fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"},
			Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: []fsm.PortRange{{Protocol: 6,
				First: 25, Last: 25}}}})
		w.sends(t, 300, mail)
		if got, want := strings.Contains(summary(fleet), "mail on n1, goes on"), before > 0; got != want {
			t.Errorf("after %d s of mail the port was closed: %q", before, summary(fleet))
		}
	}
}

// TestAnotherPortMakesASpammer: a block of port 25 does not stop mail through port 587, which servers answer.
func TestAnotherPortMakesASpammer(t *testing.T) {
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
	w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
	w.guests["vm-1"] = []string{"tap0"}
	fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"},
		Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: []fsm.PortRange{{Protocol: 6,
			First: 25, Last: 25}}}})
	w.sends(t, 120, count.Direction{Packets: 60, TCPNew: 5, MailNew: 5, Unanswered: 1})
	if got := summary(fleet); !strings.Contains(got, "mail on n1, goes on") {
		t.Fatalf("incidents: %q", got)
	}
	course := w.detector.open[[2]string{"vm-1", "mail"}].record.Course
	if last := len(course.Values) - 1; course.Values[last] != 300 || course.Passed == nil || course.Passed[last] != 240 {
		t.Errorf("the VM tried %v, and %v got out, want 300 and 240 at the end", course.Values, course.Passed)
	}
}

// TestWhatGetsOutOfAVM: if a block drops what the VM sends, the incident shows that nothing gets out. With a rate limit or a block of
// incoming packets, it shows that everything does.
func TestWhatGetsOutOfAVM(t *testing.T) {
	scan := count.Direction{Packets: 500, TCPNew: 300, Unanswered: 300, Targets: 300}
	for _, c := range []struct {
		block  fsm.AddBlock
		passed float64
	}{
		{fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Drop}}, 0},
		{fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Drop, Direction: fsm.Out}}, 0},
		{fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Drop, Direction: fsm.In}}, 300},
		{fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 1000}}}, 300},
	} {
		fleet := apitest.New(t)
		fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
		w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
		w.guests["vm-1"] = []string{"tap0"}
		w.sends(t, 5, scan)
		c.block.Target = fsm.Target{VM: "vm-1"}
		fleet.Apply(c.block)
		w.sends(t, 5, scan)
		course := w.detector.open[[2]string{"vm-1", "scan"}].record.Course
		passed := course.Values
		if course.Passed != nil {
			passed = course.Passed
		}
		if got := passed[len(passed)-1]; got != c.passed {
			t.Errorf("%s %s: %.0f get out, want %.0f", c.block.Kind, c.block.Direction, got, c.passed)
		}
	}
}
