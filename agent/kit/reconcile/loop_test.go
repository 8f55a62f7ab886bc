package reconcile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/util/loop"
)

// fixture runs a Loop on a real store, in virtual time.
type fixture struct {
	*testing.T
	store   *fsm.Store
	metrics *prometheus.Registry
	monitor *Monitor
	log     bytes.Buffer
	stop    func()

	mu     sync.Mutex
	rounds int
	next   time.Duration
	err    error
	doubt  string
	during func() // called in the next round
}

func inVirtualTime(t *testing.T, test func(*fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t, store: fsm.NewStore(), metrics: prometheus.NewRegistry()}
		f.monitor = NewMonitor(f.metrics)
		test(f)
	})
}

func (f *fixture) start(l Loop) {
	l.Node = &feature.Node{View: f.store.View, Watch: f.store.Watch, Log: slog.New(slog.NewTextHandler(&f.log, nil)),
		Doubt: func() string { return f.doubt }}
	l.Reconcile = func(context.Context) (time.Duration, error) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.rounds++
		if during := f.during; during != nil {
			f.during = nil
			during()
		}
		return f.next, f.err
	}
	ctx, stop := context.WithCancel(f.Context())
	f.stop = stop
	go func() { _ = f.monitor.Observe("demo", feature.Loop{Name: "rules", Run: l.Run})(ctx) }()
	if l.Delay > 0 {
		f.expect("before the delay", 0, 0)
	}
	f.expect("at the start", l.Delay, 1)
}

func (f *fixture) set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

func (f *fixture) apply(op fsm.Op) {
	data, err := fsmtest.Marshal(fsm.Command{Actor: "test", Time: time.Now(), Op: op})
	if err != nil {
		f.Error(err)
	}
	if results, err := f.store.ApplyBatch([]fsm.Entry{{Index: f.store.View().Index() + 1, Data: data}}); err != nil || results[0].Err != nil {
		f.Errorf("apply %v: %v, %v", op, results, err)
	}
}

func (f *fixture) put(kind string) { f.apply(fsmtest.PutObject(kind, "a", f.store.View().Index(), 0)) }

func (f *fixture) expect(when string, span time.Duration, want int) {
	f.Helper()
	time.Sleep(span)
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.rounds != want {
		f.Errorf("%s: %d rounds in %v, want %d", when, f.rounds, span, want)
	}
	f.rounds = 0
}

func (f *fixture) expectProblem(want string) {
	f.Helper()
	if got := f.monitor.Problem().Look(time.Now()); got != want {
		f.Errorf("the problem is %q, want %q", got, want)
	}
}

func TestEachTriggerStartsARoundAndNoneIsLost(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		wake := make(chan struct{}, 1)
		f.start(Loop{Kinds: []string{"rule"}, Wake: wake, Events: func(e *fsm.Event) bool { return e.Object.Kind == "filtered" }})
		f.put("other")
		f.expect("an unrelated write", 24*time.Hour, 0)
		for name, fire := range map[string]func(){
			"Kinds": func() { f.put("rule") }, "Events": func() { f.put("filtered") }, "Wake": func() { loop.Wake(wake) },
		} {
			fire()
			f.expect(name, 0, 1)
			f.set(func() { f.during = func() { fire(); fire() } })
			fire()
			f.expect(name+" during a round", 0, 2)
		}
	})
}

func TestRestoringAnOlderStateStartsARound(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		var snapshot bytes.Buffer
		f.put("other")
		if err := f.store.View().WriteSnapshot(&snapshot); err != nil {
			f.Fatal(err)
		}
		f.put("rule")
		f.put("rule")
		f.start(Loop{Kinds: []string{"rule"}})
		if err := f.store.Restore(&snapshot); err != nil {
			f.Fatal(err)
		}
		f.expect("restored", 0, 1)
		f.put("rule")
		f.expect("written after the restore", 0, 1)
	})
}

func TestALoopTicksOnlyWhileItsFeatureIsInUse(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		f.start(Loop{Every: time.Second, While: HasObjects("rule")})
		f.put("other")
		f.expect("never used", time.Hour, 0)
		f.put("rule")
		f.expect("switched on", 0, 1)
		f.expect("in use", time.Minute, 60)
		f.set(func() { f.during = func() { f.apply(fsm.DeleteObject{Kind: "rule", ID: "a"}) } })
		f.expect("deleted during a round, so that the next one has to clean up", time.Hour, 2)
	})
}

