package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
)

// The name of a task is one of these prefixes, followed by the id of a VM or link.
const (
	taskArrive, taskTakeOver, taskSpares, taskMeasure, taskCorrect, taskRemove = "arrive ", "take over ", "spares ",
		"measure ", "correct ", "remove "
	taskSecond, taskDNS = "second ", "DNS " // these are in mover.extras

	// arriveTime limits one attempt to connect a guest.
	arriveTime = 3 * time.Second
	// recent is how long after a migration the destination still connects a guest, for example because its agent did not run before.
	recent = 10 * time.Minute
)

// Arriving implements feature.Parts.Arriving: it returns nil once the guest can reach its home segments from this node.
func (m *mover) Arriving(ctx context.Context, g feature.Guest) error {
	err := m.arrive(ctx, g)
	if err == nil {
		m.copyFirst(ctx, g)
	}
	if errors.Is(err, errUnsure) {
		return nil // receive tries again
	}
	return err
}

// receive connects guests that run here and that Arriving has not connected, for example because the agent did not run when they came.
func (m *mover) receive(ctx context.Context) {
	view, running := m.node.View(), map[string]bool{}
	all, existing, now := stored(view), newInterfaces(m.node.Links.All()), m.node.Now()
	for id, nics := range m.node.Guests() {
		running[id] = true
		vm, known := view.VM(id)
		if !known || vm.Node != m.node.ID || vm.Migration == nil || !lost(all, existing, nics) && (m.isSettled(id) || !cameLately(vm, now)) {
			continue
		}
		m.tasks.Try(ctx, taskArrive+id, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, arriveTime)
			defer cancel()
			return m.arrive(ctx, feature.Guest{ID: id, Name: vm.Name, NICs: nics, From: vm.Migration.From})
		})
	}
	m.tasks.Keep(func(name string, done bool) bool {
		return !done && (!strings.HasPrefix(name, taskArrive) || running[name[len(taskArrive):]])
	})
	m.extras.Keep(func(_ string, done bool) bool { return !done })
	m.settle(func(settled map[string]bool) {
		maps.DeleteFunc(settled, func(id string, _ bool) bool { return !running[id] })
	})
}

// cameLately reports whether a VM has migrated live to its node a short time ago. Such a VM still has the addresses of the segment that it
// comes from.
func cameLately(vm *fsm.VM, now time.Time) bool {
	return vm.Migration.To == vm.Node && !vm.Migration.Cold && now.Sub(vm.Migration.ChangedAt) < recent
}

// lost reports whether a guest is connected to a link that the state does not have. Two nodes may have chosen the same number, or the
// state comes from a backup.
func lost(all []numbered, existing interfaces, nics []fsm.NIC) bool {
	return slices.ContainsFunc(nics, func(n fsm.NIC) bool {
		number := numberOf(existing.master(existing.port(n.Tap)))
		return number != 0 && !slices.ContainsFunc(all, func(l numbered) bool { return l.number == number })
	})
}

// errUnsure means that a guest is probably in its home segment, but the node that it comes from can't confirm that now.
var errUnsure = errors.New("it is not known now whether the VM needs a link")

// arrive returns nil once a guest can reach its home segments from this node. That takes a link for each segment that this node is not in.
func (m *mover) arrive(ctx context.Context, g feature.Guest) error {
	defer m.alone(g.ID)()
	homes, err := m.homes(ctx, g)
	if err != nil {
		return fmt.Errorf("it is not known whether the VM needs a link to its home segment: %w", err)
	}
	for i := range homes {
		if err := m.join(ctx, &homes[i], g); err != nil {
			return err
		}
	}
	m.settle(func(settled map[string]bool) { settled[g.ID] = true })
	return nil
}

// join connects a guest with one of its home segments, unless this node is in that segment.
func (m *mover) join(ctx context.Context, l *numbered, g feature.Guest) error {
	if l.leadsHome(m.node.ID) {
		return nil
	}
	failed := fmt.Errorf("the VM has no link to its home segment, %s of %s", l.Home.Bridge, l.Home.Node)
	if l.Away.Node == m.node.ID {
		if err := m.connect(ctx, l); err != nil {
			return fmt.Errorf("%w: %w", failed, err)
		}
		return nil
	}
	var err error
	for _, home := range append([]Home{l.Home}, l.Spares...) {
		var here bool
		if here, err = m.hears(ctx, rounds, home, m.native(g, l)); here {
			return nil
		}
		if err == nil && l.impossible != "" {
			err = errors.New(l.impossible)
			break
		}
		if err == nil {
			l.setHome(home)
			if err = m.connect(ctx, l); err == nil {
				return nil
			}
			break
		}
	}
	return fmt.Errorf("%w: %w", failed, err)
}

