package supervisor

import (
	"context"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/palisade/palisade/internal/util/supervise"
)

// registerer is the prometheus.Registerer of one instance. Its collectors end with the instance, so that the next can register its own.
type registerer struct {
	to    prometheus.Registerer
	scope *supervise.Scope

	mu         sync.Mutex
	collectors []prometheus.Collector
}

func (r *registerer) Register(c prometheus.Collector) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.scope.Err(); err != nil {
		return err
	}
	supervised := &collector{scope: r.scope, collect: c.Collect, descriptions: gather(c.Describe)}
	if err := r.to.Register(supervised); err != nil {
		return err
	}
	r.collectors = append(r.collectors, supervised)
	return nil
}

func (r *registerer) MustRegister(collectors ...prometheus.Collector) {
	for _, c := range collectors {
		if err := r.Register(c); err != nil {
			r.scope.Fail("its metrics", err)
		}
	}
}

func (r *registerer) Unregister(c prometheus.Collector) bool { return r.to.Unregister(c) }

func (r *registerer) unregisterAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.collectors {
		r.to.Unregister(c)
	}
}

// collector keeps a feature's collector from breaking the scrape of all other metrics.
type collector struct {
	scope        *supervise.Scope
	collect      func(chan<- prometheus.Metric)
	descriptions []*prometheus.Desc
}

func (c *collector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range c.descriptions {
		to <- d
	}
}

func (c *collector) Collect(to chan<- prometheus.Metric) {
	if c.scope.Off() != "" {
		return
	}
	metrics := orZero(supervise.Call(context.Background(), c.scope, supervise.Callback{Name: "its metrics"},
		func(context.Context) ([]prometheus.Metric, error) { return c.snapshot(), nil }))
	for _, m := range metrics {
		to <- m
	}
}

// snapshot reads all values at once, because the function of a GaugeFunc runs only when its metric is written.
func (c *collector) snapshot() (all []prometheus.Metric) {
	for _, m := range gather(c.collect) {
		if s := (&sample{desc: m.Desc()}); m.Write(&s.value) == nil {
			all = append(all, s)
		}
	}
	return all
}

// sample is a metric whose value has been read.
type sample struct {
	desc  *prometheus.Desc
	value dto.Metric
}

func (s *sample) Desc() *prometheus.Desc { return s.desc }

func (s *sample) Write(out *dto.Metric) error {
	v := &s.value
	out.Label, out.TimestampMs = v.Label, v.TimestampMs
	out.Counter, out.Gauge, out.Histogram, out.Summary, out.Untyped = v.Counter, v.Gauge, v.Histogram, v.Summary, v.Untyped
	return nil
}

// gather returns all values that send writes. It calls send on this goroutine, where a panic is recovered.
func gather[T any](send func(chan<- T)) (all []T) {
	values, result := make(chan T), make(chan []T)
	go func() {
		var received []T
		for v := range values {
			received = append(received, v)
		}
		result <- received
	}()
	defer func() {
		close(values)
		all = <-result
	}()
	send(values)
	return nil
}
