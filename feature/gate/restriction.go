package gate

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/gateallow"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// terms are those of a gate. A measure without a rate only learns the VM's connections.
type terms struct {
	Rate     uint64 `json:"rate,omitempty"`     // how many packets of new connections pass in a second
	Arriving bool   `json:"arriving,omitempty"` // the VM migrates to this node, and does not run here yet
	// Links lead from this node to the VM in another subnet. Their names come from the state, so they are the same after a boot.
	Links []restrict.NICMatch `json:"links,omitempty"`

	Adaptive bool           `json:"adaptive,omitempty"` // the block has no rate, so Rate is only the lowest one
	Usual    usage.Load     `json:"usual,omitzero"`
	Widened  uint64         `json:"widened,omitempty"` // see widening
	Allowed  []netip.Prefix `json:"allowed,omitempty"` // sources that always pass
}

type (
	measure = restrict.Measure[terms]
	plan    = restrict.Plan[terms]
)

type gates struct {
	*restrict.Enforcer[terms]
	clock func() time.Time

	mu       sync.Mutex
	demands  map[string]*demand // by VM
	restored bool               // see restoreDemands
}

func newGates(clock func() time.Time) *gates {
	g := &gates{clock: clock, demands: map[string]*demand{}}
	g.Enforcer = restrict.New(restrict.Definition[terms]{
		Names:  restrict.Names{Table: "gate", Label: "gate", Title: "gates before VMs"},
		Decide: g.decide, Render: render, Count: g.adapt,
		Enforces: func(b *fsm.Block) bool { return b.Enforcer() == fsm.EnforcerGate },
		Reads: func(_ *restrict.State, o *fsm.Object) bool {
			return o.Kind == incident.Object && !incident.IsNote(o) && !incident.IsCaseID(o.ID) || o.Kind == shared.LinkName ||
				o.Kind == shared.VictimPages.Name()
		},
		Away: func(s *restrict.State) []string { return slices.Collect(maps.Keys(linksFromHere(s))) },
	})
	return g
}

// decide returns the gates of this node's VMs, and a measure for each VM whose connections are learned.
func (g *gates) decide(s *restrict.State) (measures []measure) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.restoreDemands()
	allowed := sync.OnceValue(func() []netip.Prefix { return gateallow.Sources(s.View) })
	links, victims := linksFromHere(s), attacked(s.View)
	for _, vm := range s.VMs {
		learning := terms{Arriving: vm.Node != s.Local.Node && vm.Destination == s.Local.Node, Links: links[vm.ID]}
		learn := victims[vm.ID]
		for _, b := range s.BlocksOf(vm) {
			if b.IsGate() {
				gate, d := learning, g.demandOf(vm.ID)
				gate.Rate, learn = cmp.Or(b.Rate.Packets, fsm.DefaultGateRate), true
				gate.Adaptive, gate.Usual, gate.Widened = b.Rate.Packets == 0, d.usual, d.widening.rate
				gate.Allowed = allowed()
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
func linksFromHere(s *restrict.State) map[string][]restrict.NICMatch {
	links := map[string][]restrict.NICMatch{}
	for _, l := range feature.LinksOf(s.View) {
		if l.Home.Node != s.Local.Node {
			continue
		}
		nic := restrict.NICMatch{Key: restrict.ByInterface, Element: l.Tunnel, Network: fsm.NetworkBridge}
		if l.Gateway != nil {
			nic.Network = fsm.NetworkRouted
		}
		links[l.VM] = append(links[l.VM], nic)
	}
	return links
}

// attacked returns the VMs that are attacked now. Their connections are learned, whether a gate follows or not.
func attacked(view *fsm.View) map[string]bool {
	vms := map[string]bool{}
	for o := range incident.Detected(view) {
		if i, ok := shared.Incidents.Decode(o); ok && i.Ended == nil && !incident.KindOf(i.Kind).FromVM {
			vms[i.VM] = true
			for _, vm := range shared.Victims(view, o.ID) {
				vms[vm] = true
			}
		}
	}
	return vms
}

// Discarded implements feature.Parts: what the gate of a VM has discarded.
func (g *gates) Discarded(ctx context.Context, vm string) ([]feature.Discarded, error) {
	if !slices.ContainsFunc(g.Plan().Measures, func(m measure) bool { return m.VM == vm && m.Terms.Rate > 0 }) {
		return nil, nil
	}
	sum, err := g.Dropped(ctx, "gate"+suffix(vm))
	if err != nil {
		return nil, err
	}
	all := feature.Discarded{Kind: fsm.Gate, Direction: fsm.In, Packets: sum.Packets, Bytes: sum.Bytes, Sampled: true}
	g.mu.Lock()
	defer g.mu.Unlock()
	all.ClientShare, all.SYNFloodShare = g.demandOf(vm).latest.shares()
	return []feature.Discarded{all}, nil
}
