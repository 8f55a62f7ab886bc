package vmlink

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/feature/apps/internal/vmport"
	"github.com/palisade/palisade/fsm"
)

// The rate limits of a link, per second and direction. The agent of the VM's node handles every packet.
const linkBits, linkPackets = 100_000_000, 20_000

// Policy returns what may pass a link at the time now, and when a planned block changes that; zero for never. The packets of a link
// bypass the kernel's rules, so blocks are enforced here. As in the kernel, a planned block starts without waiting for the leader.
func Policy(v *fsm.View, a *state.App, l state.VMLink, now time.Time) (p vmport.Policy, until time.Time) {
	most := fsm.Rate{Bits: linkBits, Packets: linkPackets}
	p = vmport.Policy{In: most, Out: most}
	vm := state.LinkedVM(v, a, l)
	if vm == nil {
		return p, until
	}
	p.Ports = slices.Clone(l.Ports)
	if v.WatchOnly() {
		return p, until
	}
	for b := range v.ActiveOn(fsm.Target{Account: a.Account}) { // it stops the app even if the VM is protected
		if b.Kind.CutsOff() {
			applyBlock(&p, b)
		}
	}
	for _, e := range v.Restriction(vm).Effects {
		if e.Addresses == nil || slices.ContainsFunc(e.Addresses, func(p netip.Prefix) bool { return p.Contains(l.Address) }) {
			applyBlock(&p, e.Block)
		}
	}
	for _, b := range v.Planned(fsm.Target{VM: vm.ID}, []*fsm.VM{vm}) { // the earliest first
		if b.StartsAt.After(now) {
			return p, b.StartsAt
		}
		if !b.Target.Prefix.IsValid() || b.Target.Prefix.Contains(l.Address) {
			applyBlock(&p, b)
		}
	}
	return p, until
}

// applyBlock applies a block on the VM to the policy of a link.
func applyBlock(p *vmport.Policy, b *fsm.Block) {
	switch {
	case b.Kind.CutsOff(): // TCP needs both directions
		p.Ports = nil
	case b.PublicOnly: // a link is private traffic
	case b.Kind == fsm.Ports && b.Direction != fsm.Out:
		p.Ports = slices.DeleteFunc(p.Ports, func(port uint16) bool {
			return slices.ContainsFunc(b.Ports, func(r fsm.PortRange) bool {
				return r.Protocol == unix.IPPROTO_TCP && (r.Last == 0 || r.First <= port && port <= r.Last)
			})
		})
	case b.Kind == fsm.Limit:
		for spared, r := range map[fsm.Direction]*fsm.Rate{fsm.Out: &p.In, fsm.In: &p.Out} {
			if b.Direction != spared {
				r.Bits, r.Packets = min(r.Bits, cmp.Or(b.Rate.Bits, r.Bits)), min(r.Packets, cmp.Or(b.Rate.Packets, r.Packets))
			}
		}
	}
}
