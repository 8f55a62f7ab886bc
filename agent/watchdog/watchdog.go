// Package watchdog finds out what is wrong with this node and reports it. The Watchdog runs all checks. Canary, Agreement, Drift and Shared
// look for problems that nothing else would notice. Incidents reports to the fleet what happened.
package watchdog

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/manual"
)

// interval is the time between two rounds of checks. A round takes some microseconds.
const interval = time.Second

// Watchdog regularly checks this node's health. It reports when a problem begins and ends: in the log, in metrics and in the node's
// reports. It repairs nothing.
type Watchdog struct {
	// Changed is called when a problem has begun or ended. It may be replaced before Run, and must not block.
	Changed func()

	log     *slog.Logger
	checks  []feature.Problem
	refresh func(ctx context.Context) // updates what the checks read; may take a moment
	gauge   *prometheus.GaugeVec

	begun map[string]time.Time // when each problem was first seen, by code

	mu   sync.Mutex
	open map[string]fsm.Problem
}

// New returns a Watchdog that is not running yet. All checks run in one goroutine. Before each round Run calls refresh, which may take a
// moment.
func New(log *slog.Logger, reg prometheus.Registerer, checks []feature.Problem, refresh func(context.Context)) *Watchdog {
	w := &Watchdog{
		log: log, checks: checks, refresh: refresh, begun: map[string]time.Time{}, open: map[string]fsm.Problem{}, Changed: func() {},
		gauge: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "palisade_problem",
			Help: "1 while the node has the problem, by its code; see docs/problems.md."}, []string{"code", "severity"}),
	}
	reg.MustRegister(w.gauge)
	for _, c := range checks {
		w.gauge.WithLabelValues(c.Code, string(c.Severity)).Set(0)
	}
	return w
}

// Run checks until ctx ends.
func (w *Watchdog) Run(ctx context.Context) error {
	for {
		w.refresh(ctx)
		w.look(ctx, time.Now())
		if !loop.SleepUntilTick(ctx, interval) {
			return nil
		}
	}
}

// look runs all checks once.
func (w *Watchdog) look(ctx context.Context, now time.Time) {
	for _, c := range w.checks {
		wrong := c.Look(now)
		if wrong == "" {
			w.end(c, now)
			continue
		}
		begun, seen := w.begun[c.Code]
		if !seen {
			begun = now
			w.begun[c.Code] = now
		}
		if now.Sub(begun) >= c.After {
			w.tell(ctx, c, begun, wrong)
		}
	}
}

func (w *Watchdog) tell(ctx context.Context, c feature.Problem, begun time.Time, wrong string) {
	c.Advice = manual.Locate(c.Advice)
	p := fsm.Problem{Code: c.Code, Severity: c.Severity, Since: begun.Round(0).UTC(), Text: wrong + ". " + c.Advice}
	w.mu.Lock()
	_, reported := w.open[c.Code]
	w.open[c.Code] = p
	w.mu.Unlock()
	if reported {
		return
	}
	w.gauge.WithLabelValues(c.Code, string(c.Severity)).Set(1)
	w.Changed()
	level := slog.LevelWarn
	if c.Severity == fsm.Critical {
		level = slog.LevelError
	}
	w.log.Log(ctx, level, "a problem has begun", "code", c.Code, "what", wrong, "advice", c.Advice)
}

func (w *Watchdog) end(c feature.Problem, now time.Time) {
	begun := w.begun[c.Code]
	delete(w.begun, c.Code)
	w.mu.Lock()
	_, reported := w.open[c.Code]
	delete(w.open, c.Code)
	w.mu.Unlock()
	if reported {
		w.gauge.WithLabelValues(c.Code, string(c.Severity)).Set(0)
		w.Changed()
		w.log.Info("a problem has ended", "code", c.Code, "after", now.Sub(begun).Round(time.Second))
	}
}

// Problems returns the present problems, ordered by code.
func (w *Watchdog) Problems() []fsm.Problem {
	w.mu.Lock()
	defer w.mu.Unlock()
	var out []fsm.Problem
	for _, p := range w.open {
		out = append(out, p)
	}
	slices.SortFunc(out, func(a, b fsm.Problem) int { return strings.Compare(a.Code, b.Code) })
	return out
}
