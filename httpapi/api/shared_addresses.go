package api

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

const maxSharedAddresses = 20

// SharedAddresses returns the addresses that an op newly declares although another customer's VM has them. That is no reason to refuse
// the op, because an address that moves is often declared for its next VM first. owner is the VM's account after the op.
func SharedAddresses(before *fsm.View, op *fsm.DeclareVM, owner string) (shared []wire.SharedAddress) {
	old, known := before.VM(op.ID)
	for _, p := range op.Addresses {
		if known && slices.Contains(old.Declared, p) || before.Private(p) {
			continue
		}
		for other := range before.VMsWithin(p) {
			sameCustomer := other.ID == op.ID || owner != "" && other.Owner == owner
			if sameCustomer || other.State == fsm.VMGone || !slices.ContainsFunc(other.HeldAddresses(), p.Overlaps) {
				continue
			}
			shared = append(shared, wire.SharedAddress{Prefix: PrefixText(p), VM: other.ID, Name: other.Name, Owner: other.Owner})
			if len(shared) == maxSharedAddresses {
				return shared
			}
		}
	}
	return shared
}
