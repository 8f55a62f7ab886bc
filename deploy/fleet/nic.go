package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// In a fleet with several segments, each light guest has a simulated NIC. It is a hub in the guest's namespace, between eth0 and a
// cable, which is the guest's end of the tap on its node. As with libvirt, a migrating guest has a second tap at the destination before it
// runs there. Then the hub is connected to the cable of that tap instead of the old one. If the tap itself moved, the guest would lose its
// carrier. It would also send packets before the destination's agent could put the tap into the bridge of the guest's home segment.

// nicBridge is the hub in the guest's namespace: a bridge with ageing time 0, which learns no addresses. Turning learning off for each
// port is not enough, because a new port can learn an address before that command runs.
const nicBridge = "card"

// cable returns the name of the guest's end of its tap on a node.
func cable(n Node) string { return "to-" + n.Name }

// mute returns the command that brings up a device without addresses. The device is in the guest's namespace, and must not answer in the
// guest's place.
func mute(dev string) string { return "link set " + dev + " addrgenmode none arp off up" }

// addToNIC returns the command that makes a device a port of the NIC.
func addToNIC(dev string) string { return "link set " + dev + " master " + nicBridge }

func addNIC(ctx context.Context, g Guest, n Node) error {
	lines := []string{
		"link add " + nicBridge + " type bridge stp_state 0 forward_delay 0 mcast_snooping 0 ageing_time 0",
		mute(nicBridge),
		fmt.Sprintf("link add eth0 address %s type veth peer name %s0", g.MAC, nicBridge),
		mute(nicBridge + "0"),
		addToNIC(nicBridge + "0"),
	}
	if err := ip(ctx, g.Netns, lines...); err != nil {
		return err
	}
	if err := addTap(ctx, g, n); err != nil {
		return err
	}
	return ip(ctx, g.Netns, addToNIC(cable(n)))
}

// addTap makes a guest's tap on a node, in br0 or with routes, as libvirt and its hooks do. It returns when the tap forwards packets.
func addTap(ctx context.Context, g Guest, n Node) error {
	_ = removeTap(ctx, g, n) // it may be left over from an interrupted migration
	if err := ip(ctx, n.Netns,
		fmt.Sprintf("link add %s type veth peer name %s netns %s", g.Tap, cable(n), g.Netns),
		fmt.Sprintf("link set %s addrgenmode none", g.Tap)); err != nil {
		return err
	}
	lines := []string{fmt.Sprintf("link set %s master br0 up", g.Tap)}
	if g.Routed {
		lines = routes(g)
	}
	if err := ip(ctx, n.Netns, lines...); err != nil {
		return err
	}
	if err := ip(ctx, g.Netns, mute(cable(n))); err != nil {
		return err
	}
	if !g.Routed {
		if err := forwards(ctx, n.Netns, g.Tap); err != nil {
			return err
		}
	}
	// The kernel notices a carrier up to a second later. Until then the port is in the bridge but forwards nothing.
	return Until(ctx, 5*time.Second, time.Millisecond, func() error {
		out, err := tool(ctx, "", "ip", "-n", g.Netns, "link", "show", cable(n))
		if err == nil && !strings.Contains(string(out), " state UP ") {
			err = fmt.Errorf("%s of %s has no carrier", cable(n), g.Name)
		}
		return err
	})
}

func removeTap(ctx context.Context, g Guest, n Node) error {
	return ip(ctx, n.Netns, "link del "+g.Tap)
}

// armed waits until a node is ready for a guest that was announced to it, as libvirt's hook does. If the node's agent is down, armed
// does not wait, and the migration goes ahead. The real hook allows that only with hook_strict = false.
func (f *Fleet) armed(ctx context.Context, g Guest, to Node) error {
	return Until(ctx, armLimit, 5*time.Millisecond, func() error {
		if !to.Agent.Alive() {
			return nil
		}
		var vm struct {
			Migration struct{ To, Phase string }
		}
		if err := f.Call(ctx, to.Name, http.MethodGet, "/v1/vms/"+g.VM, nil, &vm); err != nil {
			return err
		}
		if m := vm.Migration; m.To != to.Name || m.Phase != "armed" {
			return fmt.Errorf("%s is not ready for %s: its last migration, to %s, is %s", to.Name, g.Name, m.To, m.Phase)
		}
		return nil
	})
}

// Abort begins to migrate a light guest, and gives up once the guest has a tap at the destination. The fleet must have several segments.
func (f *Fleet) Abort(ctx context.Context, vm, node string) error {
	g, err := f.Guest(vm)
	if err != nil {
		return err
	}
	to, err := f.Node(node)
	if err != nil {
		return err
	}
	if err := announce(to, g, "incoming"); err != nil {
		return err
	}
	if err = f.armed(ctx, g, to); err == nil {
		err = errors.Join(addTap(ctx, g, to), removeTap(ctx, g, to))
	}
	return errors.Join(err, withdraw(to, g))
}

const (
	// armLimit is how long armed waits. An agent expects a guest that was announced to it for the same time.
	armLimit = 15 * time.Second
	// resumes is the time from when the destination has the tap of a QEMU guest until the guest runs there.
	resumes = 800 * time.Millisecond
)

// exchange moves a guest by connecting its NIC to another tap. It replaces moveWire in fleets with several segments.
func (f *Fleet) exchange(ctx context.Context, g Guest, from, to Node) (detached, attached time.Time, err error) {
	if err := addTap(ctx, g, to); err != nil {
		return detached, attached, err
	}
	if to.Segment != g.Segment && to.Agent.Alive() {
		// The agent now has to put the tap into the bridge of the link to the guest's segment. It gets no more time for that than with a
		// QEMU guest.
		_ = Until(ctx, resumes, time.Millisecond, func() error { return elsewhere(ctx, to.Netns, g) })
	}
	detached = time.Now()
	if err := ip(ctx, g.Netns, "link set "+cable(from)+" nomaster", addToNIC(cable(to))); err != nil {
		return detached, attached, err
	}
	ctx = context.WithoutCancel(ctx) // from here on the migration can't be undone
	err = rarp(g)
	attached = time.Now()
	return detached, attached, errors.Join(err, f.update(func(s *state) { s.guest(g.VM).Node = to.Name }), removeTap(ctx, g, from))
}

// elsewhere returns an error unless a guest's tap is in another bridge than br0.
func elsewhere(ctx context.Context, ns string, g Guest) error {
	out, err := tool(ctx, "", "ip", "-n", ns, "link", "show", g.Tap)
	if text := string(out); err == nil && (!strings.Contains(text, " master ") || strings.Contains(text, " master br0 ")) {
		err = fmt.Errorf("%s is in br0 or no bridge", g.Tap)
	}
	return err
}
