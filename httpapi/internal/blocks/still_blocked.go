package blocks

import (
	"context"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/receipts"
	"github.com/palisade/palisade/httpapi/wire"
)

// stillBlocked returns the running VMs that a block was on and that are still cut off: by other blocks, or by the VM's own node,
// which may not know yet that the block is over. It is the reverse of NotCutOff. lifting has blocks that the state still has as active
// although they are about to be lifted. replies may be nil if no member was asked.
func (s *Resource) stillBlocked(ctx context.Context, b *fsm.Block, lifting []*fsm.Block,
	replies []*receipts.Reply) []wire.StillBlocked {
	if !b.State.Over() && !b.Paused() {
		return nil
	}
	if replies == nil {
		replies = s.Tracker.Unasked()
	}
	q := &api.Question{View: s.Opts.Backend.View(), Target: b.Target, Scope: api.CallerOf(ctx).Scope, Members: replies, Lifted: lifting}
	return s.cutOffAfter(q, b)
}

// cutOffAfter returns the running VMs of a target that are cut off without q.Lifted, or whose nodes lack the last change of b, if not nil.
func (s *Resource) cutOffAfter(q *api.Question, b *fsm.Block) (list []wire.StillBlocked) {
	why := map[string]string{} // by node; "" for one that has confirmed that the block is over
	for vm := range q.View.Targeted(q.Target) {
		if len(list) == receipts.MaxNotCutOff {
			return list
		}
		if vm.State != fsm.VMRunning && vm.State != fsm.VMMigrating {
			continue
		}
		still := wire.StillBlocked{VM: vm.ID, Name: vm.Name, Node: vm.Node}
		for _, e := range cuttingOff(q.View.RestrictionAfter(vm, q.Lifted)) {
			if api.MayRead(q.Scope, e.Block) {
				still.By = append(still.By, api.BlockedBy(e.Block))
			} else {
				still.OtherReasons = true
			}
		}
		if b != nil && receipts.Begun(b) { // else no kernel has had it
			reason, known := why[vm.Node]
			if !known {
				reason = s.Tracker.WithoutReceipt(vm.Node, b, q.Members)
				why[vm.Node] = reason
			}
			still.Why, still.WhyCode = reason, receipts.WhyCode(reason)
		}
		if still.Why != "" || still.OtherReasons || len(still.By) > 0 {
			list = append(list, still)
		}
	}
	return list
}

// cuttingOff returns the effects on a VM that is cut off, and none if some of its packets pass.
func cuttingOff(r fsm.Restriction) []fsm.Effect {
	if r.Level != fsm.CutOff {
		return nil
	}
	return r.Effects
}

// mayStillEnforce reports whether the node of a VM may still enforce a block that is over.
func mayStillEnforce(list []wire.StillBlocked) bool {
	return slices.ContainsFunc(list, func(vm wire.StillBlocked) bool { return vm.Why != "" })
}

// leftBy returns the restriction that remains on the target of a block that is over, nil for other blocks. still is the result of
// stillBlocked.
func (s *Resource) leftBy(ctx context.Context, b *fsm.Block, lifted []*fsm.Block, still []wire.StillBlocked) *wire.Restriction {
	if !b.State.Over() && !b.Paused() {
		return nil
	}
	return s.restrictionAfter(&api.Question{View: s.Opts.Backend.View(), Target: b.Target, Scope: api.CallerOf(ctx).Scope,
		Members: s.Tracker.Unasked(), Lifted: lifted}, still)
}

// restrictionAfter answers a question, with the doubts in the result of cutOffAfter.
func (s *Resource) restrictionAfter(q *api.Question, still []wire.StillBlocked) *wire.Restriction {
	r := s.RestrictionOf(q)
	if i := slices.IndexFunc(still, func(vm wire.StillBlocked) bool { return vm.Why != "" }); r != nil && i >= 0 {
		r.Verdict, r.Node, r.NotLifted, r.WhyCode = wire.VerdictUncertain, still[i].Node, still[i].Why, still[i].WhyCode
	}
	return r
}
