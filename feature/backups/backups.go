// Package backups makes each voter write encrypted backups on a schedule. See DESIGN.md.
package backups

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/overview"
)

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "backups", New: func(n feature.Node) feature.Parts {
		w, m := newWorker(&n), &monitor{node: &n}
		if n.Metrics != nil {
			m.registerMetrics()
		}
		return feature.Parts{
			Loops:   []feature.Loop{{Name: "write backups", Run: w.run}},
			Leading: []feature.Loop{{Name: "watch backups", Run: m.lead}},
			Routes:  routes(n.Now, homeOf(&n).Folder),
			Problems: []feature.Problem{{
				Code: "backup_failing", Severity: fsm.Warning, Look: m.failing,
				Advice: "Check that the backup folder on this node is mounted, has free space, and can be written by the agent.",
			}, {
				Code: "backup_overdue", Severity: fsm.Warning, After: time.Minute, Look: m.overdue,
				Advice: "Run palisade backup status to see each voter's error. Until that is fixed, make backups with palisade backup.",
			}},
		}
	}}
}

// monitor reports the state of backups as problems and metrics.
type monitor struct {
	node    *feature.Node
	leading atomic.Bool
}

func (m *monitor) lead(ctx context.Context) error {
	m.leading.Store(true)
	defer m.leading.Store(false)
	<-ctx.Done()
	return nil
}

func (m *monitor) status() overview.BackupStatus {
	return statusOf(m.node.View(), homeOf(m.node).Folder, m.node.Now())
}

func (m *monitor) failing(time.Time) string {
	if r, _ := results.Get(m.node.View(), m.node.ID); r.fault() != "" {
		return "the scheduled backup failed: " + r.fault()
	}
	return ""
}

// overdue is about the whole fleet, so only the leader reports it.
func (m *monitor) overdue(time.Time) string {
	if !m.leading.Load() {
		return ""
	}
	if s := m.status(); s.State == overview.BackupsOverdue {
		return "no voter has made the backup that was due at " + s.DueAt.UTC().Format("2006-01-02 15:04 MST")
	}
	return ""
}

func (m *monitor) registerMetrics() {
	m.node.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "palisade_backup_last_success_timestamp_seconds", Help: "When any voter last made a scheduled backup; 0 if none has.",
	}, func() float64 {
		return float64(max(m.status().LastAt.Unix(), 0))
	}), prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "palisade_backup_overdue", Help: "1 if the fleet's scheduled backup is overdue.",
	}, func() float64 {
		if m.status().State == overview.BackupsOverdue {
			return 1
		}
		return 0
	}))
}
