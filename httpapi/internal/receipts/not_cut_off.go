package receipts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/vmdevice"
	"github.com/palisade/palisade/internal/util/wan"
)

// Reasons why a node possibly does not enforce what the state says.
const (
	whySilent       = "its agent does not answer"
	whySilentSince  = "its agent does not answer, and whether its kernel has the block is not known"
	whyChanged      = "the VM was changed, and its agent does not answer since"
	whyUnconfirmed  = "its agent has not confirmed it yet"
	whyNoMember     = "that node is no longer a member of the fleet"
	whyUnidentified = "no interface and no address of it is known: declare its addresses, or see why its hypervisor reports none"
)

// withAdvice adds to a reason what to do about a member that does not answer.
func withAdvice(why string, r *Reply) string {
	if r.Stopped() {
		return why + "; start it there: systemctl start palisade"
	}
	return why + "; check that the node runs, and that the network lets its ports cluster.listen and cluster.gossip through"
}

// WhyCode returns the code of one of these reasons, "" for any other, which is a text from a node.
func WhyCode(why string) wire.WhyCode {
	switch reason, _, _ := strings.Cut(why, ";"); reason {
	case whySilent, whySilentSince, whyChanged:
		return wire.WhyAgentSilent
	case whyUnconfirmed:
		return wire.WhyUnconfirmed
	case whyNoMember:
		return wire.WhyNoMember
	case whyUnidentified:
		return wire.WhyUnidentified
	}
	return ""
}

// MaxNotCutOff limits how many VMs are listed for one block.
const MaxNotCutOff = 100

// NotCutOff returns the running VMs that an active block should cut off and does not. Other nodes drop what reaches them, but most packets
// of a VM only pass its own node, so the receipt of that node decides.
func (t *Tracker) NotCutOff(b *fsm.Block, replies []*Reply) (list []wire.NotCutOff) {
	if b.State != fsm.BlockActive {
		return nil
	}
	if b.Target.AllVMs {
		return bypassing(t.opts.Backend.View(), b)
	}
	// The VMs that an address or a list covers take time to find, so they are looked for only if some node has not confirmed the block.
	receiver := b.Target.Receiver()
	byAddress := receiver.VM == "" && receiver.Account == ""
	if byAddress && !slices.ContainsFunc(replies, func(r *Reply) bool { return t.WithoutReceipt(r.Member.ID, b, replies) != "" }) {
		return nil
	}
	v := t.opts.Backend.View()
	_, written := v.Block(b.ID) // false in a dry run, whose block is not in the state
	why := map[string]string{}  // by node; "" if it enforces the block
	vms := v.Targeted(b.Target)
	if b.Target.IsIncoming() {
		vms = v.Receivers(b.Target)
	}
	for vm := range vms {
		if len(list) == MaxNotCutOff {
			return list
		}
		if vm.State != fsm.VMRunning && vm.State != fsm.VMMigrating || b.Excepts(fsm.Target{VM: vm.ID}) {
			continue
		}
		if byAddress && written && !slices.ContainsFunc(v.ApplyingTo(vm), func(held *fsm.Block) bool { return held.ID == b.ID }) {
			continue // the block covers only addresses of the VM that are protected
		}
		reason, known := why[vm.Node]
		if !known {
			reason = t.WithoutReceipt(vm.Node, b, replies)
			why[vm.Node] = reason
		}
		reason = cmp.Or(unseen(vm, b), reason)
		if reason != "" {
			list = append(list, wire.NotCutOff{VM: vm.ID, Name: vm.Name, Node: vm.Node, Why: reason, WhyCode: WhyCode(reason)})
		}
	}
	return list
}

// bypassing returns the running VMs whose devices let traffic past a block on all VMs. Its receipts are only about the NICs.
func bypassing(v *fsm.View, b *fsm.Block) (list []wire.NotCutOff) {
	for vm := range v.VMs("") {
		why := vmdevice.Bypass(vm.Devices, b)
		if why == "" || !runs(vm) || isSpared(v, vm, b) {
			continue
		}
		if list = append(list, wire.NotCutOff{VM: vm.ID, Name: vm.Name, Node: vm.Node, Why: why}); len(list) == MaxNotCutOff {
			break
		}
	}
	return list
}

// isSpared reports whether a block on all VMs leaves a VM out entirely.
func isSpared(v *fsm.View, vm *fsm.VM, b *fsm.Block) bool {
	if b.IsFilter() {
		return v.SparedFrom(b, vm)
	}
	_, protected := v.ProtectedVMs()[vm.ID]
	return protected || slices.ContainsFunc(v.ExemptionsOf(vm), func(e *fsm.Exemption) bool { return e.OpensAllOf(b) })
}

