// Package record writes what happens in the fleet into a MySQL or MariaDB database: the traffic of VMs, the health of nodes, blocks and who
// set them, and incidents. Nothing else waits for the database, or needs it.
package record

import (
	"context"
	"database/sql"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/dependency"
	"github.com/palisade/palisade/internal/util/loop"
)

// New returns the feature.
func New() feature.Feature {
	cfg := defaults()
	return feature.Feature{Name: "record", Config: cfg, Commands: &commands{}, New: func(n feature.Node) feature.Parts {
		r := newRecorder(cfg, n)
		topic, answer := askState.By(r.Answer)
		parts := feature.Parts{
			Answers: map[string]fsm.Answerer{topic: answer},
			Routes: []api.Route{api.Get("/v1/record", "record",
				"Show whether nodes reach the database of the record, and what waits for it", api.ScopeInfrastructure, show, wire.CodeNotFound)},
		}
		r.register(n.Metrics)
		if cfg.Address == "" {
			return parts
		}
		dependency.Record.Declare(parts.Answers, func() []dependency.Server {
			return []dependency.Server{dependency.At("the database", cfg.Address)}
		})
		parts.Samples = r.take
		parts.Loops = []feature.Loop{{Name: "spool", Run: r.keep}, r.loop("samples", r.send), {Name: ledgerLoop, Run: r.copyLedger}}
		parts.Leading = []feature.Loop{r.loop("state", r.follow), {Name: "old samples", Run: r.thin}}
		parts.Problems = r.problems()
		return parts
	}}
}

// recorder writes into the database.
type recorder struct {
	finder

	cfg   *Config
	node  feature.Node
	state state
	queue chan *feature.Samples // for the spool
	spool *spool
}

func newRecorder(cfg *Config, n feature.Node) *recorder {
	return &recorder{
		cfg: cfg, node: n, state: state{log: n.Log, failing: map[string]failure{}},
		queue: make(chan *feature.Samples, queueSize), spool: newSpool(&n, cfg.SpoolMaxBytes),
	}
}

func (r *recorder) problems() []feature.Problem {
	return []feature.Problem{{
		Code: "record_held", Severity: fsm.Warning, After: 2 * time.Minute,
		Advice: "The data is queued, and nothing else is affected. Check that the database runs, has space, and accepts the agent's login (docs/guides/database.md).",
		Look:   func(time.Time) string { why, _ := r.state.held(); return why },
	}, {
		Code: "record_lost", Severity: fsm.Warning,
		Advice: "The recorded data has a gap. If the database was unreachable for long, raise record.spool_max_bytes. Otherwise check the disk of data_dir.",
		Look:   r.state.loss,
	}}
}

func (r *recorder) register(reg prometheus.Registerer) {
	to := promauto.With(reg)
	count := func(name, help string, of *uint64) {
		to.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 {
			r.state.mu.Lock()
			defer r.state.mu.Unlock()
			return float64(*of)
		})
	}
	count("palisade_record_rows_total", "Rows of samples that this node has written into the database.", &r.state.written)
	count("palisade_record_lost_rows_total", "Rows of samples that could not be kept for the database.", &r.state.lost)
	to.NewGaugeFunc(prometheus.GaugeOpts{Name: "palisade_record_lag_seconds",
		Help: "For how long the oldest of what this node is to record has been waiting."},
		func() float64 { return r.lag().Seconds() })
}

// retryPause is the time until the next attempt after an error.
const retryPause = 2 * time.Second

// loop returns a loop that prepares the database and runs write, which consumes a stream. After an error, it begins again.
func (r *recorder) loop(name string, write func(context.Context, *sql.DB) error) feature.Loop {
	return feature.Loop{Name: name, Run: func(ctx context.Context) error {
		defer r.state.forget(name)
		for {
			err := r.connect(ctx, func(db *sql.DB) error {
				r.state.set(name, nil)
				return write(ctx, db)
			})
			if ctx.Err() != nil {
				return nil
			}
			r.state.set(name, err)
			if !loop.Sleep(ctx, retryPause) {
				return nil
			}
		}
	}}
}

// connect prepares the database and runs write.
func (r *recorder) connect(ctx context.Context, write func(*sql.DB) error) error {
	fleet, formed := r.node.View().Fleet()
	if !formed {
		return nil // this node waits to join: there is nothing to record
	}
	db, err := open(r.cfg)
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }()
	if err := migrate(ctx, db); err != nil {
		return err
	}
	if err := claim(ctx, db, fleet.ID); err != nil {
		return err
	}
	return write(db)
}
