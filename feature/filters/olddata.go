package filters

import (
	"context"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// oldSources enforces the policy step "sources" as it was stored before format 18: as addresses in a response, and not as a block. Such a
// response stays in force after an upgrade or a restore. The tables and the saved measures keep the name that those releases gave them.
type oldSources struct {
	*restrict.Enforcer[netip.Prefix]
}

func newOldSources() oldSources {
	return oldSources{restrict.New(restrict.Definition[netip.Prefix]{
		Names:  restrict.Names{Table: "attackers", Label: "attackers", Title: "sources of attacks"},
		Decide: decideOldSources, Render: renderOldSources,
		Reads: func(_ *restrict.State, o *fsm.Object) bool { return o.Kind == shared.ResponseName },
	})}
}

func decideOldSources(s *restrict.State) (measures []restrict.Measure[netip.Prefix]) {
	for vm, parameter := range feature.StepsInForce(s.View, "sources") {
		_, here := s.Local.NICs.Lookup(vm)
		if from, valid := incident.Source(parameter); valid && here {
			measures = append(measures, restrict.Measure[netip.Prefix]{VM: vm, What: "no packets from " + parameter, Terms: from})
		}
	}
	return measures
}

// renderOldSources renders the sources of each VM as one block.
func renderOldSources(old *restrict.Plan[netip.Prefix]) restrict.Rules {
	p, sources := &plan{Guests: old.Guests}, map[string]*terms{}
	for _, m := range old.Measures {
		if sources[m.VM] == nil {
			sources[m.VM] = &terms{PassTags: true}
			p.Measures = append(p.Measures, measure{VM: m.VM, Block: nameFor("sources", m.VM), Terms: sources[m.VM]})
			p.Members = append(p.Members, &restrict.Member{VM: m.VM})
		}
		sources[m.VM].Prefixes = append(sources[m.VM].Prefixes, m.Terms)
	}
	return (&renderer{}).render(p)
}

func (o oldSources) dropped(ctx context.Context, vm string) (sum enforce.Counter, found bool, err error) {
	if !slices.ContainsFunc(o.Plan().Measures, func(m restrict.Measure[netip.Prefix]) bool { return m.VM == vm }) {
		return sum, false, nil
	}
	sum, err = o.Dropped(ctx, nameFor("sources", vm))
	return sum, true, err
}
