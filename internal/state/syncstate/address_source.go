package syncstate

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
)

// DependsOnBilling reports whether only a billing system may tell that a VM's address has gone to another VM. That is so if billing has
// reported the address, or if it is declared in a fleet whose billing reports addresses.
func DependsOnBilling(view *fsm.View, vm *fsm.VM, p netip.Prefix) bool {
	if hasFromPlatform(vm, p) {
		return false
	}
	for range WithAddresses(view) {
		return true
	}
	return !slices.ContainsFunc(vm.DeclaredInUse(), p.Overlaps)
}
