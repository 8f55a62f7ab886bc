package incus

import (
	"cmp"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// keepNamedIDs gives each named id of the registry to the instance that fits it best. The registry has no UUID for these VMs, but it
// follows their names and MAC addresses, so either of them may change.
func (k knownVMs) keepNamedIDs(all []instance, holders map[string]*instance) {
	type pair struct {
		in  *instance
		id  string
		fit int
	}
	byName, byMAC := map[string][]*fsm.VM{}, map[fsm.MAC][]*fsm.VM{}
	for _, vm := range k.named {
		byName[vm.Name] = append(byName[vm.Name], vm)
		for _, nic := range vm.NICs {
			byMAC[nic.MAC] = append(byMAC[nic.MAC], vm)
		}
	}
	delete(byMAC, fsm.MAC{})
	var pairs []pair
	taken := map[string]bool{}
	for i := range all {
		in := &all[i]
		taken[in.id] = true
		if vm := cmp.Or(k.byID(in.copyID()), k.byID(in.uuid())); vm != nil && vm.State != fsm.VMGone {
			continue
		}
		var sameMAC []*fsm.VM
		nics, _ := in.nics(nil)
		for _, nic := range nics {
			sameMAC = append(sameMAC, byMAC[nic.MAC]...)
		}
		for _, vm := range slices.Concat(sameMAC, byName[in.Name]) {
			if fit := k.fit(in, holders[vm.ID], vm, slices.Contains(sameMAC, vm)); fit > 0 {
				pairs = append(pairs, pair{in, vm.ID, fit})
			}
		}
	}
	slices.SortStableFunc(pairs, func(a, b pair) int { return b.fit - a.fit })
	for _, p := range pairs {
		if p.in.id == "" && !taken[p.id] {
			p.in.id, taken[p.id] = p.id, true
		}
	}
}

// fit says how well an instance fits a VM with the same name or MAC address; 0 is not at all. holder had the VM's id last, and may be nil.
func (k knownVMs) fit(in, holder *instance, vm *fsm.VM, sameMAC bool) int {
	sameProject := vm.ID == namedID(in.Project, vm.Name) || vm.Owner == in.Project
	// After a rename only the prefix is left, and it is ambiguous: incus-acct-42-web may be of the project acct, or of acct-42.
	samePrefix := strings.HasPrefix(vm.ID, namedID(in.Project, ""))
	switch {
	case vm.State == fsm.VMGone, !sameMAC && holder != nil && holder.uuid() != "" && holder.uuid() != in.uuid():
		return 0
	case holder != nil && holder.copyID() == in.copyID() && holder.Name == in.Name:
		return 6
	case sameProject && sameMAC && vm.Name == in.Name:
		return 5
	case sameProject && sameMAC:
		return 4
	case sameProject && vm.Node == k.node:
		return 3
	case samePrefix && sameMAC:
		return 2
	case sameMAC && vm.Node == k.node: // it has moved to another project
		return 1
	}
	return 0
}

// projectOwner returns the owner of a VM with a named id if that is a project in which the VM is or was, and "" if it was declared.
func projectOwner(vm *fsm.VM, holder *instance) string {
	if vm.ID == namedID(vm.Owner, vm.Name) || holder != nil && (vm.Owner == holder.owner() || vm.Owner == holder.projectOwner) {
		return vm.Owner
	}
	return ""
}

// deletedHolders returns the instances that have left the list while the registry still has their named ids.
func (k knownVMs) deletedHolders(all, previous []instance) []instance {
	listed := holdersByID(all)
	return slices.DeleteFunc(slices.Clone(previous), func(in instance) bool {
		vm := k.byID(in.id)
		return !isNamed(in.id) || listed[in.id] != nil || vm == nil || vm.State == fsm.VMGone
	})
}
