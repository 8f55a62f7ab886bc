package metering

import (
	"context"
	"slices"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// ruleTerms are those of a block of a VM's public traffic. A measure for all VMs has neither rate nor ports, and counts their traffic.
type ruleTerms struct {
	Direction fsm.Direction   `json:"direction,omitempty"`
	Rate      fsm.Rate        `json:"rate,omitzero"`
	Ports     []fsm.PortRange `json:"ports,omitempty"`
	Networks  []fsm.Network   `json:"networks"` // which say what is public; those of a plan's first measure count
}

type (
	measure = restrict.Measure[ruleTerms]
	plan    = restrict.Plan[ruleTerms]
)

func (m *Meter) newRestriction() *restrict.Enforcer[ruleTerms] {
	return restrict.New(restrict.Definition[ruleTerms]{
		Names:  restrict.Names{Table: "traffic", Label: "traffic", Title: "counters of public traffic"},
		Decide: decide, Render: render, Reads: m.reads, Around: m.around, Count: m.Count, Precedes: true,
		Enforces: func(b *fsm.Block) bool { return b.Enforcer() == fsm.EnforcerMetering },
	})
}

// decide returns whether traffic is counted, and the limits of all VMs of the fleet.
func decide(s *restrict.State) (measures []measure) {
	networks := s.View.Networks()
	if usage.Wanted(s.View) {
		measures = append(measures, measure{Terms: ruleTerms{Networks: networks}})
	}
	for _, vm := range slices.Concat(s.VMs, s.Elsewhere) {
		if _, protected := s.View.ProtectedVMs()[vm.ID]; protected {
			continue
		}
		for _, b := range s.BlocksOf(vm) {
			if b.PublicOnly {
				_, what := api.EffectOf(b)
				measures = append(measures, restrict.OfBlock(b, vm.ID, what, ruleTerms{b.Direction, b.Rate, b.Ports, networks}))
			}
		}
	}
	return measures
}

// Discarded implements feature.Parts, so that an incident lasts while a block of public traffic keeps the attack from the VM. A block has
// one counter, so it is left out if other VMs on this node share it.
func (m *Meter) Discarded(ctx context.Context, vm string) (all []feature.Discarded, err error) {
	p := m.Tables.Plan()
	measures := slices.DeleteFunc(slices.Clone(p.Measures), func(of measure) bool {
		_, ofThisNode := p.Guests[of.VM]
		return !ofThisNode
	})
	for _, own := range measures {
		if own.VM != vm || slices.ContainsFunc(measures, func(other measure) bool { return other.Block == own.Block && other.VM != vm }) {
			continue
		}
		sum, err := m.Tables.Dropped(ctx, own.Block)
		if err != nil {
			return nil, err
		}
		kind := fsm.Limit
		if len(own.Terms.Ports) > 0 {
			kind = fsm.Ports
		}
		all = append(all, feature.Discarded{Kind: kind, Direction: own.Terms.Direction, Packets: sum.Packets, Bytes: sum.Bytes})
	}
	return all, nil
}

// counted returns the VMs whose traffic a plan counts, and whether it counts at all.
func counted(p *plan) (vms []string, counting bool) {
	for _, m := range p.Measures {
		if m.VM == "" {
			return p.VMsOf(&m), true
		}
	}
	return nil, false
}

// reads reports whether an object can change the tables, or the rows that traffic is booked in.
func (m *Meter) reads(s *restrict.State, o *fsm.Object) bool {
	changed := o.ID
	if part, isJournal := state.KindJournal.Decode(o); isJournal {
		changed = part.Quota
	} else if o.Kind != fsm.ObjectQuota {
		return o.Kind == shared.ThresholdSets.Name() || o.Kind == shared.CountingSetting.Name() || o.Kind == shared.CountingBegun.Name()
	}
	for id := range s.Local.NICs.All() {
		if vm, known := s.View.VM(id); known && (changed == objects.OfVM+id || changed == state.AccountID(vm.Owner)) {
			return true
		}
	}
	counting := slices.ContainsFunc(m.Tables.Plan().Measures, func(of measure) bool { return of.VM == "" }) // counted would sort all VMs
	return counting != usage.Wanted(s.View)
}