// unseen returns why no node can enforce the block on the VM completely: its packets are not recognized, or do not pass the node's kernel.
// It returns "" if a node can.
func unseen(vm *fsm.VM, b *fsm.Block) string {
	if !vm.Identified() {
		return whyUnidentified
	}
	if why := vmdevice.Bypass(vm.Devices, b); why != "" && !b.Target.AllVMs {
		return why
	}
	if t := b.Target.Receiver(); t.VM == "" && t.Account == "" {
		return "" // the block is on an address, and it is seldom known which interface has that
	}
	for _, n := range vm.NICs {
		if !n.Enforceable() {
			return fmt.Sprintf("its interface %v is on a network (%s) whose packets do not pass the node's kernel", n.MAC, n.Network)
		}
	}
	return ""
}

// neverHad reports whether a dead node was last heard so long before a block began that it can't have received the block. The margin grows
// with the fleet, because gossip probes one node after the other.
func (t *Tracker) neverHad(m *fsm.Member, b *fsm.Block, nodes int) bool {
	const leastMargin, marginPerNode = 10 * time.Second, 1500 * time.Millisecond
	margin := max(leastMargin, time.Duration(nodes)*marginPerNode)
	deadBy := b.Since().Add(-margin)
	return m.LastHeard.Before(deadBy) && t.ProgressOf(m.ID).at.Before(deadBy)
}

// WithoutReceipt returns why a node possibly does not enforce a block, "" if it does. Kernels keep enforcing without an agent, so an
// earlier confirmation still counts. The replies are in the order of the members' ids.
func (t *Tracker) WithoutReceipt(node string, b *fsm.Block, replies []*Reply) string {
	r := ReplyOf(replies, node)
	if r == nil {
		return whyNoMember
	}
	if p, passive := t.opts.Backend.View().Passive(node); passive && b.State == fsm.BlockActive {
		return p.Why()
	}
	if r.Ok {
		if _, ok := Confirms(&r.Report, b); ok {
			return ""
		}
		if open := r.Report.Blocks[b.ID].Open; open != "" {
			return open
		}
		return whyUnconfirmed
	}
	appliedBy := changedAt(b).Add(wan.Timeout(time.Second, r.Member.RoundTrip))
	switch last := t.ProgressOf(node); {
	case !last.at.IsZero() && last.Enforced >= b.Index, b.Target.List == "" && last.blocks >= max(b.Index, 1):
		return ""
	case !r.Live() && r.Member.LastHeard.After(appliedBy): // it was alive for long enough to apply the change
		if b.State == fsm.BlockActive { // but a living node can be behind
			return withAdvice(whySilentSince, r)
		}
		return ""
	case b.State.Over() && !r.Live() && t.neverHad(&r.Member, b, len(replies)):
		return ""
	case last.at.IsZero() && changedAt(b).Before(t.began): // it may have confirmed the change before this agent was restarted
		if r.Live() && (r.unasked || b.State != fsm.BlockActive) {
			return ""
		}
		return withAdvice(whySilentSince, r)
	}
	switch {
	case r.Live() && r.unasked:
		return ""
	case r.Live() && r.Err == nil:
		return whyUnconfirmed
	}
	return withAdvice(whySilent, r)
}

// NotInForce returns why the blocks on a running VM are possibly not in force on its node, "" if that node has confirmed them. It only
// uses what this node knows already, see Refresh.
func (t *Tracker) NotInForce(v *fsm.View, vm *fsm.VM, r *fsm.Restriction, members []*Reply) string {
	if len(r.Effects) == 0 || !runs(vm) && vm.State != fsm.VMLost {
		return ""
	}
	for _, e := range r.Effects {
		if why := cmp.Or(unseen(vm, e.Block), t.WithoutReceipt(vm.Node, e.Block, members)); why != "" {
			return why
		}
	}
	if t.ProgressOf(vm.Node).covers(required{}.add(v, vm, r)) {
		return ""
	}
	return cmp.Or(t.changedAway(vm, members), whyUnconfirmed)
}

// changedAway returns whyChanged if somebody has given the VM another owner or other addresses since its node's agent was last heard: then
// the node possibly does not treat the VM as the state says, even though no block has changed. Otherwise it returns "".
func (t *Tracker) changedAway(vm *fsm.VM, members []*Reply) string {
	m := ReplyOf(members, vm.Node)
	if last := t.ProgressOf(vm.Node); m == nil || m.Live() || last.at.IsZero() || vm.Revision <= last.Enforced {
		return ""
	}
	return withAdvice(whyChanged, m)
}
