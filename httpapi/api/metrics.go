package api

import (
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// metrics has the metrics of the API.
type metrics struct {
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	Refused  prometheus.Counter
}

func newMetrics(reg *prometheus.Registry, s *Shared) *metrics {
	to := promauto.With(reg)
	to.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "palisade_http_streams",
		Help: "Open event streams.",
	}, func() float64 { return float64(s.Streams.Load()) })
	m := &metrics{
		requests: to.NewCounterVec(prometheus.CounterOpts{
			Name: "palisade_http_requests_total",
			Help: "Requests answered, by route, method and status code.",
		}, []string{"route", "method", "code"}),
		seconds: to.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "palisade_http_request_seconds",
			Help:    "Time from the request's headers to the end of the response, by route, method and class of the status code; streams are not counted.",
			Buckets: []float64{.0005, .001, .002, .003, .005, .01, .02, .05, .1, .3, 1, 5, 30},
		}, []string{"route", "method", "code"}),
		Refused: to.NewCounter(prometheus.CounterOpts{
			Name: "palisade_http_connections_refused_total",
			Help: "TCP connections closed because too many were open.",
		}),
	}
	return m
}

// routeMetrics has the metrics of one route by status code, so that a request needs no lookup of labels.
type routeMetrics struct {
	m             *metrics
	route, method string
	stream        bool
	codes         sync.Map // int -> codeMetrics
}

type codeMetrics struct {
	requests prometheus.Counter
	seconds  prometheus.Observer // nil for streams
}

func (m *metrics) route(route, method string, stream bool) *routeMetrics {
	return &routeMetrics{m: m, route: route, method: method, stream: stream}
}

func (rm *routeMetrics) observe(code int, took time.Duration) {
	known, ok := rm.codes.Load(code)
	if !ok {
		c := codeMetrics{requests: rm.m.requests.WithLabelValues(rm.route, rm.method, strconv.Itoa(code))}
		if !rm.stream {
			c.seconds = rm.m.seconds.WithLabelValues(rm.route, rm.method, strconv.Itoa(code/100)+"xx")
		}
		known, _ = rm.codes.LoadOrStore(code, c)
	}
	c := known.(codeMetrics)
	c.requests.Inc()
	if c.seconds != nil {
		c.seconds.Observe(took.Seconds())
	}
}
