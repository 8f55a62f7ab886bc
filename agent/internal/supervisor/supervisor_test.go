//test:race features are restarted while requests use them

package supervisor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// start runs a feature until the test ends.
func start(t *testing.T, o Options, parts func(feature.Node) feature.Parts) *Feature {
	t.Helper()
	metrics := prometheus.NewRegistry()
	o.Loops = reconcile.NewMonitor(metrics)
	o.Node = feature.Node{
		ID: "n1", DataDir: t.TempDir(), Log: slog.New(slog.DiscardHandler), Metrics: metrics,
		Propose: func(context.Context, fsm.Command) (fsm.Result, error) { return fsm.Result{}, nil },
	}
	f := New(t.Context(), feature.Feature{Name: "demo", New: parts}, o)
	go func() { _ = f.Run(t.Context()) }()
	go func() { _ = f.RunLoops(t.Context()) }()
	synctest.Wait()
	return f
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func wantProblems(t *testing.T, f *Feature, want string) {
	t.Helper()
	var codes []string
	for _, p := range Problems([]*Feature{f}) {
		if strings.Contains(p.Look(time.Now()), "demo") {
			codes = append(codes, p.Code)
		}
	}
	if got := strings.Join(codes, " "); got != want {
		t.Errorf("the problems are %q, want %q", got, want)
	}
}

func withLoop(run Runner) func(feature.Node) feature.Parts {
	return func(feature.Node) feature.Parts {
		return feature.Parts{Loops: []feature.Loop{{Name: "work", Run: run}}}
	}
}

func TestAFailingFeatureIsRestartedAndThenQuarantined(t *testing.T) {
	for name, fail := range map[string]func() error{
		"panic": func() error { panic("bug") }, "error": func() error { return errors.New("broken") }, "early end": func() error { return nil },
	} {
		synctest.Test(t, func(t *testing.T) {
			var starts []time.Duration
			began := time.Now()
			f := start(t, Options{}, withLoop(func(ctx context.Context) error {
				starts = append(starts, time.Since(began))
				if len(starts) <= maxFailures+1 {
					return fail()
				}
				<-ctx.Done()
				return nil
			}))
			wantProblems(t, f, "feature_failed")
			pass(time.Minute)
			wantProblems(t, f, "feature_quarantined")
			pass(time.Hour)
			wantProblems(t, f, "")
			if got, want := fmt.Sprint(starts), "[0s 1s 3s 7s 15s 15m15s 30m15s]"; got != want {
				t.Errorf("%s: the loop started at %s, want %s", name, got, want)
			}
			f.current.Load().scope.Fail("a loop", "after a healthy time")
			synctest.Wait()
			wantProblems(t, f, "feature_failed")
		})
	}
}

func TestRequestsCannotQuarantineAFeature(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, Options{}, func(feature.Node) feature.Parts { return feature.Parts{} })
		for range 2 * maxFailures {
			_, _ = try(f, callback{name: request + "a page"}, func(*feature.Parts) int { panic("bug") })
			pass(firstBackoff)
		}
		wantProblems(t, f, "feature_failed")
		if _, err := f.available(false); err != nil {
			t.Error(err)
		}
	})
}

func TestAFailedInstanceCannotChangeTheStoredState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := make(chan feature.Node, 2)
		f := start(t, Options{}, func(n feature.Node) feature.Parts {
			nodes <- n
			return feature.Parts{Stores: []*filestore.Store{n.Store(filestore.Spec{Name: "ledger"})}}
		})
		ledger := func() *filestore.Dir {
			own, err := f.current.Load().parts.Stores[0].Own()
			if err != nil {
				t.Fatal(err)
			}
			return own
		}
		old, oldLedger := <-nodes, ledger()
		if err := oldLedger.Put("page", []byte(`"whole"`)); err != nil {
			t.Fatal(err)
		}
		old.Scope.Fail("a loop", "bug")
		pass(time.Minute)
		_, proposed := old.Propose(t.Context(), fsm.Command{})
		for write, err := range map[string]error{
			"Propose": proposed, "Put": oldLedger.Put("page", []byte(`"half"`)), "Expire": oldLedger.Expire(time.Now()),
			"Dir": old.Dir("", filestore.Limits{}).Put("file", nil), "Apply": old.Tables.Open("demo").Apply(t.Context()),
		} {
			if err == nil {
				t.Errorf("%s succeeds after the failure", write)
			}
		}
		page, err := ledger().Read("page")
		if err := errors.Join(err, ledger().Put("page", []byte("1"))); err != nil || string(page) != `"whole"` {
			t.Errorf("the new instance reads %s: %v", page, err)
		}
	})
}

func TestPanicsInNewAndInMetricsAreContained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var instances atomic.Int64
		f := start(t, Options{}, func(n feature.Node) (none feature.Parts) {
			if n.Metrics == nil {
				return none
			}
			number := instances.Add(1)
			n.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "demo"}, func() float64 { return float64(1 / (number - 2)) }))
			if number == 1 {
				panic("bug")
			}
			return none
		})
		for want := range 2 { // the gauge of the second instance divides by zero
			pass(time.Minute)
			if metrics, err := f.opts.Node.Metrics.(prometheus.Gatherer).Gather(); err != nil || len(metrics) != want {
				t.Errorf("%v, %v; want %d metrics", metrics, err, want)
			}
		}
	})
}

func TestSafeModeEndsByItselfButDisablingDoesNot(t *testing.T) {
	for _, disabled := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var ran atomic.Bool
			start(t, Options{Disabled: disabled, SafeUntil: time.Now().Add(time.Hour)}, withLoop(func(ctx context.Context) error {
				ran.Store(true)
				<-ctx.Done()
				return nil
			}))
			early := ran.Load()
			pass(time.Hour)
			if early || ran.Load() == disabled {
				t.Errorf("disabled: %v; the loop ran in safe mode: %v, afterwards: %v", disabled, early, ran.Load())
			}
		})
	}
}

func TestOnlyTheWritesOfAnUnavailableFeatureAreRefused(t *testing.T) {
	for name, screen := range map[string]func(context.Context){
		"disabled": func(context.Context) {}, "panic": func(context.Context) { panic("bug") }, "hang": func(ctx context.Context) { <-ctx.Done() },
	} {
		synctest.Test(t, func(t *testing.T) {
			p := start(t, Options{Disabled: name == "disabled"}, func(feature.Node) feature.Parts {
				return feature.Parts{
					Screened: []string{shared.Apps.Name(), feature.ScreenedFeeds},
					Screen: func(fsm.Op) (fsm.Op, *fsm.Error, error) {
						screen(t.Context())
						return nil, nil, nil
					},
				}
			}).Parts()
			for _, op := range []fsm.Op{fsm.PutObject{Kind: shared.Apps.Name()}, fsm.DescribeList{Source: &fsm.ListSource{URL: "secret"}}} {
				if _, refused, err := p.Screen(op); refused == nil || !strings.Contains(refused.Detail, "demo") || err != nil {
					t.Errorf("%s: %T: %v, %v", name, op, refused, err)
				}
			}
			for _, op := range []fsm.Op{
				fsm.AddBlock{}, fsm.Unblock{}, fsm.DescribeList{}, fsm.PutObject{Kind: shared.Policies.Name()}, shared.Apps.Delete("shop", 0),
			} {
				if _, refused, err := p.Screen(op); refused != nil || err != nil {
					t.Errorf("%s: %T: %v, %v", name, op, refused, err)
				}
			}
		})
	}
}
