package allvms

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/internal/restrict"
)

// terms are those of a block on all VMs. It limits a rate if it has no ports.
type terms struct {
	Direction fsm.Direction   `json:"direction"`
	Ports     []fsm.PortRange `json:"ports,omitempty"`
	Rate      fsm.Rate        `json:"rate,omitzero"`
	Remotes   []netip.Prefix  `json:"remotes,omitempty"` // networks that all VMs may reach
}

type (
	measure = restrict.Measure[terms]
	plan    = restrict.Plan[terms]
)

func newRestriction() *restrict.Restriction[terms] {
	return restrict.New(restrict.Definition[terms]{
		Names:  restrict.Names{Table: "allvms", Label: "allvms", Title: "blocks on all VMs"},
		Decide: decide, Render: render,
		Enforces: func(b *fsm.Block) bool { return b.Target.AllVMs },
		Reads:    func(_ *restrict.State, o *fsm.Object) bool { return o.Kind == fsm.ObjectException },
	})
}

// decide returns a measure for each block on all VMs, with its exceptions on this node.
func decide(s *restrict.State) (measures []measure) {
	blocks := s.InForce(fsm.Target{AllVMs: true})
	if len(blocks) == 0 {
		return nil
	}
	exceptions := map[string][]fsm.Exception{} // by block
	for _, e := range s.View.Exceptions() {
		exceptions[e.Block] = append(exceptions[e.Block], e)
	}
	for _, b := range blocks {
		_, what := httpapi.EffectOf(b)
		m := measure{Block: b.ID, What: what, Terms: terms{Direction: b.Direction, Ports: b.Ports, Rate: b.Rate}}
		for _, e := range exceptions[b.ID] {
			if p := e.RemotePrefix(); p.IsValid() {
				m.Terms.Remotes = append(m.Terms.Remotes, p)
			}
		}
		for _, vm := range s.VMs {
			_, protected := s.View.GuardedVMs()[vm.ID]
			if protected || slices.ContainsFunc(exceptions[b.ID], func(e fsm.Exception) bool { return e.Covers(vm) }) {
				m.Exempt = append(m.Exempt, vm.ID)
			}
		}
		measures = append(measures, m)
	}
	return measures
}
