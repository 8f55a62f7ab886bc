package platforms

import (
	"fmt"
	"testing"
)

// NextCustomer returns the operation that follows the deletion of the blocked target. arrive starts another customer's VM with the target's
// addresses and beacon, and with its id and tap if the platform reuses these. It makes Platform.Target describe that VM, and returns the
// owner that the platform reports, or "" if the platform has no owners.
//
// Nobody lifts the old block. The new VM must be online, and a block of its own must work.
func NextCustomer(arrive func(*testing.T) (owner string)) Operation {
	return Operation{Name: "deleted, then the next customer arrives", arrive: arrive}
}

// checkNextCustomer leaves the new target blocked.
func (s *suite) checkNextCustomer(t *testing.T, owner string) {
	t.Helper()
	s.awaitVerdict(t, s.Target, "online", "")
	s.awaitTraffic(t, Target)
	eventually(t, "the new VM has its own owner, and nothing of the old VM", func() error {
		vm, err := s.API.VM(t.Context(), s.Target.ID)
		if err == nil && (vm.Owner != owner || len(vm.Blocks) > 0 || len(vm.Declared) > 0) {
			err = fmt.Errorf("it is %+v", vm)
		}
		return err
	})
	s.block(t)
}
