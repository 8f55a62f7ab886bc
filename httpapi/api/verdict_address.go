package api

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/receipts"
	"github.com/palisade/palisade/httpapi/wire"
)

// AddDoubtOfAddress makes the verdict on an address without a VM uncertain if a node that is down may lack a change of its blocks. Such an
// address reaches the VMs of every node. While a node is down, this reads all blocks, which is too slow for lists and bulk requests.
func (s *Shared) AddDoubtOfAddress(q *Question, out *wire.Restriction) {
	if !q.Target.Prefix.IsValid() || out.Verdict == wire.VerdictNotEnforced {
		return
	}
	if _, vms, _ := q.View.RestrictionOf(q.Target, nil); len(vms) > 0 { // their own nodes decide
		return
	}
	for _, m := range q.Members {
		if m.Live() {
			continue
		}
		for b := range q.View.Blocks("") {
			if !receipts.Begun(b) || !q.View.NamesAddress(b, q.Target.Prefix) || !stopsNamedOn(q.View, b, m.Member.ID) {
				continue
			}
			applies := b.State == fsm.BlockActive && !b.Excepts(q.Target)
			why := s.Tracker.WithoutReceipt(m.Member.ID, b, q.Members)
			if why == "" || !applies && out.Level == string(fsm.CutOff) {
				continue
			}
			if applies {
				out.NotInForce = why
			} else {
				out.NotLifted = why
			}
			out.Verdict, out.Node, out.WhyCode = wire.VerdictUncertain, m.Member.ID, receipts.WhyCode(why)
			return
		}
	}
}

// stopsNamedOn reports whether a node drops packets of the addresses that a block names. A filter does so only on the nodes of its VMs.
func stopsNamedOn(v *fsm.View, b *fsm.Block, node string) bool {
	if !b.IsFilter() {
		return true
	}
	here := slices.ContainsFunc(slices.Collect(v.Receivers(b.Target)), func(vm *fsm.VM) bool { return vm.Node == node })
	return b.KeepsOutSenders() && (here || b.Target.AllVMs)
}
