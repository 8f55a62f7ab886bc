//test:race reports arrive while the leader reads them

package nodereport

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/util/loop"
)

const askColour fsm.Question[struct{}, string] = "colour"

func colours() Section { return Always(askColour.Ask(struct{}{})) }

// bed is a fleet of Exchanges in virtual time, which n1 leads at first.
type bed struct {
	*apitest.Fleet
	t     *testing.T
	nodes map[string]*node

	mu          sync.Mutex // also guards the fields of the nodes
	leader      string
	calls       map[string]int // by caller
	stopLeading func()
}

type node struct {
	*Exchange
	colour      string
	keys        []Key
	down        bool
	stopSending func()
}

func inBed(t *testing.T, test func(*bed)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bed{Fleet: apitest.New(t, "n2", "n3", "n4"), t: t, nodes: map[string]*node{}, calls: map[string]int{}, stopLeading: func() {}}
		b.Form()
		for _, id := range []string{"n1", "n2", "n3", "n4"} {
			if id != "n1" {
				b.Admit(id)
			}
			b.add(id)
		}
		b.elect("n1")
		for _, n := range b.nodes {
			n.stopSending = b.start(n.Send)
		}
		b.pass(time.Minute)
		test(b)
	})
}

func (b *bed) add(id string) {
	n := &node{colour: "green"}
	n.Exchange = New(Options{
		Node: id, View: b.View, Now: time.Now, Members: b.Members, Replied: func(time.Time, fsm.Report) {},
		Leader: func() (leader string) { b.set(func() { leader = b.leader }); return leader },
		Ask:    func(ctx context.Context, to string, q fsm.Query) (fsm.Report, error) { return b.ask(ctx, id, to, q) },
	})
	n.Add(Contribution{Sections: []Section{colours()}, Keys: func() (keys []Key) { b.set(func() { keys = n.keys }); return keys }})
	b.nodes[id] = n
}

func (b *bed) ask(ctx context.Context, from, to string, q fsm.Query) (fsm.Report, error) {
	b.mu.Lock()
	cut, colour := b.nodes[from].down || b.nodes[to].down, b.nodes[to].colour
	if from != to {
		b.calls[from]++
	}
	b.mu.Unlock()
	if cut {
		<-ctx.Done()
		return fsm.Report{}, ctx.Err()
	}
	answers, reply := b.nodes[to].Answers(), fsm.Report{At: time.Now(), Applied: b.View().Index(), Answers: map[string][]byte{}}
	_, answers[string(askColour)] = askColour.By(func(context.Context, struct{}) *string { return &colour })
	for topic, body := range q.Questions {
		if answer := answers[topic]; answer != nil {
			reply.Answers[topic], _ = answer(ctx, body)
		}
	}
	return reply, nil
}

func (b *bed) start(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(b.t.Context())
	go func() { _ = run(ctx) }()
	return cancel
}

func (b *bed) elect(id string) {
	b.stopLeading()
	b.set(func() { b.leader = id })
	b.stopLeading = b.start(b.nodes[id].Collect)
}

func (b *bed) set(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
}

// pass lets virtual time pass, and returns the calls that each node has made meanwhile.
func (b *bed) pass(d time.Duration) (calls map[string]int) {
	b.set(func() { clear(b.calls) })
	time.Sleep(d)
	synctest.Wait()
	b.set(func() { calls = maps.Clone(b.calls) })
	return calls
}

func (b *bed) sees(when, id, want string, refresh ...string) {
	b.t.Helper()
	got := "unknown"
	if colour := Answers(b.nodes[b.leader].Latest(b.t.Context(), colours(), refresh...), askColour)[id]; colour != nil {
		got = *colour
	}
	if got != want {
		b.t.Errorf("%s, the leader has %s for %s, want %s", when, got, id, want)
	}
}

