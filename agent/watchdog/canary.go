package watchdog

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/palisade/palisade/enforce/canary"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// Prober sends test packets; see package enforce/canary. Open may be called again after Close.
type Prober interface {
	Open() error
	Fly(ctx context.Context) (canary.Flight, error)
	Close() error
}

var _ Prober = (*canary.Canary)(nil)

const (
	probeEvery = 5 * time.Second  // between two probes
	probeAgain = time.Second      // after a probe in which a blocked packet passed; changed rules are restored within this time
	probeRetry = 30 * time.Second // after an error

	maxBlind = 3 // number of inconclusive probes in a row that is reported as a problem
)

// Canary regularly sends packets that this node's kernel must drop, and reports when one passes. Reading the rules back from the kernel
// proves less: a program may take packets past the rules. A probe is inconclusive if packets that must pass do not arrive either.
type Canary struct {
	CanaryOptions
	metrics canaryMetrics

	mu      sync.Mutex
	passing string // which blocked packets passed twice in a row
	failing string // why probes are inconclusive
}

// CanaryOptions are what a Canary needs of the node.
type CanaryOptions struct {
	Prober Prober      // nil: the Canary does nothing
	Ready  func() bool // reports whether the kernel has the rules that drop the packets
	// Tell reports an incident. It is called when blocked packets pass.
	Tell     func(of Kind, severity fsm.Severity, text string, lasted time.Duration)
	Registry prometheus.Registerer
	Logger   *slog.Logger
}

type canaryMetrics struct {
	flights prometheus.Counter
	passed  *prometheus.CounterVec
	blind   *prometheus.CounterVec
	proven  prometheus.Gauge
}

// NewCanary returns a Canary that is not running yet.
func NewCanary(o CanaryOptions) *Canary {
	to := promauto.With(o.Registry)
	c := &Canary{CanaryOptions: o, metrics: canaryMetrics{
		flights: to.NewCounter(prometheus.CounterOpts{Name: "palisade_canary_flights_total",
			Help: "Number of tests with packets that this node's kernel must drop."}),
		passed: to.NewCounterVec(prometheus.CounterOpts{Name: "palisade_canary_passed_total",
			Help: "Number of tests in which such a packet passed, by its path."}, []string{"path"}),
		blind: to.NewCounterVec(prometheus.CounterOpts{Name: "palisade_canary_blind_total",
			Help: "Number of tests that proved nothing, because a packet that is not blocked did not arrive, by path."}, []string{"path"}),
		proven: to.NewGauge(prometheus.GaugeOpts{Name: "palisade_canary_proven_timestamp_seconds",
			Help: "When it was last proven on all paths that blocked packets are dropped, in seconds since 1970; 0 if it never was."}),
	}}
	for _, p := range canary.Paths() {
		c.metrics.passed.WithLabelValues(string(p))
		c.metrics.blind.WithLabelValues(string(p))
	}
	return c
}

// Run waits until the kernel has the rules that drop the packets, and then probes until ctx ends.
func (c *Canary) Run(ctx context.Context) error {
	if c.Prober == nil {
		<-ctx.Done()
		return nil
	}
	for !c.Ready() {
		if !loop.Sleep(ctx, 100*time.Millisecond) {
			return nil
		}
	}
	for ctx.Err() == nil {
		if err := c.probe(ctx); err != nil && ctx.Err() == nil {
			c.set("", "the test packets can't be sent: "+err.Error())
			c.Logger.Warn("the test packets can't be sent", "err", err)
			loop.Sleep(ctx, probeRetry)
		}
	}
	return nil
}

// probe probes until ctx ends or something fails.
func (c *Canary) probe(ctx context.Context) (err error) {
	if err := c.Prober.Open(); err != nil {
		return err
	}
	defer func() {
		if closing := c.Prober.Close(); closing != nil {
			c.Logger.Warn("the interfaces for test packets could not be removed", "err", closing)
		}
	}()
	blind, passed := 0, 0
	for {
		f, err := c.Prober.Fly(ctx)
		if err != nil || ctx.Err() != nil {
			return err
		}
		if !c.Ready() { // the tables are dormant, so packets are meant to pass
			f.Passed, f.Blind = nil, nil
		} else {
			c.count(f)
		}
		if blind++; len(f.Blind) == 0 {
			blind = 0
		}
		if passed++; len(f.Passed) == 0 {
			passed = 0
		}
		c.judge(f, passed, blind)
		wait := probeEvery
		if passed == 1 {
			wait = probeAgain
		}
		if !loop.Sleep(ctx, wait) {
			return nil
		}
	}
}

func (c *Canary) count(f canary.Flight) {
	c.metrics.flights.Inc()
	for _, p := range f.Passed {
		c.metrics.passed.WithLabelValues(string(p)).Inc()
	}
	for _, p := range f.Blind {
		c.metrics.blind.WithLabelValues(string(p)).Inc()
	}
	if len(f.Passed)+len(f.Blind) == 0 {
		c.metrics.proven.SetToCurrentTime()
	}
}

// judge reports packets that pass twice in a row, and probes that are inconclusive for long.
func (c *Canary) judge(f canary.Flight, passed, blind int) {
	passing, failing := "", ""
	if passed > 1 {
		passing = "blocked packets pass this node's kernel on the path " + join(f.Passed)
	}
	if blind >= maxBlind {
		failing = fmt.Sprintf("the test on the path %s proves nothing: packets that are not blocked do not arrive either", join(f.Blind))
	}
	if passed == 2 {
		c.Logger.Error("blocked packets pass", "paths", f.Passed)
		c.Tell(Kind{Code: "canary_passes"}, fsm.Critical, passing, 0)
	}
	c.set(passing, failing)
}

func (c *Canary) set(passing, failing string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.passing, c.failing = passing, failing
}

// Passing returns which blocked packets pass, "" if none do.
func (c *Canary) Passing() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.passing
}

// Failing returns why probes are inconclusive, "" if they are not.
func (c *Canary) Failing() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failing
}

// join joins names with commas.
func join[S ~string](names []S) string {
	texts := make([]string, len(names))
	for i, n := range names {
		texts[i] = string(n)
	}
	return strings.Join(texts, ", ")
}
