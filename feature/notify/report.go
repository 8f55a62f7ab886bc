package notify

import (
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
)

// FleetState is the state of the fleet for an hourly or daily message.
type FleetState struct {
	Since     time.Time `json:"since" doc:"Midnight in the recipient's time zone: from then on the traffic counts"`
	In        uint64    `json:"in" doc:"Bytes to VMs since then: public traffic if that is counted, otherwise all traffic since the agents started"`
	Out       uint64    `json:"out" doc:"Bytes from VMs"`
	Busiest   string    `json:"busiest,omitempty" doc:"The node with the highest load for its cores"`
	Load      float64   `json:"load" doc:"Load average of the busiest node in the last minute"`
	Cores     int       `json:"cores" doc:"Number of its cores"`
	Nodes     int       `json:"nodes"`
	VMs       int       `json:"vms"`
	Blocks    int       `json:"blocks" doc:"Blocks in force"`
	Incidents int       `json:"incidents" doc:"Incidents that go on, without those about too much traffic in a day or month"`
	Problems  int       `json:"problems" doc:"Problems of nodes"`
	First     string    `json:"first,omitempty" doc:"One of the problems"`
	Normal    bool      `json:"normal" doc:"No incident goes on, no node has a problem, and none is overloaded"`
}

// reports returns the messages about the state of the fleet that have become due since the last ones.
func (c condition) reports(view *fsm.View, last, now time.Time) (out []*notice) {
	if c == nil {
		return nil
	}
	if fromWrongClock(last, now) {
		last = time.Time{}
	}
	addressed := map[string]bool{}
	for o, rule := range kindRule.All(view) {
		if !rule.wants(hourly, daily) {
			continue
		}
		for _, id := range rule.Recipients {
			to, known := kindRecipient.Get(view, id)
			if !known || addressed[id] || to.Account != "" { // the state of the fleet is not for customers
				continue
			}
			at, kind := rule.lastReport(now.In(to.zone()))
			if !at.After(last) || !at.After(o.ChangedAt) {
				continue
			}
			addressed[id] = true
			e := &Occurrence{Type: kind, At: at.UTC(), State: c.state(view, now.In(to.zone())), key: kind + " " + at.UTC().Format(time.RFC3339)}
			if nodes := c.uncounted(view, e.State.Since, now); len(nodes) > 0 {
				e.Text = line("traffic is missing from "+strings.Join(nodes, ", "), maxText)
			}
			out = append(out, &notice{recipient: id, channel: to.Channel, topic: e.topic(), events: []*Occurrence{e}})
		}
	}
	return out
}

// uncounted returns the nodes that have not counted all traffic since a time, or do not answer.
func (c condition) uncounted(view *fsm.View, since, now time.Time) (nodes []string) {
	for n := range view.Members() {
		if answer := c[n.ID]; answer.load == nil || !answer.silent.IsZero() || !answer.load.covers(since, now) {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}

// midnight returns when the day of t began, in the time zone of t.
func midnight(t time.Time) time.Time {
	year, month, day := t.Date()
	return time.Date(year, month, day, 0, 0, 0, 0, t.Location())
}

// state returns the state of the fleet. Its traffic is that since midnight in the time zone of now. In the first minute of a day it is that
// of the day before, because the new day has no traffic yet.
func (c condition) state(view *fsm.View, now time.Time) *FleetState {
	active, _ := retention.CountBlocks(view)
	s := &FleetState{Since: midnight(now.Add(-time.Minute)), VMs: view.CountVMs() - view.CountArchived(), Blocks: active}
	for n := range view.Members() {
		s.Nodes++
		answer := c[n.ID]
		problems, _ := answer.now(now)
		for code := range problems {
			s.Problems++
			if first := n.ID + " " + code; s.First == "" || first < s.First {
				s.First = first
			}
		}
		if answer.load == nil || answer.load.Cores == 0 {
			continue
		}
		sum := answer.load.since(s.Since)
		s.In, s.Out = s.In+sum.In, s.Out+sum.Out
		if s.Busiest == "" || answer.load.Average/float64(answer.load.Cores) > s.Load/float64(s.Cores) {
			s.Busiest, s.Load, s.Cores = n.ID, answer.load.Average, answer.load.Cores
		}
	}
	for _, i := range shared.Incidents.All(view) {
		if i.Ended == nil && !incident.IsQuota(i.Kind) {
			s.Incidents++
		}
	}
	s.Normal = s.Incidents+s.Problems == 0 && !s.overloaded()
	return s
}

// overloaded reports whether the load average of the busiest node is at least two for each core.
func (s *FleetState) overloaded() bool { return s.Busiest != "" && s.Load >= 2*float64(s.Cores) }
