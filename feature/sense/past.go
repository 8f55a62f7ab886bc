package sense

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/util/series"
)

// The traffic of the past is kept in the same steps as dropped packets, so that plots of both fit together.
const (
	fineStep, fineSpan     = fsm.DropsFineStep, fsm.DropsFineSpan
	coarseStep, coarseSpan = fsm.DropsCoarseStep, fsm.DropsCoarseSpan
)

// column is one of the values that are kept.
type column int

const (
	bytesIn column = iota
	bytesOut
	packetsIn
	packetsOut
	connectionsIn // this and the following ones are only known for whole samples, see reading
	connectionsOut
	mailOut
	loginsOut
	scannedOut
	unansweredOut
	columns int = iota
)

// volume is the traffic of a VM in one step, as averages per second. The zero value is a step in which the VM was not counted.
type volume struct {
	known, whole bool
	values       [columns]float32
}

// knows says whether a value was counted.
func (v *volume) knows(c column) bool { return v.known && (v.whole || c < connectionsIn) }

// add adds the traffic of a part of v's step. share is the length of the part as a fraction of the step.
func (v *volume) add(part *volume, share float32) {
	if !part.known {
		return
	}
	v.whole = part.whole && (v.whole || !v.known)
	v.known = true
	for c := range v.values {
		v.values[c] += part.values[c] * share
	}
}

// volumeOf returns the traffic of a sample. The zero sample stands for a step in which the VM was not counted.
func volumeOf(s *detect.Sample) volume {
	v := volume{known: *s != detect.Sample{}, whole: s.Whole}
	for c, n := range [columns]uint64{
		s.In.Bytes, s.Out.Bytes, s.In.Packets, s.Out.Packets, s.In.TCPNew, s.Out.TCPNew, s.Out.MailNew, s.Out.LoginNew,
		min(s.Out.Targets, s.Out.Unanswered), s.Out.Unanswered,
	} {
		v.values[c] = float32(perSecond(n))
	}
	return v
}

// past keeps the traffic of each VM: an hour in fine steps and a day in coarse ones. VMs that have left the node stay for a day, so that
// the nodes together know the whole day of a VM that migrates. Its methods are safe for concurrent use.
type past struct {
	latest *sampler
	log    activityLog
	mu     sync.Mutex
	of     map[string]*memory // by VM
}

// memory has the past of one VM: 28 KB when it is full.
type memory struct{ fine, coarse series.Ring[volume] }

func newPast(latest *sampler) *past { return &past{latest: latest, of: map[string]*memory{}} }

// Run stores each fine step until ctx ends.
func (p *past) Run(ctx context.Context, n *feature.Node) error {
	var end time.Time
	round := func(context.Context) (time.Duration, error) {
		if !end.IsZero() {
			p.add(end, p.latest.during(end))
		}
		now := time.Now()
		end = now.Truncate(fineStep).Add(fineStep)
		return reconcile.Until(end.Add(step), now), nil // the sampler has the last second by then
	}
	return reconcile.Loop{Node: n, Reconcile: round}.Run(ctx)
}

// during returns the traffic of each VM in the fine step that ends at a time.
func (s *sampler) during(end time.Time) map[string]volume {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make(map[string]volume, len(s.known))
	for id, h := range s.known {
		var all volume
		for at := end.Add(step - fineStep); !at.After(end); at = at.Add(step) {
			second := h.At(at)
			part := volumeOf(&second)
			all.add(&part, float32(step)/float32(fineStep))
		}
		if all.known {
			out[id] = all
		}
	}
	return out
}

// add stores the fine step that ends at a time.
func (p *past) add(end time.Time, now map[string]volume) {
	p.log.add(end, now)
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, v := range now {
		m := p.of[id]
		if m == nil {
			m = &memory{
				fine:   series.Ring[volume]{Step: fineStep, Size: int(fineSpan / fineStep)},
				coarse: series.Ring[volume]{Step: coarseStep, Size: int(coarseSpan / coarseStep)},
			}
			p.of[id] = m
		}
		m.fine.Add(end, v)
	}
	if !end.Truncate(coarseStep).Equal(end) {
		return
	}
	for id, m := range p.of {
		var all volume
		for at := end.Add(fineStep - coarseStep); !at.After(end); at = at.Add(fineStep) {
			part := m.fine.At(at)
			all.add(&part, float32(fineStep)/float32(coarseStep))
		}
		if all.known {
			m.coarse.Add(end, all)
		}
		if end.Sub(m.fine.End) >= coarseSpan {
			delete(p.of, id)
		}
	}
}

// keys returns the VMs whose past this node knows.
func (p *past) keys() (keys []nodereport.Key) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for vm := range p.of {
		keys = append(keys, nodereport.VMKey(vm))
	}
	return append(keys, p.log.keysExcept(p.of)...)
}

// pastQuery asks a node for the traffic of a VM in steps of a length: step, fineStep or coarseStep.
type pastQuery struct {
	VM   string
	Step time.Duration
}

// pastAnswer has the steps that the node knows, without gaps up to End. A value is null where it was not counted.
type pastAnswer struct {
	End     time.Time
	Columns [columns][]*float32
}

// askPast asks a node for the past traffic of a VM.
const askPast fsm.Question[pastQuery, pastAnswer] = "past_traffic"

// Answer answers a pastQuery.
func (p *past) Answer(_ context.Context, q pastQuery) *pastAnswer {
	if q.Step == step {
		return p.latest.seconds(q.VM)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.of[q.VM]
	if m == nil {
		return &pastAnswer{}
	}
	r := &m.fine
	if q.Step == coarseStep {
		r = &m.coarse
	}
	return answerOf(r.End, r.Items)
}

// seconds returns the traffic of a VM in each second that the sampler keeps.
func (s *sampler) seconds(vm string) *pastAnswer {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.known[vm]
	if h == nil {
		return &pastAnswer{}
	}
	steps := make([]volume, len(h.Items))
	for i := range steps {
		steps[i] = volumeOf(&h.Items[i])
	}
	return answerOf(h.End, steps)
}

func answerOf(end time.Time, steps []volume) *pastAnswer {
	out := &pastAnswer{End: end}
	for c := range out.Columns {
		out.Columns[c] = make([]*float32, len(steps))
		for i := range steps {
			if steps[i].knows(column(c)) {
				out.Columns[c][i] = new(rounded(steps[i].values[c]))
			}
		}
	}
	return out
}

// rounded keeps three decimals: a few connections in five minutes are less than one a second.
func rounded(v float32) float32 { return float32(math.Round(float64(v)*1000) / 1000) }
