package reconcile

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// Monitor observes loops. It counts their rounds in a metric, reports loops that keep failing, and holds the dispatcher
// that wakes them when the state changes. It is safe for concurrent use.
type Monitor struct {
	rounds  *prometheus.CounterVec
	failing *sync.Map // the text of the last error, by registration

	dispatcher dispatcher
}

// NewMonitor returns a Monitor and registers its metric.
func NewMonitor(metrics prometheus.Registerer) *Monitor {
	m := &Monitor{failing: &sync.Map{}, rounds: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "palisade_loop_rounds_total", Help: "Rounds of the features' loops, by result: ok, deferred or failed.",
	}, []string{"feature", "loop", "result"})}
	metrics.MustRegister(m.rounds)
	return m
}

// WithOwnDispatcher returns a Monitor with the same metric and problem, for one instance of a feature. A filter that hangs then delays only
// the loops of its own feature.
func (m *Monitor) WithOwnDispatcher() *Monitor { return &Monitor{rounds: m.rounds, failing: m.failing} }

// Observe returns l.Run with a context by which a Loop that runs in it finds its name and this Monitor.
func (m *Monitor) Observe(featureName string, l feature.Loop) func(context.Context) error {
	return func(ctx context.Context) error {
		return l.Run(context.WithValue(ctx, registrationKey{}, registration{monitor: m, feature: featureName, name: l.Name}))
	}
}

// Problem returns the check that reports loops that keep failing.
func (m *Monitor) Problem() feature.Problem {
	return feature.Problem{
		Code: "loop_failing", Severity: fsm.Warning,
		Advice: "Remove the cause that the error names; this node's log has all of it. The agent keeps trying, and needs no restart.",
		Look:   func(time.Time) string { return m.describe() },
	}
}

func (m *Monitor) describe() string {
	const maxLoops = 3
	var lines []string
	for key, cause := range m.failing.Range {
		lines = append(lines, fmt.Sprintf("%s keeps failing (%.200s)", key, text.OneLine(fmt.Sprint(cause), -1)))
	}
	slices.Sort(lines)
	return text.FirstFew(lines, maxLoops, "; ")
}

// registration identifies a loop to its Monitor.
type registration struct {
	monitor       *Monitor
	feature, name string
}

type registrationKey struct{}

// registrationOf returns what Observe has put into ctx. A loop that is not observed, as in a feature's tests, gets a Monitor of its own.
func registrationOf(ctx context.Context) registration {
	if r, ok := ctx.Value(registrationKey{}).(registration); ok {
		return r
	}
	return registration{monitor: NewMonitor(prometheus.NewRegistry())}
}

func (r registration) String() string {
	return fmt.Sprintf("the loop %q of the feature %s", r.name, r.feature)
}

func (r registration) count(result string) {
	r.monitor.rounds.WithLabelValues(r.feature, r.name, result).Inc()
}
