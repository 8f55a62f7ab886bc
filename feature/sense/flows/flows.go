// Package flows groups the captured packets of a VM into flows, and gives each the verdict of "palisade explain". It does no I/O.
package flows

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/feature/sense/capture"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/ipproto"
)

// Options say which flows are listed.
type Options struct {
	ByPackets bool // sort by packets instead of bytes
	Limit     int
}

// outcome is what blocks do with packets in one direction.
type outcome struct {
	direction fsm.Direction
	verdict   fsm.Verdict
	block     string
}

// key identifies a flow. It has the port of the service, and not that of the client, so that all connections of a client are one flow.
type key struct {
	outcome
	remote                netip.Addr
	protocol              uint8
	localPort, remotePort uint16 // at most one is set
}

// flow has the packets with one key.
type flow struct {
	key
	counts
	why      string
	onRemote bool // the block's target is the remote end
	// These are zero if the packets differ in them.
	local                 netip.Addr
	localPort, remotePort uint16
}

// Summarize returns the flows of a capture. It leaves the fields about the VM and the gaps to the caller.
func Summarize(w *capture.Watched, blocks feature.Explainer, o Options) wire.Flows {
	out := wire.Flows{
		Began: w.Began.UTC(), Seconds: w.Ended.Sub(w.Began).Seconds(), WatchOnly: blocks.Passive,
		Flows: []wire.Flow{}, Totals: []wire.FlowTotal{}, Gaps: []wire.FlowGap{}, Sampling: samplingOf(w),
	}
	all := group(w.Samples, blocks)
	out.All = len(all)
	view := presenter{passive: blocks.Passive, knowsDelivery: !w.Macvtap}
	totals := map[outcome]*total{}
	for _, f := range all {
		if view.knowsDelivery && !blocks.Passive {
			f.checkAgainstDelivery()
		}
		if totals[f.outcome] == nil {
			totals[f.outcome] = &total{outcome: f.outcome}
		}
		totals[f.outcome].add(&f.counts)
	}
	size := func(a amount) uint64 {
		if o.ByPackets {
			return a.packets
		}
		return a.bytes
	}
	slices.SortStableFunc(all, func(a, b *flow) int {
		return cmp.Or(cmp.Compare(size(b.offered()), size(a.offered())), a.remote.Compare(b.remote))
	})
	for _, f := range fairShares(all, o.Limit) {
		out.Flows = append(out.Flows, view.flow(f))
	}
	for _, t := range slices.SortedFunc(maps.Values(totals), func(a, b *total) int {
		return cmp.Or(cmp.Compare(size(b.offered()), size(a.offered())), cmp.Compare(a.direction, b.direction),
			cmp.Compare(a.verdict, b.verdict), cmp.Compare(a.block, b.block))
	}) {
		out.Totals = append(out.Totals, view.total(t.outcome, t.offered(), &t.counts))
	}
	return out
}

func samplingOf(w *capture.Watched) wire.FlowSampling {
	out := wire.FlowSampling{OneOf: 1, Captured: uint64(len(w.Samples)), Lost: w.Lost}
	for i := range w.Samples {
		out.OneOf = max(out.OneOf, w.Samples[i].Weight)
		out.Skipped += uint64(w.Samples[i].Weight - 1)
	}
	return out
}

// group explains each distinct packet once, and returns the flows in the order of their first samples.
func group(samples []capture.Sample, blocks feature.Explainer) (all []*flow) {
	type question struct {
		direction fsm.Direction
		packet    fsm.Packet
	}
	type answer struct {
		outcome
		why      string
		onRemote bool
	}
	answers, byKey := map[question]answer{}, map[key]*flow{}
	for i := range samples {
		s := &samples[i]
		q := question{fsm.In, packetOf(s)}
		if s.Point == capture.Sent {
			q.direction = fsm.Out
		}
		a, known := answers[q]
		if !known {
			e := blocks.Explain(q.direction, q.packet)
			a = answer{outcome: outcome{direction: q.direction, verdict: e.Verdict}, why: e.Why}
			if b := decidingBlock(&e); b != nil {
				a.block, a.onRemote = b.Block, b.Direction != q.direction
			}
			answers[q] = a
		}
		single := flowOf(s, a.outcome)
		f := byKey[single.key]
		if f == nil {
			f = new(single)
			f.why, f.onRemote = a.why, a.onRemote
			byKey[f.key] = f
			all = append(all, f)
		}
		keepIfEqual(&f.local, single.local)
		keepIfEqual(&f.localPort, single.localPort)
		keepIfEqual(&f.remotePort, single.remotePort)
		f.count(s)
	}
	return all
}

