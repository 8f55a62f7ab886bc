package allvms

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/internal/objects/shared"
	"github.com/palisade/palisade/internal/restrict"
)

// terms are those of a block on all VMs. It limits a rate if it has no ports.
type terms struct {
	Direction fsm.Direction   `json:"direction"`
	Ports     []fsm.PortRange `json:"ports,omitempty"`
	Rate      fsm.Rate        `json:"rate,omitzero"`
	Remotes   []netip.Prefix  `json:"remotes,omitempty"` // networks that all VMs may reach

	PublicOnly bool          `json:"public_only,omitempty"`
	Networks   []fsm.Network `json:"networks,omitempty"` // with PublicOnly: they define what is public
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
	type holder struct{ block, vm, account string }
	exceptions := map[holder][]fsm.Exception{}
	for _, e := range shared.Exceptions.All(s.View) {
		of := holder{e.Block, e.VM, e.Account}
		exceptions[of] = append(exceptions[of], e)
	}
	for _, b := range blocks {
		_, what := httpapi.EffectOf(b)
		m := restrict.OfBlock(b, "", what, terms{Direction: b.Direction, Ports: b.Ports, Rate: b.Rate})
		if b.PublicOnly {
			m.Terms.PublicOnly, m.Terms.Networks = true, s.View.Networks()
		}
		for _, e := range exceptions[holder{block: b.ID}] {
			if p := e.RemotePrefix(); p.IsValid() {
				m.Terms.Remotes = append(m.Terms.Remotes, p)
			}
		}
		for _, vm := range s.VMs {
			_, protected := s.View.GuardedVMs()[vm.ID]
			own := slices.Concat(exceptions[holder{block: b.ID, vm: vm.ID}], exceptions[holder{block: b.ID, account: vm.Owner}])
			if protected || slices.ContainsFunc(own, func(e fsm.Exception) bool { return e.Covers(vm) }) {
				m.Exempt = append(m.Exempt, vm.ID)
			}
		}
		measures = append(measures, m)
	}
	return measures
}
