package report

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// waits reports whether a person still has to do something about a report.
func waits(r *record.AbuseReport) bool { return r.Result == record.Unclear || r.Urgent }

// whyLaterNotice marks a notice that the decision about its case did not cover. It is stored, so its words must not change.
const whyLaterNotice = "it was added to its case after an admin had decided about that case"

// stillUrgent reports whether a report is urgent, and no person has confirmed its case or closed it since.
func stillUrgent(view *fsm.View, r *record.AbuseReport) bool {
	if !r.Urgent {
		return false
	}
	i, _ := shared.Incidents.Get(view, r.Case)
	switch {
	case i.Case == nil, i.Kind != kindOfCase(r.Kind), r.Why == whyLaterNotice:
		return true
	case i.Ended != nil && i.Ended.Before(r.Received):
		return true
	}
	return i.Case.ConfirmedBy == "" && i.Case.ClosedBy == ""
}

// problems returns the problems by which reports ask for a person.
func (s *store) problems() []feature.Problem {
	count := func(what string, n *atomic.Int64) func(time.Time) string {
		return func(time.Time) string {
			if n.Load() == 0 {
				return ""
			}
			return fmt.Sprintf("%s: %d", what, n.Load())
		}
	}
	return []feature.Problem{{
		Code: "report_urgent", Severity: fsm.Critical, Look: count("notices of child abuse that wait for an admin", &s.urgent),
		Advice: "See palisade report ls --waiting. Read each with palisade report save, and confirm its case or dismiss it.",
	}, {
		Code: "reports_refused", Severity: fsm.Critical, Look: s.overflow.describe,
		Advice: "See palisade report ls --waiting, and the mail server's queue. Assign or dismiss reports, close cases, or raise report.max_bytes.",
	}, {
		Code: "reports_waiting", Severity: fsm.Warning, Look: count("abuse reports that wait for a person", &s.waiting),
		Advice: "See palisade report ls --result unclear. Assign each to an address and a time, or dismiss it.",
	}}
}

// registerMetrics exports the numbers behind the problems.
func (s *store) registerMetrics(to prometheus.Registerer) {
	for why, n := range map[string]*atomic.Int64{"unclear": &s.waiting, "urgent": &s.urgent} {
		promauto.With(to).NewGaugeFunc(prometheus.GaugeOpts{
			Name: "palisade_reports_waiting", ConstLabels: prometheus.Labels{"why": why},
			Help: "Abuse reports on this node that wait for a person: it is unclear who is meant, or they are urgent.",
		}, func() float64 { return float64(n.Load()) })
	}
}
