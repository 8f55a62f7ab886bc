package scheduler

import (
	"fmt"
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/feature/apps/internal/state"
)

// summary is what the leader's last plan has found out about all apps.
type summary struct {
	apps    []appFigures
	crashes map[string]string // see plan

	fullVolumes, overdueCopies []string // names of apps, each with a detail

	departures map[string][]string // see AskDepartures
	stuckHosts []string            // a sentence for each volume that can't leave its host
	oldHosts   []string            // names and ids of the hosts that must be upgraded
}

type appFigures struct {
	name, account   string
	wanted, healthy int // copies
}

func (p *plan) summary() *summary {
	s := &summary{crashes: p.crashes, departures: map[string][]string{}}
	for _, a := range p.Apps {
		figures := appFigures{name: a.ID, account: a.Account}
		if p.Stopped[a.Account] == nil {
			figures.wanted = a.Backs
			figures.healthy = len(slices.DeleteFunc(p.serving(a), func(place *state.Placement) bool { return !p.Works(place) }))
		}
		s.apps = append(s.apps, figures)
		p.summarizeVolume(a, s)
	}
	for _, h := range p.Hosts {
		p.summarizeDeparture(h, s)
		if h.State == state.Ready && p.Contacts[h.ID].TooOld() {
			s.oldHosts = append(s.oldHosts, fmt.Sprintf("%s (%s)", h.Name, h.ID))
		}
	}
	slices.Sort(s.stuckHosts)
	slices.Sort(s.oldHosts)
	slices.Sort(s.fullVolumes)
	slices.Sort(s.overdueCopies)
	return s
}

// CrashProblem names an app that keeps crashing.
func (p *Scheduler) CrashProblem() string {
	s := p.last.Load()
	if s == nil || len(s.crashes) == 0 {
		return ""
	}
	names := slices.Sorted(maps.Keys(s.crashes))
	text := fmt.Sprintf("the app %s keeps crashing: %s", names[0], s.crashes[names[0]])
	if len(names) > 1 {
		text += fmt.Sprintf("; so do %d more", len(names)-1)
	}
	return text
}

// metrics has the copies of each app. Only the leader has values.
type metrics struct {
	placer          *Scheduler
	wanted, healthy *prometheus.Desc
}

// NewMetrics returns the metrics of a scheduler's last plan.
func NewMetrics(p *Scheduler) prometheus.Collector {
	labels := []string{"app", "account"}
	return &metrics{
		placer:  p,
		wanted:  prometheus.NewDesc("palisade_app_copies_wanted", "Replicas that an app should have; 0 while its account is blocked.", labels, nil),
		healthy: prometheus.NewDesc("palisade_app_copies_healthy", "Replicas of an app that are healthy and get visitors.", labels, nil),
	}
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(out chan<- *prometheus.Desc) {
	out <- m.wanted
	out <- m.healthy
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(out chan<- prometheus.Metric) {
	s := m.placer.last.Load()
	if s == nil {
		return
	}
	for _, a := range s.apps {
		out <- prometheus.MustNewConstMetric(m.wanted, prometheus.GaugeValue, float64(a.wanted), a.name, a.account)
		out <- prometheus.MustNewConstMetric(m.healthy, prometheus.GaugeValue, float64(a.healthy), a.name, a.account)
	}
}
