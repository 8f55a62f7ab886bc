package retention

import (
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestAProjectIsNotASettingOfAContainer(t *testing.T) {
	policy := New(fsm.NewStore().View())
	for kind, want := range map[string]bool{"lxc": false, "kvm": true} {
		vm := fsm.VM{ID: "9c3353bb-874c-471e-a72c-25e9be7a7813", Kind: kind, Owner: "acct-42", State: fsm.VMGone}
		if got := policy.HasSettings(&vm); got != want {
			t.Errorf("%s: HasSettings is %t", kind, got)
		}
	}
}

func TestEverySettingCounts(t *testing.T) {
	vm := fsm.VM{ID: "9c3353bb-874c-471e-a72c-25e9be7a7813", State: fsm.VMGone}
	for op, want := range map[fsm.PutObject]bool{
		shared.Quotas.Put("vm:"+vm.ID, shared.Quota{}, nil):             true,
		shared.ThresholdSets.Put("vm:"+vm.ID, shared.Thresholds{}, nil): true,
		shared.Exceptions.Put("b1-x", fsm.Exception{VM: vm.ID}, nil):    true,
		shared.Policies.Put("own", shared.Policy{VM: vm.ID}, nil):       true,
		shared.Policies.Put("other", shared.Policy{VM: "other"}, nil):   false,
		shared.Responses.Put("i1", shared.Response{VM: vm.ID}, nil):     false,
	} {
		view := fsm.NewStore().View().After(fsm.Command{Actor: "test", Time: time.Unix(1, 0), Op: op, Format: fsm.Format})
		if got := New(view).HasSettings(&vm); got != want {
			t.Errorf("%s %s: HasSettings is %t", op.Kind, op.ID, got)
		}
	}
}

func TestAFilterIsASetting(t *testing.T) {
	s := fsmtest.New(t)
	vm := s.Apply(fsm.DeclareVM{ID: "web"}).VM
	visitor := &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix("203.0.113.7/32")}}
	s.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: vm.ID}, Terms: fsm.Terms{From: visitor}})
	if !New(s.View()).HasSettings(vm) {
		t.Error("the VM has no settings")
	}
}
