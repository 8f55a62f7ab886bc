package sense

import (
	"github.com/palisade/palisade/feature/sense/internal/detect"
)

// leastOfSample is a minimum share of the packets that a gate admits. The gate's drops count as a kind of flood only if at least this
// share is of that kind.
const leastOfSample = 0.25

// gatedSmall returns how much of a small flood a VM's gate has dropped, in the unit of a rule. Without it, gates against an attack on a
// network would end its incident. Unlike an incident of one VM, a small flood has no kind yet, so the packets that the gate admits at its
// rate must show it: the same drops are ten times as many percent of one threshold as of another.
func (s *discarded) gatedSmall(r *detect.Rule, m *detect.Moment, rate uint64) float64 {
	attack := s.gatedAttack(r)
	if r.ID == kindSYNFlood || r.Mbit {
		return attack.in(r)
	}
	in, out := &m.Second.In, &m.Second.Out
	var admitted uint64 // not r.Measure: the few packets that the VM sends by itself would explain the whole sample
	switch r.ID {
	case "reflection":
		admitted = in.Reflected - min(in.Reflected, out.Queries) + in.Strays - min(in.Strays, out.TCPNew)
	case "fragments":
		admitted = in.Fragments
	case "icmp_flood":
		admitted = in.ICMP
	case "udp_flood":
		admitted = in.UDP
	}
	part := min(1, float64(admitted)/float64(max(1, rate)))
	if part < leastOfSample {
		return 0
	}
	return part * attack.minus(s.synFlood).packets
}
