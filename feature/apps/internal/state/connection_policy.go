package state

import (
	"cmp"
	"slices"
	"syscall"

	"github.com/palisade/palisade/fsm"
)

// ConnectionPolicy is what may pass a link.
type ConnectionPolicy struct {
	Ports   []uint16
	In, Out fsm.Rate // to and from the VM or worker
}

// NewConnectionPolicy returns the policy of a link without blocks.
func NewConnectionPolicy(ports []uint16) ConnectionPolicy {
	limit := fsm.Rate{Bits: 100_000_000, Packets: 20_000} // the agent of a VM's node handles every packet
	return ConnectionPolicy{Ports: slices.Clone(ports), In: limit, Out: limit}
}

// Apply restricts the policy by a block on the link's target.
func (p *ConnectionPolicy) Apply(b *fsm.Block) {
	switch {
	case b.CutsOff(): // TCP needs both directions
		p.Ports = nil
	case b.SparesPrivateTraffic(): // a link is private traffic
	case b.ClosesPorts() && b.ActsOn(fsm.In):
		p.Ports = slices.DeleteFunc(p.Ports, func(port uint16) bool { return b.HasPort(syscall.IPPROTO_TCP, port) })
	case b.LimitsRate():
		for spared, r := range map[fsm.Direction]*fsm.Rate{fsm.Out: &p.In, fsm.In: &p.Out} {
			if b.Direction != spared {
				r.Bits, r.Packets = min(r.Bits, cmp.Or(b.Rate.Bits, r.Bits)), min(r.Packets, cmp.Or(b.Rate.Packets, r.Packets))
			}
		}
	}
}
