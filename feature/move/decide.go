package move

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
)

// A VM does not always need a link when its new node does not hear its old segment. The route to its address may follow the VM, the node
// may have a NAT bridge of its own, or the switch may keep the nodes apart. A link would harm all of these VMs.

// choice returns the choice of the first pattern in Bridges that matches the place or its bridge.
func (c *Config) choice(place string) state.Choice {
	for _, text := range c.Bridges {
		pattern, negated := strings.CutPrefix(text, "!")
		if !matchesPlace(pattern, place) {
			continue
		}
		if negated {
			return state.Never
		}
		return state.Always
	}
	return state.Automatic
}

// evidence is what is known about a NIC of a VM whose home segment this node does not hear.
type evidence struct {
	home         state.Home
	node         string // this node
	linked       bool   // the NIC has had a link to this segment before
	near         bool   // the nodes reach each other without a router
	surveyed     bool   // atHome is known
	atHome, here protocol.Survey
}

// objection returns why Palisade makes no link by itself, or nil if the NIC needs one.
func (e *evidence) objection() *state.Objection {
	object := func(doubt bool, format string, args ...any) *state.Objection {
		return &state.Objection{Why: fmt.Sprintf(format, args...), Doubt: doubt}
	}
	for _, own := range e.atHome.Own {
		if slices.ContainsFunc(e.here.Own, func(p netip.Prefix) bool { return p.Addr() == own.Addr() }) {
			return object(e.atHome.Uplink && !e.near, "%s and %s both have the address %v in its bridge, as with NAT or routed addresses",
				e.home.Node, e.node, own.Addr())
		}
	}
	if router, shared := sharedRouter(e.atHome.Routers, e.here.Routers); shared && !e.ofAnotherSubnet(router) {
		return object(!e.near, "its gateway %v answers on %s too, although %[2]s does not hear %s of %s",
			router.Address, e.node, e.home.Bridge, e.home.Node)
	}
	switch {
	case e.linked:
		return nil
	case e.surveyed && !e.atHome.Uplink:
		return object(true, "%s of %s has no uplink, so the VM's packets are probably routed", e.home.Bridge, e.home.Node)
	case len(e.atHome.Routers) == 0 && e.near:
		return object(true, "%s does not hear %s of %s, but both nodes are in one subnet, and the VM's gateway is not known",
			e.node, e.home.Bridge, e.home.Node)
	}
	return nil
}

// ofAnotherSubnet reports whether the addresses of both bridges show that a router's address belongs at home and not here. A Linux router
// answers for all of its addresses in each of its subnets, and its VLANs share one MAC address.
func (e *evidence) ofAnotherSubnet(router ether.Neighbour) bool {
	has := func(p netip.Prefix) bool { return p.Contains(router.Address) }
	return slices.ContainsFunc(e.atHome.Own, has) && len(e.here.Own) > 0 && !slices.ContainsFunc(e.here.Own, has)
}

// weigh returns why a NIC gets no link although this node does not hear its home segment, or nil. It notes in the link what the home
// node sees. place is where the NIC is on this node, "" if that is not known yet.
func (m *mover) weigh(ctx context.Context, l *state.StoredLink, place string) (*state.Objection, error) {
	if l.Choice == state.Never {
		return &state.Objection{Why: fmt.Sprintf("bridges in [move] of %s excludes %s", l.Home.Node, l.Home.Bridge)}, nil
	}
	var watching *state.Objection
	if p, passive := m.node.View().Passive(m.node.ID); l.First && !l.Wanted && passive && !p.Bypass {
		watching = &state.Objection{Why: m.node.ID + " only watches", Doubt: true}
	}
	if l.Gateway != nil {
		return watching, nil
	}
	e := evidence{home: l.Home, node: m.node.ID, linked: !l.First, near: m.isNear(m.node.View(), l.Home.Node)}
	var err error
	q := protocol.SurveyQuestion{Place: l.Home.Bridge, Routers: l.Routers, Search: len(l.Routers) == 0, Addresses: l.Addresses}
	if e.atHome, e.surveyed, err = m.surveyAt(ctx, l.Home.Node, q); err != nil {
		return nil, err
	}
	noteSurvey(l, &e.atHome)
	if l.Wanted || watching != nil {
		return watching, nil
	}
	e.atHome.Routers = l.Routers // a home node that has lost its uplink finds none
	if e.here, err = m.survey(protocol.SurveyQuestion{Place: m.likelyPlace(place, l.Home.Bridge), Routers: l.Routers}); err != nil {
		return nil, err
	}
	return e.objection(), nil
}

// noteSurvey stores the wiring and routers that a survey of the home node has found. If it found none, the old values stay, because the
// node may be cut off from its segment now.
func noteSurvey(l *state.StoredLink, s *protocol.Survey) {
	if s.Uplink {
		l.Home.Wiring = s.Wiring
	}
	routers := slices.DeleteFunc(slices.Clone(s.Routers), func(r ether.Neighbour) bool { return slices.Contains(l.MACs, r.MAC) })
	if len(routers) > 0 {
		l.Routers = routers
	}
}

// likelyPlace returns where the hypervisor puts a NIC on this node: where it is now, at a place with the same name as at home, or in the
// bridge of the default route. A hypervisor sets the VLAN a moment after the bridge, so the VLAN is that of the home.
func (m *mover) likelyPlace(now, home string) string {
	existing := topology.New(m.node.Links.All())
	bridge, vlan := topology.SplitPlace(home)
	switch {
	case now != "" && existing.HasPlace(topology.PlaceName(topology.BridgeOf(now), vlan)):
		return topology.PlaceName(topology.BridgeOf(now), vlan)
	case now != "":
		return now
	case existing.Has(bridge):
		return home
	}
	_, index := m.kernel.DefaultGateway()
	return existing.Indexed[index].Name
}
