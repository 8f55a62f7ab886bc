package flows

import (
	"github.com/palisade/palisade/feature/sense/capture"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// minSamples is the least number of samples from which an estimate of the delivered packets is shown. Each point is sampled on its own,
// so a small flow is often seen at only one of them.
const minSamples = 10

type amount struct{ packets, bytes uint64 }

func (a amount) plus(b amount) amount { return amount{a.packets + b.packets, a.bytes + b.bytes} }

// counts has packets before and after blocks have acted.
type counts struct {
	before, delivered amount
	samples           int
	estimated         bool // a sample stands for more than one packet
}

func (c *counts) count(s *capture.Sample) {
	at := &c.before
	if s.Point == capture.Delivered {
		at = &c.delivered
	}
	*at = at.plus(amount{uint64(s.Weight), uint64(s.Weight) * uint64(s.Length())})
	c.samples++
	c.estimated = c.estimated || s.Weight > 1
}

// offered returns the flow's traffic, whether it passed or not. Some packets are seen only when they are delivered: those of the node
// itself, and those whose address the node translates.
func (c *counts) offered() amount {
	if c.delivered.packets > c.before.packets {
		return c.delivered
	}
	return c.before
}

// total has all flows with one outcome.
type total struct {
	outcome
	counts
	exact amount // the sum of the flows
}

func (t *total) add(c *counts) {
	t.before, t.delivered, t.exact = t.before.plus(c.before), t.delivered.plus(c.delivered), t.exact.plus(c.offered())
	t.samples += c.samples
	t.estimated = t.estimated || c.estimated
}

// offered returns the traffic of all flows. Under sampling their sum would be up to twice too high, because the two points of incoming
// packets sample different flows.
func (t *total) offered() amount {
	if t.estimated {
		return t.counts.offered()
	}
	return t.exact
}

// presenter converts flows into the documents of the API.
type presenter struct {
	passive       bool // see feature.Explainer
	knowsDelivery bool
}

func (p presenter) total(o outcome, offered amount, c *counts) wire.FlowTotal {
	out := wire.FlowTotal{
		Direction: string(o.direction), Verdict: string(o.verdict), Block: o.block, Packets: offered.packets, Bytes: offered.bytes,
	}
	if p.passive && o.verdict != fsm.VerdictPass {
		out.Verdict, out.Would = string(fsm.VerdictPass), string(o.verdict)
	}
	reliable := !c.estimated || c.samples >= minSamples
	if o.direction == fsm.In && p.knowsDelivery && reliable {
		out.Delivered = new(c.delivered.packets)
	}
	return out
}

func (p presenter) flow(f *flow) wire.Flow {
	out := wire.Flow{
		FlowTotal: p.total(f.outcome, f.offered(), &f.counts), Remote: f.remote.String(), RemotePort: f.remotePort, LocalPort: f.localPort,
		Protocol: protocolName(f.protocol), Why: f.why, OnRemote: f.onRemote,
	}
	if f.local.IsValid() {
		out.Local = f.local.String()
	}
	return out
}
