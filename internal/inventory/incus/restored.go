package incus

import (
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/idscope"
)

// fingerprint is made of the time of creation, in nanoseconds. A restore and a rename keep that time, and a copy gets its own.
func (in *instance) fingerprint() string {
	if in.CreatedAt.IsZero() {
		return ""
	}
	return idscope.Fingerprint(in.CreatedAt.UTC().Format(time.RFC3339Nano))
}

// identity is the UUID under which an instance was reported, with its name at that time.
type identity struct{ uuid, name string }

// keepUUIDs gives instances whose UUID has changed their earlier one. A copy inherits its original's snapshots, and restoring one of them
// brings back the original's UUID. The copy would lose its blocks, and share those of the original.
func (k knownVMs) keepUUIDs(all, previous []instance) {
	listed := map[string][]*instance{} // by fingerprint; only an import has that of another instance
	for i := range all {
		if fingerprint := all[i].fingerprint(); fingerprint != "" {
			listed[fingerprint] = append(listed[fingerprint], &all[i])
		}
	}
	earlier := map[string][]identity{}
	for _, in := range previous {
		if in.id != "" && in.uuid() != "" {
			earlier[in.fingerprint()] = append(earlier[in.fingerprint()], identity{in.uuid(), in.Name})
		}
	}
	var unmarked []*fsm.VM
	for vm := range k.all {
		switch {
		case vm.State == fsm.VMGone, vm.Node != k.node && !k.clustered:
		case vm.Fingerprint == "" && vm.Node == k.node:
			unmarked = append(unmarked, vm)
		case listed[vm.Fingerprint] != nil && uuidOf(vm) != "":
			earlier[vm.Fingerprint] = append(earlier[vm.Fingerprint], identity{uuidOf(vm), vm.Name})
		}
	}
	for fingerprint, group := range listed {
		restoreUUIDs(group, earlier[fingerprint])
	}
	restoreUUIDsByName(all, unmarked, earlier)
}

func uuidOf(vm *fsm.VM) string {
	uuid, _, _ := strings.Cut(vm.ID, ".") // see copyID
	return uuidForm.FindString(uuid)
}

// restoreUUIDs hands the earlier UUIDs that no instance with one fingerprint has any more back to these instances. So an import that
// staff give a new UUID keeps it while its original exists.
func restoreUUIDs(group []*instance, earlier []identity) {
	for _, old := range earlier {
		if slices.ContainsFunc(group, func(in *instance) bool { return in.uuid() == old.uuid }) {
			continue
		}
		for _, in := range group {
			unchanged := slices.Contains(earlier, identity{in.uuid(), in.Name})
			newUUID := !slices.ContainsFunc(earlier, func(e identity) bool { return e.uuid == in.uuid() })
			if in.Name == old.name && !unchanged || len(group) == 1 && newUUID {
				in.earlierUUID = old.uuid
				break
			}
		}
	}
}
