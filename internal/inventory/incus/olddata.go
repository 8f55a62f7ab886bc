package incus

import (
	"slices"

	"github.com/palisade/palisade/fsm"
)

// restoreUUIDsByName covers an agent's restart while the registry has no fingerprints, which are stored since format 9. The name only
// counts for an instance that shares its UUID with another one.
func restoreUUIDsByName(all []instance, registered []*fsm.VM, earlier map[string][]identity) {
	users := map[string]int{}
	for i := range all {
		users[all[i].uuid()]++
	}
	for _, vm := range registered {
		uuid := uuidOf(vm)
		if uuid == "" || users[uuid] > 0 {
			continue
		}
		i := slices.IndexFunc(all, func(in instance) bool {
			sameName := in.Name == vm.Name && (in.owner() == "" || in.owner() == vm.Owner)
			return sameName && !in.remote && users[in.uuid()] > 1 && (in.fingerprint() == "" || earlier[in.fingerprint()] == nil)
		})
		if i >= 0 {
			all[i].earlierUUID = uuid
		}
	}
}
