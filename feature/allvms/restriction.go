package allvms

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// terms are those of a block on all VMs. It limits a rate if it has no ports.
type terms struct {
	Direction fsm.Direction   `json:"direction"`
	Ports     []fsm.PortRange `json:"ports,omitempty"`
	Rate      fsm.Rate        `json:"rate,omitzero"`
	Remotes   []netip.Prefix  `json:"remotes,omitempty"` // networks that all VMs may reach
	Openings  []opening       `json:"openings,omitempty"`

	PublicOnly bool          `json:"public_only,omitempty"`
	Networks   []fsm.Network `json:"networks,omitempty"` // with PublicOnly: they define what is public
}

// opening has the VMs and remote networks that are exempt from only some of a block's ports, or from one of its directions.
type opening struct {
	Direction fsm.Direction   `json:"direction"`
	Ports     []fsm.PortRange `json:"ports,omitempty"`
	VMs       []string        `json:"vms,omitempty"`
	Remotes   []netip.Prefix  `json:"remotes,omitempty"`
}

type (
	measure = restrict.Measure[terms]
	plan    = restrict.Plan[terms]
)

func newRestriction() *restrict.Enforcer[terms] {
	return restrict.New(restrict.Definition[terms]{
		Names:  restrict.Names{Table: "allvms", Label: "allvms", Title: "blocks on all VMs"},
		Decide: decide, Render: render, NamedIn: (*terms).openedFor,
		Enforces: func(b *fsm.Block) bool { return b.Enforcer() == fsm.EnforcerAllVMs },
		Reads:    func(_ *restrict.State, o *fsm.Object) bool { return o.Kind == fsm.ObjectException },
	})
}

// decide returns a measure for each block on all VMs, with its exemptions on this node.
func decide(s *restrict.State) (measures []measure) {
	for _, b := range slices.DeleteFunc(s.InForce(fsm.Target{AllVMs: true}), (*fsm.Block).IsFilter) {
		_, what := api.EffectOf(b)
		m := restrict.OfBlock(b, "", what, terms{Direction: b.Direction, Ports: b.Ports, Rate: b.Rate})
		if b.PublicOnly {
			m.Terms.PublicOnly, m.Terms.Networks = true, s.View.Networks()
		}
		for e := range s.View.AddressExemptions() {
			if e.OpensAllOf(b) {
				m.Terms.Remotes = append(m.Terms.Remotes, e.Subject.Prefix)
			} else if e.AppliesTo(b) {
				open := m.Terms.opening(&e.From)
				open.Remotes = append(open.Remotes, e.Subject.Prefix)
			}
		}
		for _, vm := range s.VMs {
			exempt(s.View, &m, b, vm)
		}
		measures = append(measures, m)
	}
	return measures
}

// exempt leaves a VM out of a block's measure, as far as its exemptions go.
func exempt(view *fsm.View, m *measure, b *fsm.Block, vm *fsm.VM) {
	own := view.ExemptionsOf(vm)
	_, protected := view.ProtectedVMs()[vm.ID]
	if protected || slices.ContainsFunc(own, func(e *fsm.Exemption) bool { return e.OpensAllOf(b) }) {
		m.Exempt = append(m.Exempt, vm.ID)
		return
	}
	for _, e := range own {
		if e.AppliesTo(b) {
			open := m.Terms.opening(&e.From)
			open.VMs = slices.Compact(append(open.VMs, vm.ID))
		}
	}
}

// openedFor returns the VMs with partial exemptions.
func (t *terms) openedFor() (vms []string) {
	for _, open := range t.Openings {
		vms = append(vms, open.VMs...)
	}
	return vms
}

// opening returns the entry for the ports and the direction of a cause, which it adds if necessary.
func (t *terms) opening(c *fsm.Cause) *opening {
	direction := cmp.Or(c.Direction, fsm.Both)
	for i, open := range t.Openings {
		if open.Direction == direction && slices.Equal(open.Ports, c.Ports) {
			return &t.Openings[i]
		}
	}
	t.Openings = append(t.Openings, opening{Direction: direction, Ports: c.Ports})
	return &t.Openings[len(t.Openings)-1]
}
