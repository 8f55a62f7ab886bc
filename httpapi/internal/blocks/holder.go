package blocks

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// wantsDefaultHolder reports whether a request leaves it to the API whether its block ends when the address changes hands.
func wantsDefaultHolder(r *wire.BlockRequest) bool {
	return r.Target.Prefix != "" && !r.WhileHeld && !r.KeepOnAddress && r.Reason != fsm.ReasonLegal
}

// withDefaultHolder binds a block to the customer who has its address. first is the result of an earlier attempt with the same
// idempotency key, or zero: a retry must propose the same op, even if the address has changed hands since.
func withDefaultHolder(v *fsm.View, op fsm.AddBlock, first fsm.Result) fsm.AddBlock {
	if first.Block != nil {
		op.Holder, op.EndsOnResale = first.Block.Holder, first.Block.EndsOnResale
	} else {
		op.Holder, op.EndsOnResale = defaultHolder(v, op.Target.Prefix)
	}
	return op
}

// defaultHolder returns the customer for whom a block on a prefix is meant, or else whether it gets fsm.Block.EndsOnResale. A block with
// neither is meant for the addresses themselves.
func defaultHolder(v *fsm.View, p netip.Prefix) (holder *fsm.Holder, endsOnResale bool) {
	for vm := range v.VMsWithin(p) {
		if !isAddressOf(vm, p) {
			continue
		}
		impact, _ := v.Impact(fsm.Target{Prefix: p}) // it refuses only unknown VMs
		// Billing's word alone can't end a block, so its report of the next holder would be refused. Without a holder the report counts.
		if impact.Holder == nil || !syncstate.DependsOnBilling(v, vm, p) {
			return impact.Holder, false
		}
		endsOnResale = v.Writes() >= fsm.FormatEndsOnResale
	}
	return nil, endsOnResale
}

// isAddressOf reports whether a prefix is no more than what a VM was given. A block on a wider network is meant for all VMs in it, even
// if it has only one now.
func isAddressOf(vm *fsm.VM, p netip.Prefix) bool {
	const subnetBits = 64 // a guest picks its IPv6 addresses in such a subnet
	return slices.ContainsFunc(vm.HeldAddresses(), func(held netip.Prefix) bool {
		return held.Overlaps(p) && min(held.Bits(), subnetBits) <= p.Bits()
	})
}

// firstResult returns the stored result for an idempotency key, zero if there is none. part is as in api.PresentKey.
func firstResult(v *fsm.View, actor, key, part string) fsm.Result {
	if key == "" {
		return fsm.Result{}
	}
	first, _ := v.Remembered(actor, api.PresentKey(v, v.Time(), actor, key, part)+part)
	return first
}
