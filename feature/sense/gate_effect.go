package sense

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/node/fanout"
	"github.com/palisade/palisade/internal/state/incident"
)

// States of a GateEffect.
const (
	gateHolds   = "holds"
	gatePartial = "partial"
	gateIdle    = "idle"
	gatePaused  = "paused"
)

// GateEffect says how much of an attack a gate has dropped and passed in the last second. An active gate can still pass the whole flood,
// for example if the flood comes from protected addresses.
type GateEffect struct {
	State   string  `json:"state" enum:"holds,partial,idle,paused" doc:"holds: less than the threshold, or at most a tenth of the flood, reaches the VM. partial: more does. idle: nothing is dropped. paused: there is no flood at the moment"`
	Dropped float64 `json:"dropped" doc:"By the gate and the VM's other blocks, in the unit of the peak"`
	Passed  float64 `json:"passed" doc:"What reaches the VM, in the unit of the peak"`
}

// askGateEffects asks a node for the effects of gates on incidents, by their ids.
const askGateEffects fsm.Question[[]string, map[string]GateEffect] = "gate_effects"

// GateEffects answers askGateEffects. It leaves out incidents that this node does not track, or whose drops it has not read.
func (d *detector) GateEffects(_ context.Context, ids []string) *map[string]GateEffect {
	effects := map[string]GateEffect{}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, o := range d.open {
		drops, read := d.discarded[o.record.VM]
		if r := d.ruleOf(&o.record); read && r != nil && slices.Contains(ids, o.id) {
			effects[o.id] = judgeGate(o.tried, o.passed, drops.gated.in(r), o.record.Ceiling)
		}
	}
	return &effects
}

// judgeGate judges the last step of an attack. byGate is all that the gate has dropped, of which the incident may count only a part.
func judgeGate(tried, passed, byGate, threshold float64) GateEffect {
	e := GateEffect{Dropped: math.Ceil(max(tried-passed, byGate)), Passed: math.Round(passed)}
	switch {
	case tried < threshold:
		e.State = gatePaused
	case e.Dropped == 0:
		e.State = gateIdle
	case passed < threshold, passed <= tried/remainder:
		e.State = gateHolds
	default:
		e.State = gatePartial
	}
	return e
}

// setGateEffects asks the nodes of the open incidents behind gates for their counts.
func setGateEffects(ctx context.Context, f api.Fleet, all ...*Listed) {
	var ids, nodes []string
	gated := slices.DeleteFunc(slices.Clone(all), func(l *Listed) bool { return !l.Gated || l.Ended != nil })
	for _, l := range gated {
		if l.Network != "" {
			l.GateEffect = networkGateEffect(ctx, f, l)
			continue
		}
		ids, nodes = append(ids, l.ID), append(nodes, l.Node)
	}
	if len(ids) == 0 {
		return
	}
	slices.Sort(nodes)
	answers, _ := fanout.Ask(ctx, f.Only(slices.Compact(nodes)), askGateEffects, ids) // a missing effect is shown as unknown
	for _, answer := range answers {
		for _, l := range gated {
			if effect, known := (*answer.Answer)[l.ID]; known && l.Node == answer.Node {
				l.GateEffect = &effect
			}
		}
	}
}

// networkGateEffect adds up what the gates of an attacked network drop. It returns nil unless all nodes of its VMs answer.
func networkGateEffect(ctx context.Context, f api.Fleet, l *Listed) *GateEffect {
	nodes := map[string]bool{}
	for _, victim := range victimsOf(f.View(), l.ID, &l.Incident) {
		nodes[victim.Node] = true
	}
	delete(nodes, "") // of VMs that no longer exist
	answers, silent := fanout.Ask(ctx, f.Only(slices.Sorted(maps.Keys(nodes))), askShares, struct{}{})
	if len(silent) > 0 {
		return nil
	}
	var tried, dropped float64
	for _, answer := range answers {
		for _, s := range *answer.Answer {
			if s.Network.String() == l.Network && s.Kind == l.Flood {
				tried, dropped = tried+s.Percent, dropped+s.Dropped
			}
		}
	}
	return new(judgeGate(tried, tried-dropped, dropped, l.Ceiling))
}

// Text describes the effect on a kind of attack. e may be nil.
func (e *GateEffect) Text(kind string) string {
	if e == nil {
		return "the VM's node does not say whether the gate drops anything"
	}
	dropped, passed := incident.Figure(e.Dropped), incident.Figure(e.Passed)
	figures := "of " + incident.Figure(e.Dropped+e.Passed) + " " + incident.KindOf(kind).Unit + ", "
	switch e.State {
	case gatePaused:
		return "the gate is on, and the flood has paused"
	case gateIdle:
		return "the gate drops nothing: " + figures + "all pass"
	case gateHolds:
		return "the flood is held back: " + figures + dropped + " are dropped and " + passed + " pass"
	}
	return "the gate drops only a part of the flood: " + figures + dropped + " are dropped and " + passed + " pass"
}

// word is the short form of Text, for a table.
func (e *GateEffect) word() string {
	switch {
	case e == nil:
		return "gate, not certain"
	case e.State == gateIdle:
		return "gate drops nothing"
	case e.State == gatePartial:
		return "gate, in part"
	}
	return "gate"
}