func TestPauseMergesTriggersAndDelaysNoneAfterAQuietTime(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		f.start(Loop{Kinds: []string{"rule"}, Pause: time.Second})
		for range 9 {
			f.put("rule")
			f.expect("during the pause", 100*time.Millisecond, 0)
		}
		f.expect("at the end of the pause", 100*time.Millisecond, 1)
		f.expect("afterwards", time.Hour, 0)
		f.put("rule")
		f.expect("after a quiet time", 0, 1)
	})
}

func TestARoundSchedulesTheNext(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		f.next = time.Minute
		f.start(Loop{Delay: time.Hour})
		f.expect("every minute", time.Hour, 60)
		f.set(func() {
			f.next, f.during = Again, func() { f.during = func() { f.next = Until(time.Now(), time.Now()) } }
		})
		f.expect("again", time.Minute, 2)
		f.set(func() { f.next = Until(time.Time{}, time.Now()) })
		f.expect("due now, and then idle", time.Hour, 1)
	})
}

func TestALoopThatKeepsFailingBacksOffAndIsReported(t *testing.T) {
	const problem = `the loop "rules" of the feature demo keeps failing (disk full)`
	inVirtualTime(t, func(f *fixture) {
		f.err = errors.New("disk\nfull")
		f.start(Loop{Kinds: []string{"rule"}})
		for _, seconds := range []int{1, 2, 4, 8, 16, 30} {
			f.expectProblem("")
			f.expect("backoff", time.Duration(seconds)*time.Second, 1)
		}
		f.expectProblem(problem)
		f.set(func() { f.err = nil })
		f.put("rule")
		f.expect("a trigger during the backoff", 0, 1)
		f.expectProblem("")
		if log := f.log.String(); strings.Count(log, "has failed") != 2 || strings.Count(log, "has recovered") != 1 {
			f.Errorf("want a failure for each minute and one recovery in the log:\n%s", log)
		}
		families, err := f.metrics.Gather()
		if err != nil {
			f.Fatal(err)
		}
		if series := families[0].GetMetric(); series[0].GetCounter().GetValue() != 7 || series[1].GetCounter().GetValue() != 1 {
			f.Errorf("want 7 failed rounds and a good one: %v", series)
		}

		f.set(func() { f.err = errors.New("disk full") })
		f.put("rule")
		f.expect("the backoff starts anew", 61*time.Second, 7)
		f.expectProblem(problem)
		f.stop()
		f.expect("leadership lost", time.Hour, 0)
		f.expectProblem("")
	})
}

func TestWhichFailuresAreAProblem(t *testing.T) {
	conflict, broken := &fsm.Error{Code: fsm.CodeRevision}, errors.New("broken")
	for name, c := range map[string]struct {
		err                  error
		doubt                string
		ownProblem, reported bool
		rounds               int
	}{
		"no leader":                   {err: fmt.Errorf("%w: %w", fsm.ErrUnavailable, broken), rounds: 120},
		"election during a write":     {err: fsm.ErrUnknown, rounds: 120},
		"timeout without a quorum":    {err: context.DeadlineExceeded, doubt: "no leader", rounds: 120},
		"conflicts":                   {err: errors.Join(conflict, fmt.Errorf("b: %w", conflict)), rounds: 120},
		"unfinished upgrade":          {err: &fsm.Error{Code: fsm.CodeUpgrade}, rounds: 120},
		"reported by the feature":     {err: broken, ownProblem: true, rounds: 7},
		"a failure beside a conflict": {err: fmt.Errorf("a: %w", errors.Join(conflict, broken)), reported: true, rounds: 7},
	} {
		inVirtualTime(t, func(f *fixture) {
			f.err, f.doubt = c.err, c.doubt
			f.start(Loop{OwnProblem: c.ownProblem})
			f.expect(name, 2*time.Minute, c.rounds)
			if got := f.monitor.describe(); (got != "") != c.reported {
				f.Errorf("%s: the problem is %q", name, got)
			}
		})
	}
}
