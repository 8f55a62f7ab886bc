package connection

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

// connectionRules drop the packets that a VM sends to a linked app, so that they never leave the node without encryption. The link still
// gets them, because its packet socket reads them before nftables does. If the VM migrates, its new node sets the rules first.
type connectionRules struct {
	*restrict.Enforcer[connectionAnswers]
}

// connectionAnswers are the packets from a TCP port of a VM to the network of an app.
type connectionAnswers struct {
	Port    uint16       `json:"port"`
	Network netip.Prefix `json:"network"`
}

func newLinkRules() connectionRules {
	return connectionRules{restrict.New(restrict.Definition[connectionAnswers]{
		Names:  restrict.Names{Table: "app_links", Label: "app_links", Title: "links of apps"},
		Decide: decideLinkRules, Render: renderLinkRules,
		Reads: func(_ *restrict.State, o *fsm.Object) bool {
			return o.Kind == state.Apps.Name() || o.Kind == state.EndedApps.Name()
		},
	})}
}

// decideLinkRules returns a measure for each linked port of this node's VMs. It includes the links of stopped apps, because a VM may
// still retransmit packets to them.
func decideLinkRules(s *restrict.State) (measures []restrict.Measure[connectionAnswers]) {
	here := map[string]bool{}
	for _, vm := range s.VMs {
		here[vm.ID] = true
	}
	for _, kind := range []*objects.Kind[state.App]{state.Apps, state.EndedApps} {
		for _, a := range kind.All(s.View) {
			for _, l := range a.Links {
				if here[l.VM] && state.LinkedVM(s.View, &a, l) != nil && a.Network.IsValid() {
					measures = append(measures, portMeasures(l, a.Network)...)
				}
			}
		}
	}
	return measures
}

// portMeasures returns one measure for each port. It leaves Measure.What empty, so that a restore which loses the link also removes its
// rules.
func portMeasures(l state.Connection, network netip.Prefix) (all []restrict.Measure[connectionAnswers]) {
	for _, port := range l.Ports {
		all = append(all, restrict.Measure[connectionAnswers]{VM: l.VM, Effect: fmt.Sprint(port, network),
			Terms: connectionAnswers{port, network}})
	}
	return all
}

func renderLinkRules(p *restrict.Plan[connectionAnswers]) restrict.Rules {
	const priority = -450 // after the chains of blocks
	chain := table.Chain{Name: "answers", Hook: restrict.Hook(fsm.Out), Priority: priority}
	for _, m := range p.Measures {
		for _, c := range p.MatchesOrMACs(m.VM) {
			if c.Key == restrict.ByInterface || c.Key == restrict.ByMAC {
				chain.Rules = append(chain.Rules, fmt.Sprintf("%s ip daddr %s tcp sport %d drop", c.Match(fsm.Out), m.Terms.Network, m.Terms.Port))
			}
		}
	}
	return restrict.Rules{Tables: restrict.Everywhere(table.Table{Chains: []table.Chain{chain}}, nil)}
}

// inForce returns an error unless the kernel has the rules for all ports and interfaces of a link.
func (r connectionRules) inForce(spec connectionSpec) error {
	if why := r.Broken(); why != "" {
		return errors.New("the VM's node can't set its rules: " + why)
	}
	p, notYet := r.Plan(), errors.New("the VM's node has not set its rules yet")
	for _, want := range portMeasures(spec.link, spec.options.Network) {
		if !slices.ContainsFunc(p.Measures,
			func(m restrict.Measure[connectionAnswers]) bool { return m.VM == want.VM && m.Terms == want.Terms }) {
			return notYet
		}
	}
	for _, tap := range spec.taps {
		if !slices.ContainsFunc(p.MatchesOf(spec.link.VM), func(c restrict.NICMatch) bool { return c.Element == tap }) {
			return notYet
		}
	}
	return nil
}
