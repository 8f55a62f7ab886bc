package move

import (
	"errors"
	"fmt"
	"strings"

	"github.com/palisade/palisade/feature/move/internal/netdev"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
)

// route sets the routes to VMs that this node routes and that are elsewhere. For VMs here that other nodes route, it removes the host
// interfaces from this node's own network.
func (m *mover) route(all []state.StoredLink, existing topology.Interfaces, guests map[string][]fsm.NIC) error {
	view, taps := m.node.View(), map[fsm.MAC]string{}
	for _, nics := range guests {
		for _, n := range nics {
			if existing.Has(n.Tap) {
				taps[n.MAC] = n.Tap
			}
		}
	}
	where := func(id string) string {
		vm, known := view.VM(id)
		if !known {
			return ""
		}
		return vm.Node
	}
	gateways := map[fsm.MAC]bool{} // MAC addresses of this node's interfaces; after a start, these are known before the guests
	for name, l := range existing.Named {
		gateways[l.MAC] = gateways[l.MAC] || state.NumberOf(name) == 0
	}
	here := func(l *state.StoredLink) bool { return taps[l.MACs[0]] != "" || gateways[l.Gateway.MAC] }
	current := m.caughtUp() // an old state may say that a VM is away although it has come back
	list := netdev.Ways(m.node.ID, state.FilterLinks(all, func(l *state.StoredLink) bool { return current || l.Gateway == nil || !here(l) }),
		where,
		here)
	var about strings.Builder
	fmt.Fprintln(&about, "current:", current)
	for i := range list {
		list[i].MTU = m.limit(list[i].Tunnel)
		fmt.Fprintln(&about, list[i], existing.Named[list[i].Tunnel].Index) // a new interface of the same name does not have the routes
	}
	var failed error
	if key := about.String(); m.ways != key {
		m.ways = "" // a failure may leave some of the routes
		if failed = m.kernel.SetWays(list, current); failed == nil {
			m.ways = key
		}
	}
	for _, l := range state.FilterLinks(all, func(l *state.StoredLink) bool { return l.Away.Node == m.node.ID && l.Gateway != nil }) {
		if tap := taps[l.MACs[0]]; tap != "" {
			failed = errors.Join(failed, m.kernel.Free(tap, &l))
		}
	}
	return failed
}
