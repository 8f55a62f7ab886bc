package connection

import (
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

// Policy returns what may pass a link at the time now, and when a planned block changes that; zero for never. The packets of a link
// bypass the kernel's rules, so blocks are enforced here. As in the kernel, a planned block starts without waiting for the leader.
func Policy(v *fsm.View, a *state.App, l state.Connection, now time.Time) (p state.ConnectionPolicy, until time.Time) {
	vm := state.LinkedVM(v, a, l)
	if vm == nil {
		return state.NewConnectionPolicy(nil), until
	}
	p = state.NewConnectionPolicy(l.Ports)
	if v.WatchOnly() {
		return p, until
	}
	for b := range v.ActiveOn(fsm.Target{Account: a.Account}) { // it stops the app even if the VM is protected
		if b.CutsOff() {
			p.Apply(b)
		}
	}
	for _, e := range v.Restriction(vm).Effects {
		if e.Addresses == nil || slices.ContainsFunc(e.Addresses, func(p netip.Prefix) bool { return p.Contains(l.Address) }) {
			p.Apply(e.Block)
		}
	}
	for _, b := range v.Planned(fsm.Target{VM: vm.ID}, []*fsm.VM{vm}) { // the earliest first
		if b.StartsAt.After(now) {
			return p, b.StartsAt
		}
		if !b.Target.Prefix.IsValid() || b.Target.Prefix.Contains(l.Address) {
			p.Apply(b)
		}
	}
	return p, until
}
