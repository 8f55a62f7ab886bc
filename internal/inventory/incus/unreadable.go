package incus

import (
	"fmt"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// replaceUnreadable gives the instances that the daemon can't read their last known state, so that they stay blocked. It leaves out those
// that were never known.
func (k knownVMs) replaceUnreadable(all, previous []instance) (usable []instance, odd []string) {
	for _, in := range all {
		if in.Status != statusError || len(in.Config) > 0 {
			usable = append(usable, in)
			continue
		}
		if !in.remote {
			odd = append(odd, fmt.Sprintf("the daemon can't read the instance %q of the project %q", in.Name, in.Project))
		}
		same := func(p instance) bool { return p.Name == in.Name && p.Project == in.Project && p.remote == in.remote }
		if i := slices.IndexFunc(previous, same); i >= 0 {
			usable = append(usable, previous[i])
		} else if vm := k.byName(&in, all); vm != nil {
			uuid, _, _ := strings.Cut(vm.ID, ".")
			in.id, in.registered, in.Config, in.Status = vm.ID, vm, map[string]string{uuidKey: uuid}, "Running"
			if vm.State == fsm.VMStopped {
				in.Status = statusStopped
			}
			usable = append(usable, in)
		}
	}
	return usable, odd
}

// byName returns this node's VM with the name of an instance, unless it may be that of a namesake in another project.
func (k knownVMs) byName(in *instance, all []instance) *fsm.VM {
	if in.remote {
		return nil
	}
	for vm := range k.all {
		if vm.Node != k.node || vm.Name != in.Name || vm.State == fsm.VMGone {
			continue
		}
		namesake := func(other instance) bool { return other.Name == in.Name && other.Project == vm.Owner }
		if vm.Owner == in.owner() || vm.ID == namedID(in.Project, in.Name) || in.owner() == "" && !slices.ContainsFunc(all, namesake) {
			return vm
		}
	}
	return nil
}
