package api

import (
	"cmp"
	"fmt"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// KeptOutBy returns the filters that keep an address or a VM away from some VMs, as far as the caller may read them.
func (q *Question) KeptOutBy() (filters []wire.KeptOut) {
	for _, stop := range q.View.Stopping(q.Target, fsm.RoleSender) {
		b := stop.Block
		if !MayRead(q.Scope, b) || q.ends(b) || len(filters) == maxBlocksNamed {
			continue
		}
		filter := wire.KeptOut{Block: b.ID, Reason: b.Reason, Target: WireTarget(b.Target), What: FilterText(q.View, b)}
		filter.Effect, _ = EffectOf(b)
		if vm, known := q.View.VM(b.Target.ToVM); known {
			filter.VMName = vm.Name
		}
		filters = append(filters, filter)
	}
	return filters
}

// addKeptOut completes the verdict on an address that is not cut off. The filters are not listed in By, because they belong to other
// customers, and whoever frees the address by lifting those blocks would also let in all other senders.
func (q *Question) addKeptOut(r *wire.Restriction) {
	r.KeptOutBy = q.KeptOutBy()
	if len(r.KeptOutBy) == 0 {
		return
	}
	r.Level, r.OnlyProtects = string(fsm.Restricted), false
	for _, filter := range r.KeptOutBy {
		r.What, r.Effects = append(r.What, filter.What), append(r.Effects, filter.Effect)
	}
	switch {
	case r.Verdict == wire.VerdictUncertain, r.Verdict == wire.VerdictNotEnforced:
	case q.View.WatchOnly():
		r.Verdict, r.NotInForce = wire.VerdictNotEnforced, fsm.Passive{}.Why()
	default:
		r.Verdict = wire.VerdictRestricted
	}
}

// FilterText names a filter, its VMs and its effect, as in "filter b7 of VM web: no packets from 203.0.113.7".
func FilterText(v *fsm.View, b *fsm.Block) string {
	receiver := b.Target.Receiver().String()
	if vm, known := v.VM(b.Target.ToVM); known {
		receiver = "VM " + cmp.Or(vm.Name, vm.ID)
	}
	_, what := EffectOf(b)
	return fmt.Sprintf("filter %s of %s: %s", b.ID, receiver, what)
}
