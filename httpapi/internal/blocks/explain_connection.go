package blocks

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
)

// ephemeralPort stands for a client's unknown source port. It is in the ranges of both Linux and Windows.
const ephemeralPort = 50_000

// replyTo returns the packet that answers a request.
func replyTo(p fsm.Packet) fsm.Packet {
	reply := fsm.Packet{Src: p.Dst, Dst: p.Src, Protocol: p.Protocol, SrcPort: p.DstPort, DstPort: p.SrcPort, Reply: true}
	if p.DstPort != 0 && p.SrcPort == 0 {
		reply.DstPort = ephemeralPort
	}
	return reply
}

// explainPacket explains a packet, the connection that it opens, and the same connection opened from the other end. Blocks are stateless,
// so one that drops only the replies breaks a connection, too.
func (s *Resource) explainPacket(ctx context.Context, v *fsm.View, p fsm.Packet, src, dst packetEnd, node string) wire.Explanation {
	opposite := p
	opposite.Src, opposite.Dst = p.Dst, p.Src
	answers := map[fsm.Packet]*wire.Explanation{}
	var asking sync.WaitGroup
	for _, packet := range []fsm.Packet{p, replyTo(p), opposite, replyTo(opposite)} {
		if answers[packet] == nil {
			answer := &wire.Explanation{}
			answers[packet] = answer
			asking.Go(func() { *answer = s.askNodes(ctx, v, packet, node) })
		}
	}
	asking.Wait()
	out := *answers[p]
	for i, request := range []fsm.Packet{p, opposite} {
		q := connectionTest{request: request, ends: [][]packetEnd{{src, dst}, {dst, src}}[i], path: []hop{{node}}, silent: out.Silent}
		c := wire.ExplainedConnection{Src: addressText(request.Src), Dst: addressText(request.Dst), Nodes: []wire.NodeExplanation{}}
		q.requestOn, q.replyOn = byNode(answers[request].Nodes), byNode(answers[replyTo(request)].Nodes)
		for _, n := range out.Nodes {
			c.Nodes = append(c.Nodes, withReplies(q.requestOn(n.Node), q.replyOn(n.Node)))
		}
		if node == "" {
			q.path = s.pathOf(v, q.ends)
		}
		s.setVerdict(ctx, v, &c, &q)
		out.Connections = append(out.Connections, c)
	}
	var filters []*fsm.Block
	if p.Src.IsValid() { // otherwise these filters meet only the replies
		filters = filtersOfOpenEnd(v, p)
	}
	nameOpenFilters(v, out.Nodes, filters)
	return out
}

// askNodes asks all nodes, or only the named one, what they do with a packet.
func (s *Resource) askNodes(ctx context.Context, v *fsm.View, p fsm.Packet, node string) (out wire.Explanation) {
	for _, r := range s.Tracker.Ask(ctx, fsm.AskExplain.Ask(p), node) {
		switch {
		case r.Ok && fsm.AskExplain.Answer(&r.Report) != nil:
			out.Nodes = append(out.Nodes, wireNodeExplanation(v, &r.Report, p, r.Member.ID))
		case r.Ok:
			out.Silent = append(out.Silent, wire.SilentNode{Node: r.Member.ID, Why: "it is of a version that can't explain"})
		default:
			out.Silent = append(out.Silent, wire.SilentNode{Node: r.Member.ID, Why: "it " + fanout.NoAnswer(r.Err)})
		}
	}
	return out
}

// byNode returns a function that looks up the answer of a node. A missing answer has the verdict unknown.
func byNode(answers []wire.NodeExplanation) func(node string) wire.NodeExplanation {
	index := make(map[string]int, len(answers))
	for i, n := range answers {
		index[n.Node] = i
	}
	return func(node string) wire.NodeExplanation {
		if i, ok := index[node]; ok {
			return answers[i]
		}
		return wire.NodeExplanation{Node: node, Verdict: string(fsm.VerdictUnknown), Why: "no answer", Holds: []wire.ExplainedHold{}}
	}
}

// withReplies combines what one node does with the requests and the replies of a connection.
func withReplies(request, reply wire.NodeExplanation) wire.NodeExplanation {
	if severity(reply) <= severity(request) || onlyGated(reply) {
		return request
	}
	out := reply
	out.Why = "because of the replies: " + reply.Why
	out.Holds, out.Guards = slices.Clone(reply.Holds), slices.Concat(request.Guards, reply.Guards)
	slices.Sort(out.Guards)
	out.Guards = slices.Compact(out.Guards)
	for _, h := range request.Holds {
		h.Decides = false
		out.Holds = append(out.Holds, h)
	}
	return out
}

// severity orders verdicts. Those that stop a packet are equal, because a request that never arrives gets no reply.
func severity(n wire.NodeExplanation) int {
	switch fsm.Verdict(n.Verdict) {
	case fsm.VerdictPass:
		return 0
	case fsm.VerdictLimit:
		return 1
	case fsm.VerdictUnknown:
		return 2
	default:
		return severityStopped
	}
}

const severityStopped = 3

// onlyGated reports whether nothing but gates limit a packet. A gate is the one stateful kind of block: it lets replies pass.
func onlyGated(n wire.NodeExplanation) bool {
	return fsm.Verdict(n.Verdict) == fsm.VerdictLimit &&
		!slices.ContainsFunc(n.Holds, func(h wire.ExplainedHold) bool { return h.Treats && h.Kind != string(fsm.Gate) })
}

func addressText(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}
