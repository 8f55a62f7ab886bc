package gate

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/objects/shared"
	"github.com/palisade/palisade/internal/restrict"
)

// terms are those of a gate. A measure without a rate only learns the VM's connections.
type terms struct {
	Rate     uint64 `json:"rate,omitempty"`     // how many packets of new connections pass in a second
	Arriving bool   `json:"arriving,omitempty"` // the VM migrates to this node, and does not run here yet
	// Links lead from this node to the VM in another subnet. Their names come from the state, so they are the same after a boot.
	Links []restrict.Card `json:"links,omitempty"`
}

type (
	measure = restrict.Measure[terms]
	plan    = restrict.Plan[terms]
)

type gates struct{ *restrict.Restriction[terms] }

func newGates() gates {
	return gates{restrict.New(restrict.Definition[terms]{
		Names:  restrict.Names{Table: "gate", Label: "gate", Title: "gates before VMs"},
		Decide: decide, Render: render,
		Enforces: func(b *fsm.Block) bool { return b.Kind == fsm.Gate },
		Reads: func(_ *restrict.State, o *fsm.Object) bool {
			return o.Kind == incident.Object && !incident.IsNote(o) && !incident.IsCaseID(o.ID) || o.Kind == feature.ObjectLink
		},
		Away: func(s *restrict.State) []string { return slices.Collect(maps.Keys(linksFromHere(s))) },
	})}
}

// decide returns the gates of this node's VMs, and a measure for each VM whose connections are learned.
func decide(s *restrict.State) (measures []measure) {
	links, victims := linksFromHere(s), attacked(s.View)
	for _, vm := range s.VMs {
		learning := terms{Arriving: vm.Node != s.Local.Node && vm.Destination == s.Local.Node, Links: links[vm.ID]}
		learn := victims[vm.ID]
		for _, b := range s.BlocksOf(vm) {
			if b.Kind == fsm.Gate {
				gate := learning
				gate.Rate, learn = cmp.Or(b.Rate.Packets, fsm.DefaultGateRate), true
				measures = append(measures, restrict.OfBlock(b, vm.ID, "a gate", gate))
			}
		}
		// A VM that is still migrating to this node sends nothing here yet, so its connections can't be learned before it runs here.
		if learn && (!learning.Arriving || len(learning.Links) > 0) {
			measures = append(measures, measure{VM: vm.ID, Terms: learning})
		}
	}
	return measures
}

// linksFromHere returns the links whose home node this is, by VM.
func linksFromHere(s *restrict.State) map[string][]restrict.Card {
	links := map[string][]restrict.Card{}
	for _, l := range feature.LinksOf(s.View) {
		if l.Home.Node != s.Local.Node {
			continue
		}
		card := restrict.Card{Key: restrict.ByInterface, Element: l.Tunnel, Network: fsm.NetworkBridge}
		if l.Gateway != nil {
			card.Network = fsm.NetworkRouted
		}
		links[l.VM] = append(links[l.VM], card)
	}
	return links
}

// attacked returns the VMs that are attacked now. Their connections are learned, whether a gate follows or not.
func attacked(view *fsm.View) map[string]bool {
	vms := map[string]bool{}
	for o := range incident.Detected(view) {
		if i, ok := shared.Incidents.Decode(o); ok && i.Ended == nil && !incident.KindOf(i.Kind).FromVM {
			vms[i.VM] = true
		}
	}
	return vms
}

// Discarded implements feature.Parts: what the gate of a VM has discarded.
func (g gates) Discarded(ctx context.Context, vm string) ([]feature.Discarded, error) {
	if !slices.ContainsFunc(g.Plan().Measures, func(m measure) bool { return m.VM == vm && m.Terms.Rate > 0 }) {
		return nil, nil
	}
	sum, err := g.Dropped(ctx, "gate"+suffix(vm))
	if err != nil {
		return nil, err
	}
	return []feature.Discarded{{Kind: fsm.Gate, Direction: fsm.In, Packets: sum.Packets, Bytes: sum.Bytes}}, nil
}
