package retention

import (
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestAProjectDoesNotKeepAContainer(t *testing.T) {
	policy := New(fsm.NewStore().View())
	for kind, want := range map[string]bool{"lxc": false, "kvm": true} {
		vm := fsm.VM{ID: "9c3353bb-874c-471e-a72c-25e9be7a7813", Kind: kind, Owner: "acct-42", State: fsm.VMGone}
		if got := policy.Keeps(&vm); got != want {
			t.Errorf("%s: kept is %t", kind, got)
		}
	}
}
