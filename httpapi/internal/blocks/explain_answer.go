package blocks

import (
	"cmp"
	"context"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// A hop is one place on a packet's path. It has several nodes if VMs on all of them have the address, so that only one of them is passed.
type hop []string

// pathOf returns the places that a packet passes, from its source to its destination. It is empty if no running VM and no node has one of
// the packet's addresses.
func (s *Resource) pathOf(v *fsm.View, ends []packetEnd) (path []hop) {
	relays := s.Opts.NeededBy(v)
	for _, end := range ends {
		var owners hop
		vms := end.runningVMs(v)
		for _, vm := range vms {
			owners = append(owners, vm.Node)
		}
		for n := range v.Nodes() {
			if len(vms) == 0 && slices.Contains(n.Addresses, end.addr) {
				owners = append(owners, n.ID)
			}
		}
		if len(owners) == 0 {
			continue
		}
		slices.Sort(owners)
		path = append(path, slices.Compact(owners))
		for node, moved := range relays {
			if len(vms) == 1 && slices.Contains(moved, vms[0].ID) {
				path = append(path, hop{node})
			}
		}
	}
	return path
}

// answerOfPath returns the answer for a whole path: the strictest of its hops. Without a path, the packet may pass any node, so
// all that have answered must agree.
func answerOfPath(path []hop, answers []wire.NodeExplanation, silent []wire.SilentNode) wire.NodeExplanation {
	if len(path) == 0 {
		return commonAnswer(answers)
	}
	answerOf := byNode(answers)
	explain := func(node string) wire.NodeExplanation {
		answer := answerOf(node)
		if slices.ContainsFunc(silent, func(n wire.SilentNode) bool { return n.Node == node }) {
			answer.Why = "the packets pass " + node + ", which gave no answer"
		}
		return answer
	}
	hops := api.Each(path, func(h hop) wire.NodeExplanation { return commonAnswer(api.Each(h, explain)) })
	return slices.MaxFunc(hops, func(a, b wire.NodeExplanation) int { return severity(a) - severity(b) })
}

// commonAnswer returns the answer of nodes of which a packet passes only one. It is unknown if their verdicts differ.
func commonAnswer(answers []wire.NodeExplanation) wire.NodeExplanation {
	unknown := wire.NodeExplanation{Verdict: string(fsm.VerdictUnknown), Why: "no node has answered"}
	if len(answers) == 0 {
		return unknown
	}
	for _, other := range answers {
		if other.Verdict != answers[0].Verdict {
			unknown.Why = "the addresses don't show which node the packets pass, and the nodes' verdicts differ"
			return unknown
		}
	}
	return answers[0]
}

// A connectionTest has what the verdict on a connection depends on, besides the nodes' verdicts.
type connectionTest struct {
	request fsm.Packet
	ends    []packetEnd // its source and its destination
	path    []hop
	silent  []wire.SilentNode

	requestOn, replyOn func(node string) wire.NodeExplanation
}

// setVerdict sets the one verdict on a connection.
func (s *Resource) setVerdict(ctx context.Context, v *fsm.View, c *wire.ExplainedConnection, q *connectionTest) {
	decided := answerOfPath(q.path, c.Nodes, q.silent)
	for _, end := range q.ends {
		if end.isMistaken(v) {
			decided.Verdict = string(fsm.VerdictUnknown)
			decided.Why = "VM " + cmp.Or(end.named.Name, end.named.ID) + " is not running, and another VM has " + end.addr.String()
		}
	}
	onAll := closedForAllVMs(v, q.request)
	if onAll != nil && getsThrough(decided) {
		decided.Verdict = string(fsm.VerdictUnknown)
		decided.Why = "block " + onAll.ID + " on all VMs drops such packets; name the VM at the other end, since it may be exempt"
	}
	c.Verdict, c.Why = decided.Verdict, decided.Why
	for _, node := range slices.Concat(q.path...) {
		if !slices.Contains(c.Path, node) {
			c.Path = append(c.Path, node)
		}
	}
	if severity(decided) == severityStopped {
		return
	}
	nodes := deciders(c.Path, decided)
	filters := slices.DeleteFunc(filtersOfOpenEnd(v, q.request), func(b *fsm.Block) bool { return b == onAll })
	c.Except = describeFilters(v, filters)
	nameOpenFilters(v, c.Nodes, filters)
	c.DependsOnSender = describeFilters(v, filtersOfOpenSender(v, q, nodes))
	if len(c.DependsOnSender) > 0 && getsThrough(decided) {
		c.Verdict, c.Why = string(fsm.VerdictUnknown), "it depends on the sender; where no filter applies, "+decided.Why
	}
	if q.request.DstPort == 0 && (getsThrough(decided) || len(c.DependsOnSender) > 0) {
		var complete bool
		if c.ClosedPorts, complete = s.closedPorts(ctx, v, q, nodes); !complete {
			c.Verdict, c.Why = string(fsm.VerdictUnknown), "blocks close ports, and not all of them could be tested; give a port"
		}
	}
}

// deciders returns the nodes whose blocks make up an answer. Without a path all nodes agree, so one stands for them.
func deciders(path []string, decided wire.NodeExplanation) []string {
	if len(path) == 0 {
		return []string{decided.Node}
	}
	return path
}

// getsThrough reports whether a connection works, if perhaps slowly.
func getsThrough(n wire.NodeExplanation) bool {
	return fsm.Verdict(n.Verdict) == fsm.VerdictPass || fsm.Verdict(n.Verdict) == fsm.VerdictLimit
}
