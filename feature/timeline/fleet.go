package timeline

import (
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// ofNode describes that a node has joined or left.
func (m *Moment) ofNode(r head) {
	m.Node = r.Object
	m.Type = map[string]string{
		"node.admit": "node_joined", "node.drain": "node_drained", "node.undrain": "node_undrained", "node.retire": "node_retired",
	}[r.Action]
}

// ofHost describes that a host for apps has joined or left.
func (m *Moment) ofHost(id string, c *change) {
	after, _ := read(shared.AppHosts, c.After)
	before, _ := read(shared.AppHosts, c.Before)
	if m.Name, m.Type = after.Name, "host"; m.Name == "" {
		m.Name = id
	}
	switch {
	case before.State == "invited" && after.State == "ready":
		m.Event = string(api.ServiceBegan)
	case before.State != "gone" && after.State == "gone":
		m.Event = string(api.ServiceEnded)
	default:
		m.Type = ""
	}
}

// ofOutage describes a time without a leader.
func (m *Moment) ofOutage(_ string, c *change) {
	if o, ok := read(kindLeaderless, c.After); ok {
		m.Type, m.Actor, m.Began, m.Ended = "no_quorum", "", o.From, o.To
	}
}

// ofTrouble returns a moment for each change in the trouble of a node, the oldest first.
func ofTrouble(m Moment, node string, c *change) (all []Moment) {
	after, _ := read(kindTrouble, c.After)
	before, _ := read(kindTrouble, c.Before)
	add := func(kind, code, text string, began time.Time) {
		one := m
		one.Type, one.Actor, one.Node, one.Kind, one.Text, one.Began = kind, "", node, code, text, began
		if len(all) > 0 {
			one.ID += "-" + code
		}
		all = append(all, one)
	}
	if !after.Restarted.Equal(before.Restarted) {
		add("agent_killed", "", "", after.Restarted)
	}
	for _, code := range slices.Sorted(maps.Keys(before.Problems)) {
		if _, still := after.Problems[code]; !still {
			add("problem_over", code, before.Problems[code].Text, before.Problems[code].Found)
		}
	}
	for _, code := range slices.Sorted(maps.Keys(after.Problems)) {
		if _, old := before.Problems[code]; !old {
			add("problem", code, after.Problems[code].Text, time.Time{})
		}
	}
	return all
}