// homes returns a link for each home segment of a guest: the stored one, or a new one without an away node.
func (m *mover) homes(ctx context.Context, g feature.Guest) ([]numbered, error) {
	view, existing := m.node.View(), newInterfaces(m.node.Links.All())
	var homes []numbered
	open := map[fsm.MAC]string{} // interfaces without a link, and their bridges here; the guest's old node must name their home segments
	var routed []fsm.MAC         // those of them that the old node routes, and that are in no bridge there
	for _, n := range g.NICs {
		on := network(view, g.ID, n)
		if on == fsm.NetworkBridge || on == fsm.NetworkRouted {
			open[n.MAC] = existing.master(existing.port(n.Tap))
		}
		if on == fsm.NetworkRouted {
			routed = append(routed, n.MAC)
		}
	}
	all := stored(view)
	stretched := slices.Concat( // a link to this node serves best, then the newest
		of(all, func(l *numbered) bool { return l.VM == g.ID && l.Away.Node != m.node.ID }),
		of(all, func(l *numbered) bool { return l.VM == g.ID && l.Away.Node == m.node.ID && !outdated(l, all, view) }),
	)
	for _, l := range slices.Backward(stretched) {
		if !slices.ContainsFunc(l.MACs, func(mac fsm.MAC) bool { _, found := open[mac]; return found }) {
			continue // there is a newer link for these interfaces
		}
		for _, mac := range l.MACs {
			delete(open, mac)
		}
		if l.Away.Node != m.node.ID {
			l.Second = nil // it belongs to the network of that node
		}
		homes = append(homes, l)
	}
	if len(open) == 0 || g.From == "" || g.From == m.node.ID {
		return homes, nil
	}
	routed = slices.DeleteFunc(routed, func(mac fsm.MAC) bool { _, found := open[mac]; return !found })
	for _, mac := range routed {
		delete(open, mac)
	}
	answer, err := ask(ctx, m, g.From, askHome, homeQuestion{VM: g.ID, NICs: open, Routed: routed})
	switch {
	case err != nil && m.isNear(view, g.From):
		return nil, errors.Join(errUnsure, err)
	case err != nil:
		return nil, err
	case answer.Off:
		return homes, nil
	case answer.Why != "":
		return nil, errors.New(answer.Why)
	}
	for _, s := range answer.Segments {
		homes = append(homes, numbered{Link: Link{
			VM: g.ID, MACs: s.MACs, Home: Home{End: End{Node: g.From, Address: answer.Address}, Bridge: s.Bridge}, Port: answer.Port, MTU: s.MTU,
			Gateway: s.Gateway,
		}, impossible: s.Why})
	}
	return homes, nil
}

// outdated reports whether a link is left from an earlier stay of its VM, and the VM's present link has another home node. The old home
// node has then probably failed, so the link would never work again.
func outdated(l *numbered, all []numbered, view *fsm.View) bool {
	vm, known := view.VM(l.VM)
	if !known || vm.Node == l.Away.Node {
		return false
	}
	present := of(all, func(o *numbered) bool { return o.VM == l.VM && o.Away.Node == vm.Node && shareMACs(l, o) })
	return len(present) > 0 && present[len(present)-1].Home.Node != l.Home.Node
}

// isNear reports whether this node reaches another one without a router. Then both are probably in the same segments.
func (m *mover) isNear(view *fsm.View, node string) bool {
	n, known := view.Node(node)
	return known && slices.ContainsFunc(n.Addresses, m.kernel.Near)
}

// network returns the kind of network that an interface of a VM had on the VM's old node, which the state knows. For an interface that the
// state does not have, it returns the kind on this node; for one without a MAC address, "".
func network(view *fsm.View, id string, n fsm.NIC) string {
	network := n.Network
	if vm, known := view.VM(id); known {
		if i := slices.IndexFunc(vm.NICs, func(o fsm.NIC) bool { return o.MAC == n.MAC }); i >= 0 {
			network = vm.NICs[i].Network
		}
	}
	if n.MAC == (fsm.MAC{}) {
		return ""
	}
	return cmp.Or(network, fsm.NetworkBridge)
}

// native returns a function that reports whether an interface of this node counts: if a frame from the home segment arrives at one that
// counts, the guest needs no link. If the guest is in a bridge already, only that bridge counts. Otherwise all bridges count, except those
// of links. Other interfaces count as well if the guest's home node routes it, or if there can be no link, because such a guest need not
// be in a bridge.
func (m *mover) native(g feature.Guest, l *numbered) func(index int) bool {
	existing := newInterfaces(m.node.Links.All())
	in := ""
	for _, n := range g.NICs {
		if bridge := existing.master(existing.port(n.Tap)); slices.Contains(l.MACs, n.MAC) && numberOf(bridge) == 0 {
			in = bridge
		}
	}
	return func(index int) bool {
		on := existing.indexed[index]
		return numberOf(on.Name) == 0 && (on.Kind == "bridge" || l.impossible != "" || l.Gateway != nil) && (in == "" || on.Name == in)
	}
}
