package fsm

import (
	"net/netip"
	"testing"
)

// TestWhoKeepsAnAddress checks that a stopped VM keeps its addresses, so that blocks still cover them, and that a deleted VM gives them up.
func TestWhoKeepsAnAddress(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	web := ObserveVM{ID: "web", Kind: "kvm", Node: "n1", Epoch: 1, Phase: PhaseRunning,
		NICs: []NIC{{MAC: MAC{2, 1}, Tap: "tap0", Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.7")}}}}
	log.ok(t, web)
	keeps := func() int {
		vm, _ := s.View().VM("web")
		return len(vm.AllAddresses())
	}
	for _, step := range []struct {
		phase Phase
		want  int
	}{{PhaseStopped, 1}, {PhaseRunning, 1}, {PhaseGone, 1}, {PhaseRemoved, 0}} {
		op := web
		if op.Phase = step.phase; step.phase != PhaseRunning {
			op.NICs = nil
		}
		log.ok(t, op)
		if got := keeps(); got != step.want {
			t.Errorf("%s: it has %d addresses, want %d", step.phase, got, step.want)
		}
	}
}
