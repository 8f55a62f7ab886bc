package health

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/series"
)

const (
	// step is the interval between two readings.
	step = 5 * time.Second
	// curveSteps is the number of steps that are kept: ten minutes.
	curveSteps = 120
	// minuteSteps is the number of steps over which rates are averaged.
	minuteSteps = int(time.Minute / step)
)

// sampler reads the kernel's files once per step, and keeps the readings of the last ten minutes and the load of a day. Its methods are
// safe for concurrent use.
type sampler struct {
	mu       sync.Mutex
	readings series.Ring[*reading] // nil where a step was missed
	past     past
	minute   *Figures // of the last minute; nil before the first reading
	services []Service
	unknown  []Unknown // about services
}

func newSampler() *sampler {
	return &sampler{past: newPast(), readings: series.Ring[*reading]{Step: step, Size: curveSteps + 1}}
}

// Run measures until ctx ends.
func (s *sampler) Run(ctx context.Context, n *feature.Node, r *reader) error {
	round := func(context.Context) (time.Duration, error) {
		s.add(r.Read())
		return loop.UntilTick(step), nil
	}
	return reconcile.Loop{Node: n, Reconcile: round}.Run(ctx)
}

func (s *sampler) add(r *reading) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readings.Add(r.at.Round(step), r)
	s.past.add(&s.readings)
	all := s.readings.Items
	var earlier *reading
	for _, e := range all[max(0, len(all)-1-minuteSteps) : len(all)-1] {
		if e != nil {
			earlier = e
			break
		}
	}
	s.minute = between(earlier, r)
}

func (s *sampler) setServices(services []Service, unknown []Unknown) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.services, s.unknown = services, unknown
}

// Now returns the figures of the last minute without curves, or nil before the first reading.
func (s *sampler) Now() *Figures {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.minute == nil {
		return nil
	}
	out := *s.minute
	out.Services = append(slices.Clip(out.Services), s.services...)
	out.Unknown = append(slices.Clip(out.Unknown), s.unknown...)
	return &out
}

// Answer answers askHealth.
func (s *sampler) Answer(_ context.Context, q question) *Figures {
	out := s.Now()
	if out == nil || out.CPU == nil {
		return out
	}
	cpu := *out.CPU
	steps, end := s.steps(q.Step)
	cpu.Curve, cpu.CurveUntil = curve(steps, -1), end
	cpu.Cores = nil
	if q.Cores {
		cpu.Cores = slices.Clone(out.CPU.Cores)
	}
	for i := range cpu.Cores {
		cpu.Cores[i].Curve = curve(steps, cpu.Cores[i].Core)
	}
	out.CPU = &cpu
	return out
}

// steps returns the load in each step of the given length, and when the last step ended.
func (s *sampler) steps(length time.Duration) ([]load, time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.past {
		if r := &s.past[i]; r.Step == length {
			return slices.Clone(r.Items), r.End.UTC()
		}
	}
	out := make([]load, len(s.readings.Items)-1)
	for i := range out {
		out[i] = loadBetween(s.readings.Items[i], s.readings.Items[i+1])
	}
	return out, s.readings.End.UTC()
}

// publish sends the node's measurements to the other features once a minute, until ctx ends.
func (s *sampler) publish(ctx context.Context, n feature.Node) error {
	round := func(context.Context) (time.Duration, error) {
		if f := s.Now(); f != nil {
			n.Publish(samples(n.ID, time.Now().Round(time.Minute).Add(-time.Minute), f))
		}
		return loop.UntilTick(time.Minute), nil
	}
	return reconcile.Loop{Node: &n, Delay: loop.UntilTick(time.Minute), Reconcile: round}.Run(ctx)
}

// samples returns the figures as docs/monitoring.md describes them. For several cores, disks or NICs, the figure is that of the worst
// one.
func samples(node string, begin time.Time, f *Figures) *feature.Samples {
	out := &feature.Samples{Kind: "health", Begin: begin, Length: time.Minute, Rows: []feature.Sample{{ID: node}}}
	for _, r := range rules(&Thresholds{}) {
		if r.figure == "" {
			continue
		}
		v, text := r.worst(f)
		if text == "" {
			v = math.NaN()
		}
		out.Figures = append(out.Figures, r.figure)
		out.Rows[0].Values = append(out.Rows[0].Values, v)
	}
	return out
}