func TestAtRestOnlyReportsAreSent(t *testing.T) {
	inBed(t, func(b *bed) {
		b.start(func(ctx context.Context) error {
			for loop.Sleep(ctx, time.Second) {
				b.nodes["n1"].Latest(ctx, colours())
			}
			return nil
		})
		if calls := b.pass(10 * Interval); !maps.Equal(calls, map[string]int{"n2": 10, "n3": 10, "n4": 10}) {
			b.t.Errorf("the calls in ten intervals are %v", calls)
		}
	})
}

func TestChangesAreReportedAtOnceButNotTooOften(t *testing.T) {
	inBed(t, func(b *bed) {
		n2, arrivals := b.nodes["n2"], b.nodes["n1"].Arrivals(string(askColour))
		b.set(func() { n2.colour = "red" })
		b.sees("before the report", "n2", "green")
		n2.Changed(string(askColour))
		b.pass(minPause)
		b.sees("after the report", "n2", "red")
		if len(arrivals) == 0 {
			b.t.Error("the reader of the topic is not woken")
		}
		b.start(func(ctx context.Context) error {
			for loop.Sleep(ctx, time.Millisecond) {
				n2.Changed(string(askColour))
			}
			return nil
		})
		if calls := b.pass(5 * minPause); calls["n2"] > 6 {
			b.t.Errorf("%d reports in five pauses", calls["n2"])
		}
		b.set(func() { b.nodes["n3"].colour = "blue" })
		b.sees("after asking", "n3", "blue", "n3")
	})
}

func TestASilentNodeIsUnknown(t *testing.T) {
	inBed(t, func(b *bed) {
		b.set(func() { b.nodes["n3"].down = true })
		b.pass(overdueAfter + checkEvery + askTimeout)
		b.sees("while it is down", "n3", "unknown")
		b.elect("n2")
		b.sees("right after an election", "n3", "unknown")
		b.sees("right after an election", "n4", "green")
		b.set(func() { b.nodes["n3"].down = false })
		b.pass(Interval)
		b.sees("after its return", "n3", "green")
	})
}

func TestANodeThatSendsNoReportsIsAsked(t *testing.T) {
	inBed(t, func(b *bed) {
		b.nodes["n4"].stopSending()
		b.set(func() { b.nodes["n4"].colour = "red" })
		b.pass(overdueAfter + checkEvery)
		b.sees("when its report is overdue", "n4", "red")
	})
}

func TestASubjectLeadsToTheNodesThatKnowIt(t *testing.T) {
	inBed(t, func(b *bed) {
		finds := func(when string, want ...string) {
			b.t.Helper()
			if got := b.nodes["n2"].NodesOf(b.t.Context(), Subject{VMs: []string{"web"}}); !slices.Equal(got, want) {
				b.t.Errorf("%s: %v, want %v", when, got, want)
			}
		}
		b.RunVM("web", "web", "n2")
		finds("before its node has reported it", "n2")
		b.set(func() { b.nodes["n3"].keys, b.nodes["n4"].keys = []Key{VMKey("web")}, []Key{AccountKey("web")} })
		b.pass(Interval)
		finds("with a former node", "n2", "n3")
		b.set(func() { b.nodes["n3"].down, b.nodes["n4"].keys = true, []Key{AnyKey} })
		b.pass(2 * Interval)
		finds("with a silent node, and one that can't list its keys", "n2", "n3", "n4")
		b.elect("n4")
		finds("while a new leader collects", "n1", "n2", "n3", "n4")
		b.pass(askTimeout)
		finds("when the leader has never heard the silent node", "n2", "n3", "n4")
	})
}

func TestAnOvertakenReportIsDropped(t *testing.T) {
	inBed(t, func(b *bed) {
		b.sees("after asking", "n2", "green", "n2")
		b.nodes["n1"].receive(b.t.Context(), envelope{Node: "n2", Questions: colours()(b.View())("n2").Questions, Report: fsm.Report{
			At: time.Now().Add(-time.Second), Answers: map[string][]byte{string(askColour): []byte(`"red"`)},
		}})
		b.sees("after an earlier report has arrived", "n2", "green")
	})
}