func keepIfEqual[T comparable](field *T, other T) {
	if *field != other {
		*field = *new(T)
	}
}

func decidingBlock(e *fsm.Explanation) *fsm.ExplainedBlock {
	if e.Verdict == fsm.VerdictPass || len(e.Holds) == 0 || !e.Holds[0].Treats {
		return nil
	}
	return &e.Holds[0]
}

// packetOf describes a sample for explain. The kernel's rules keep no state, so a reply is whatever looks like one.
func packetOf(s *capture.Sample) fsm.Packet {
	t := &s.Transport
	p := fsm.Packet{Src: s.Source, Dst: s.Destination, Protocol: t.Protocol, SrcPort: t.SourcePort, DstPort: t.DestinationPort}
	switch {
	case t.Missing, t.Protocol == unix.IPPROTO_UDP:
		p.Reply = true
	case t.Protocol == unix.IPPROTO_TCP:
		p.Reply = t.ACK || t.RST
	case t.Protocol == unix.IPPROTO_ICMP, t.Protocol == unix.IPPROTO_ICMPV6:
		p.Reply = enforce.IsICMPReply(t.Protocol, t.ICMPType)
	}
	return p
}

// flowOf returns the flow that has only this sample, without counts.
func flowOf(s *capture.Sample, o outcome) flow {
	t := &s.Transport
	f := flow{key: key{outcome: o, remote: s.Source, protocol: t.Protocol}, local: s.Destination}
	f.remotePort, f.localPort = t.SourcePort, t.DestinationPort
	toService := t.DestinationPort <= t.SourcePort // clients usually have the higher port
	if t.SYN {
		toService = !t.ACK
	}
	serviceIsLocal := toService
	if o.direction == fsm.Out {
		f.remote, f.local, f.remotePort, f.localPort = f.local, f.remote, f.localPort, f.remotePort
		serviceIsLocal = !toService
	}
	if serviceIsLocal {
		f.key.localPort = f.localPort
	} else {
		f.key.remotePort = f.remotePort
	}
	return f
}

// checkAgainstDelivery corrects a verdict that stops packets which have reached the VM. Explain does not know, for example, that a block
// was added during the capture, or that the node itself has sent a reset in the remote address's name.
func (f *flow) checkAgainstDelivery() {
	stops := f.verdict == fsm.VerdictDrop || f.verdict == fsm.VerdictReject || f.verdict == fsm.VerdictRedirect
	switch {
	case !stops || f.delivered.packets == 0:
	case f.delivered.packets >= f.before.packets:
		f.verdict, f.why = fsm.VerdictPass, "the packets reached the VM, despite "+f.why
		f.block, f.onRemote = "", false
	default:
		f.verdict, f.why = fsm.VerdictUnknown, "some packets reached the VM, despite "+f.why
	}
}

// fairShares returns at most limit flows in their order, taking the first ones of each outcome in turn. So a flood does not push the
// visitors that another block drops off the list, nor does a download.
func fairShares(sorted []*flow, limit int) []*flow {
	ranks, seen := make(map[*flow]int, len(sorted)), map[outcome]int{}
	for _, f := range sorted {
		ranks[f] = seen[f.outcome]
		seen[f.outcome]++
	}
	byRank := slices.Clone(sorted)
	slices.SortStableFunc(byRank, func(a, b *flow) int { return cmp.Compare(ranks[a], ranks[b]) })
	chosen := map[*flow]bool{}
	for _, f := range byRank[:min(len(byRank), max(limit, 0))] {
		chosen[f] = true
	}
	return slices.DeleteFunc(sorted, func(f *flow) bool { return !chosen[f] })
}

func protocolName(number uint8) string {
	return cmp.Or(ipproto.Name(number), strconv.Itoa(int(number)))
}
