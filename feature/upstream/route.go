package upstream

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/upstream/speaker"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// ofFleet is the id of the only object of kindLimit.
const ofFleet = "fleet"

// UpstreamLimit is a setting of the fleet.
type UpstreamLimit struct { //nolint:revive // the name of its schema in the OpenAPI document
	MaxRoutes int `json:"max_routes" minimum:"1" maximum:"1000" doc:"How many routes are announced at most"`
}

const defaultMaxRoutes = 20

func maxRoutes(view *fsm.View) int {
	limit, _ := kindLimit.Get(view, ofFleet)
	return cmp.Or(limit.MaxRoutes, defaultMaxRoutes)
}

// claim is a route that a block or an incident needs.
type claim struct {
	speaker.Route
	by string // id of the block or incident
}

// claims returns all routes that the state asks for: those of active blocks first, then those of policies, each from the oldest to the
// newest. Every node comes to the same result.
func claims(view *fsm.View) (all []claim) {
	var blocks []*fsm.Block
	for o := range kindMark.Objects(view) {
		if b, known := view.Block(o.ID); known && b.State == fsm.BlockActive {
			blocks = append(blocks, b)
		}
	}
	slices.SortFunc(blocks, func(a, b *fsm.Block) int { return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), cmp.Compare(a.ID, b.ID)) })
	for _, b := range blocks {
		for _, r := range routesOf(view, b.Target, b.Ports) {
			all = append(all, claim{r, b.ID})
		}
	}
	for s := range feature.TakenSteps(view, stepKind) {
		ports, err := parsePorts(s.Parameter)
		if err != nil { // a newer build wrote it
			continue
		}
		for _, a := range attacked(view, s.Incident, s.VM) {
			for _, r := range narrowed(a, ports) {
				all = append(all, claim{r, s.Incident})
			}
		}
	}
	return all
}

// wanted returns the routes to announce, each with the ids of the blocks and incidents that need it, and how many more there are than the
// limit allows.
func wanted(view *fsm.View) (routes map[speaker.Route][]string, surplus int) {
	limit := maxRoutes(view)
	routes = map[speaker.Route][]string{}
	left := map[speaker.Route]bool{}
	for _, c := range claims(view) {
		if routes[c.Route] == nil && len(routes) == limit {
			left[c.Route] = true
			continue
		}
		routes[c.Route] = append(routes[c.Route], c.by)
	}
	return routes, len(left)
}

// routesOf returns the routes for the target of a block, which is an address or a VM.
func routesOf(view *fsm.View, t fsm.Target, ports []fsm.PortRange) (all []speaker.Route) {
	for _, a := range addressesOf(view, t) {
		all = append(all, narrowed(a, ports)...)
	}
	return all
}

// narrowed returns the routes that discard what comes to some ports of an address, or all packets to it if no ports are given.
func narrowed(to netip.Addr, ports []fsm.PortRange) (all []speaker.Route) {
	if len(ports) == 0 {
		return []speaker.Route{{To: to}}
	}
	for _, p := range ports {
		all = append(all, speaker.Route{To: to, Protocol: p.Protocol, First: p.First, Last: p.Last})
	}
	return all
}

// addressesOf returns the single addresses of a target, without those that can't be blocked. For a VM, it returns only the addresses
// that a block of the VM drops, because its other addresses may be somebody else's.
func addressesOf(view *fsm.View, t fsm.Target) (all []netip.Addr) {
	prefixes := []netip.Prefix{t.Prefix}
	if vm, known := view.VM(t.VM); known {
		prefixes = view.ExclusiveAddresses(vm)
	}
	for _, p := range prefixes {
		if p.IsSingleIP() && !view.Protects(p.Addr()) {
			all = append(all, p.Addr())
		}
	}
	return all
}

// attacked returns the addresses of a VM at which an attack is aimed. They are known once the node has looked at packets of the attack.
// Before that, or if it could not look at any, attacked returns the address of a VM that has only one, and nothing for other VMs.
func attacked(view *fsm.View, id, vm string) (all []netip.Addr) {
	onNIC, translated := platformAddresses(view, vm)
	own := slices.Concat(addressesOf(view, fsm.Target{VM: vm}), onNIC, translated)
	o, known := shared.Incidents.Object(view, id)
	if !known {
		return nil
	}
	seen, _ := incident.Packets(o)
	if len(seen.Destinations) == 0 && len(own) == 1 {
		return own
	}
	for _, to := range seen.Destinations {
		a, err := netip.ParseAddr(to.Of)
		switch a = a.Unmap(); {
		case err != nil || to.Percent < incident.MainShare:
		case slices.Contains(own, a):
			all = append(all, a)
		case len(translated) == 1 && a.Is4() && view.Private(netip.PrefixFrom(a, a.BitLen())): // the node sees the packets after NAT
			all = append(all, translated[0])
		}
	}
	return all
}

// platformAddresses returns the public addresses that a platform's API has assigned to a VM. Those of the hypervisor are left out: an
// upgrade begins to read them without the admin's choice, and VMs of several customers can share a forward. So are billing's, which
// may be mistyped.
func platformAddresses(view *fsm.View, id string) (onNIC, translated []netip.Addr) {
	vm, known := view.VM(id)
	if !known {
		return nil, nil
	}
	for _, a := range vm.WithoutReported().Assignments {
		switch {
		case a.Source == fsm.SourceHypervisor || view.Private(a.Prefix), unread(view, a.Source):
		case a.Use == fsm.UseOnNIC:
			onNIC = append(onNIC, addressesOf(view, fsm.Target{Prefix: a.Prefix})...)
		case a.Use == fsm.UseTranslated:
			translated = append(translated, addressesOf(view, fsm.Target{Prefix: a.Prefix})...)
		}
	}
	return onNIC, translated
}

// unread reports whether a source can't be read now, so that its addresses may have other holders.
func unread(view *fsm.View, source string) bool {
	c, _ := shared.SourceCoverage.Get(view, source)
	return len(c.Gaps) > 0 && c.Gaps[len(c.Gaps)-1].Until.IsZero()
}
