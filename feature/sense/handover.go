package sense

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/series"
)

// handover has the data about a VM that its new node gets from the previous one: the values that are usual for the VM, and its traffic of
// the last two minutes.
type handover struct {
	VM      string
	Steps   float64            // for how long the VM was known
	Usual   map[string]float64 // detect.Habit.Usual by kind, because builds differ in their rules
	End     time.Time          // of the last step in Traffic
	Traffic []count.Counts     // in steps, the oldest first
	Whole   bool               // all counts are known, not only Packets and Bytes

	Load    detect.UsualLoad
	Unusual map[string]detect.Unusual `json:",omitempty"` // by kind
	Owner   string                    `json:",omitempty"`
}

// askArrived gives a handover to the new node of a VM. The answer is false if the VM is not counted there yet.
const askArrived fsm.Question[handover, bool] = "traffic_past"

const (
	handOverEvery   = 2 * time.Second // until the new node has it
	handOverTimeout = 5 * time.Second
	// handOverFor is how long a node tries. By then the new node has learned the usual values itself.
	handOverFor = 10 * time.Minute
)

// mover hands over what this node knows of VMs that have moved away.
type mover struct {
	*detector
	sampler *sampler
}

// moving is a VM whose handover the new node does not have yet.
type moving struct {
	handover
	since time.Time
}

// Run hands over until ctx ends.
func (m *mover) Run(ctx context.Context) error {
	waiting := map[string]*moving{}
	round := func(ctx context.Context) (time.Duration, error) {
		now := time.Now()
		for _, p := range m.takeLeft() {
			waiting[p.VM] = &moving{handover: m.sampler.withTraffic(p), since: now}
		}
		maps.DeleteFunc(waiting, func(vm string, w *moving) bool {
			known, ok := m.node.View().VM(vm)
			return !ok || now.Sub(w.since) > handOverFor || m.handOver(ctx, known.Node, &w.handover)
		})
		if len(waiting) > 0 {
			return handOverEvery, nil
		}
		return reconcile.Idle, nil
	}
	return reconcile.Loop{Node: &m.node, Wake: m.moved, Reconcile: round}.Run(ctx)
}

func (m *mover) handOver(ctx context.Context, to string, p *handover) bool {
	if to == m.node.ID { // it came back
		return *m.Take(ctx, *p)
	}
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	r, err := m.node.Ask(ctx, to, askArrived.Ask(*p))
	if err != nil {
		return false // "palisade status" reports nodes that do not answer
	}
	taken := askArrived.Answer(&r)
	return taken != nil && *taken
}

// Take answers askArrived.
func (m *mover) Take(_ context.Context, p handover) *bool {
	taken := m.sampler.addTraffic(&p)
	if taken {
		m.addUsual(&p)
	}
	return &taken
}

// takeLeft returns the learned normal values of the VMs that have moved to other nodes since the last call.
func (d *detector) takeLeft() (all []handover) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for vm, h := range d.left {
		all = append(all, d.handover(vm, h))
	}
	clear(d.left)
	return all
}

// handover returns what is usual for a VM, without its traffic. The caller holds mu.
func (d *detector) handover(vm string, h *detect.Habit) handover {
	p := handover{VM: vm, Steps: h.Steps, Usual: map[string]float64{}, Unusual: map[string]detect.Unusual{}, Owner: h.Owner}
	p.Load = h.Load
	for i, u := range h.Unusual {
		if len(u.Runs) > 0 || u.Adapted > 0 {
			p.Unusual[d.rules[i].ID] = detect.Unusual{Runs: slices.Clone(u.Runs), Adapted: u.Adapted, Last: u.Last}
		}
	}
	for i, v := range h.Usual {
		if v > 0 {
			p.Usual[d.rules[i].ID] = v
		}
	}
	return p
}

// addUsual merges the values that were usual for a VM on its last node with those that were seen here since.
func (d *detector) addUsual(p *handover) {
	d.mu.Lock()
	defer d.mu.Unlock()
	h := d.habits[p.VM]
	if h == nil {
		h = &detect.Habit{}
		d.habits[p.VM] = h
	}
	h.Load.Merge(&p.Load)
	h.Prepare(d.rules)
	h.Steps += p.Steps
	for i, r := range d.rules {
		h.Usual[i] = max(h.Usual[i], p.Usual[r.ID])
		if earlier, known := p.Unusual[r.ID]; known {
			u := &h.Unusual[i]
			u.Runs, u.Adapted, u.Last = slices.Concat(earlier.Runs, u.Runs), max(u.Adapted, earlier.Adapted), max(u.Last, earlier.Last)
			h.Owner = p.Owner
		}
	}
}

// withTraffic adds the traffic that the VM had here before it left.
func (s *sampler) withTraffic(p handover) handover {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.left[p.VM]
	if h == nil {
		return p
	}
	delete(s.left, p.VM)
	p.End, p.Whole = h.End, true
	for _, i := range h.Items {
		p.Traffic, p.Whole = append(p.Traffic, i.Counts), p.Whole && i.Whole
	}
	return p
}

// addTraffic puts the traffic that a VM had on its last node before the traffic that it has had here. It returns false if the VM is not
// counted here yet.
func (s *sampler) addTraffic(p *handover) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.known[p.VM]
	if h == nil {
		return false
	}
	all := series.Ring[detect.Sample]{Step: step, Size: curveSteps}
	earlier := series.Ring[count.Counts]{Step: step, Items: p.Traffic, End: p.End}
	for i, c := range p.Traffic {
		if at := earlier.Time(i); at.Before(h.Time(0)) { // the nodes' clocks may differ
			all.Add(at, detect.Sample{Whole: p.Whole, Counts: c})
		}
	}
	for i, c := range h.Items {
		all.Add(h.Time(i), c)
	}
	h.Ring = all
	h.addUp()
	return true
}
