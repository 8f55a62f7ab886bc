package sense

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/feature/sense/capture"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/supervise"
)

// sampledVMs is the number of VMs whose packets show the sources of an attack on a network.
const sampledVMs = 4

// sampleRequest names an attack on a network.
type sampleRequest struct {
	Incident string
	Network  netip.Prefix
	Kind     string // of the flood
}

// askSample asks a node what the packets of an attack on a network show. A capture takes seconds, so the first question only starts it.
const askSample fsm.Question[sampleRequest, Seen] = "spread_sample"

// sample is a packet capture that finds the sources of an attack on a network. A node runs it at the leader's request.
type sample struct {
	asked time.Time
	seen  *Seen // nil while it runs
}

// Sample answers askSample. It returns nil until there is a result.
func (d *detector) Sample(_ context.Context, of sampleRequest) *Seen {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.samples, func(_ string, s *sample) bool { return time.Since(s.asked) > quiet })
	if s := d.samples[of.Incident]; s != nil {
		return s.seen
	}
	view := d.node.View()
	floods := slices.DeleteFunc(slices.Clone(d.small), func(f smallFlood) bool {
		vm, known := view.VM(f.vm)
		return f.kind != of.Kind || !known || networkOf(view, vm) != of.Network
	})
	if len(floods) == 0 {
		return nil
	}
	slices.SortFunc(floods, func(a, b smallFlood) int { return cmp.Compare(b.percent, a.percent) })
	l := look{id: of.Incident, kind: of.Kind}
	var spots []detect.Spot
	for _, f := range floods[:min(len(floods), sampledVMs)] {
		m := d.latest[f.vm]
		spots, l.rate = append(spots, m.At), l.rate+total(&m.Second.In).packets
	}
	l.at, l.others = spots[0], spots[1:]
	select {
	case d.looks <- l:
		d.samples[of.Incident] = &sample{asked: time.Now()}
	default: // the leader asks again
	}
	return nil
}

// capture captures at all spots of a look at once. Their common rate keeps the packets within the size of one capture. It fails only if
// all spots do.
func (l *look) capture(ctx context.Context, keep func(*capture.Packet) bool) (*capture.Capture, error) {
	spots := append([]detect.Spot{l.at}, l.others...)
	got, errs := make([]*capture.Capture, len(spots)), make([]error, len(spots))
	var all sync.WaitGroup
	var mu sync.Mutex // guards keep
	for i, at := range spots {
		all.Go(func() {
			defer supervise.Recover(ctx)
			got[i], errs[i] = capture.Run(ctx, capture.Options{Interface: at.On, Addresses: at.Addresses, FromGuest: l.out, Rate: l.rate,
				Keep: func(p *capture.Packet) bool {
					mu.Lock()
					defer mu.Unlock()
					return keep(p)
				}})
		})
	}
	all.Wait()
	if got = slices.DeleteFunc(got, func(c *capture.Capture) bool { return c == nil }); len(got) == 0 {
		return nil, cmp.Or(errors.Join(errs...), errors.New("the capture has crashed"))
	}
	return capture.Merge(got), nil
}

// sampleOn asks a node for the sources of an attack. It returns nil if they are not known yet.
func (s *spread) sampleOn(ctx context.Context, node string, of sampleRequest) *Seen {
	ctx, cancel := context.WithTimeout(ctx, s.node.Distance.Call(time.Second))
	defer cancel()
	report, err := s.node.Ask(ctx, node, askSample.Ask(of))
	if err != nil {
		return nil // the next round asks again
	}
	return askSample.Answer(&report)
}
