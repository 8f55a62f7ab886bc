package fleet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/palisade/palisade/internal/linux/packetsock"
)

// addLight makes a light guest on its node, and announces it.
func (f *Fleet) addLight(ctx context.Context, g Guest) error {
	n, err := f.Node(g.Node)
	if err != nil {
		return err
	}
	if err := f.addNamespace(ctx, g.Netns); err != nil {
		return err
	}
	if f.snapshot().Segments < 2 {
		err = ip(ctx, n.Netns, fmt.Sprintf("link add %s type veth peer name eth0 address %s netns %s", g.Tap, g.MAC, g.Netns),
			fmt.Sprintf("link set %s addrgenmode none", g.Tap))
		if err == nil && g.Routed {
			err = ip(ctx, n.Netns, routes(g)...)
		}
	} else {
		err = addNIC(ctx, g, n)
	}
	if err != nil {
		return err
	}
	addrs := g.addrs()
	if g.Routed {
		err = f.route(ctx, n, g, addrs)
	} else {
		err = ip(ctx, n.Netns, fmt.Sprintf("link set %s master br0 up", g.Tap))
		lines := append([]string{"link set eth0 up"}, assign("eth0", addrs)...)
		if g.Bridge == "" {
			lines = append(lines, defaultRoutes(f.snapshot().Subnet.segment(g.Segment))...)
		}
		err = errors.Join(err, ip(ctx, g.Netns, lines...))
	}
	if err != nil {
		return err
	}
	if err := f.serve(g.Netns, g.VM); err != nil {
		return err
	}
	if err := f.update(func(s *state) { s.VMs = append(s.VMs, g) }); err != nil {
		return err
	}
	return announce(n, g, "running")
}

// route connects a guest without the bridge. It configures the guest, and makes the upstream router and the other nodes of the segment
// route the guest's addresses to its node. On that node, the commands of routes have already set the routes to the tap.
func (f *Fleet) route(ctx context.Context, n Node, g Guest, addrs []netip.Addr) error {
	node := [2]string{n.Addresses[0], n.Addresses[1]}
	if err := ip(ctx, g.Netns,
		"link set eth0 up",
		fmt.Sprintf("addr add %s/32 dev eth0", addrs[0]),
		fmt.Sprintf("addr add %s/128 dev eth0 nodad", addrs[1]),
		fmt.Sprintf("route add %s dev eth0", node[0]),
		"route add default via "+node[0],
		"route add default via fe80::1 dev eth0",
	); err != nil {
		return err
	}
	lines := []string{
		fmt.Sprintf("route replace %s/32 via %s", addrs[0], node[0]),
		fmt.Sprintf("route replace %s/128 via %s", addrs[1], node[1]),
	}
	s := f.snapshot()
	upstream, _ := s.upstream(n.Segment)
	others := []string{upstream}
	for _, o := range s.Nodes {
		if o.Name != n.Name && o.Segment == n.Segment {
			others = append(others, o.Netns)
		}
	}
	for _, ns := range others {
		if err := ip(ctx, ns, lines...); err != nil {
			return err
		}
	}
	return nil
}

// routes returns the commands that make a node the gateway of a guest, and route the guest's addresses to its tap. As with libvirt, the tap
// has the same hardware address on each node.
func routes(g Guest) []string {
	return []string{
		fmt.Sprintf("link set %s address fe%s up", g.Tap, g.MAC[2:]),
		fmt.Sprintf("addr add fe80::1/64 dev %s nodad", g.Tap),
		fmt.Sprintf("route add %s/32 dev %s", g.Addresses[0], g.Tap),
		fmt.Sprintf("route add %s/128 dev %s", g.Addresses[1], g.Tap),
	}
}

// unmanaged makes a host on node 1's bridge that is in no inventory.
func (f *Fleet) unmanaged(ctx context.Context) error {
	s := f.snapshot()
	ns := s.Prefix + "-u1"
	if err := f.addNamespace(ctx, ns); err != nil {
		return err
	}
	if err := ip(ctx, s.Nodes[0].Netns,
		"link add unmanaged0 type veth peer name eth0 address 52:54:00:5b:00:01 netns "+ns,
		"link set unmanaged0 addrgenmode none",
		"link set unmanaged0 master br0 up"); err != nil {
		return err
	}
	lines := append([]string{"link set eth0 up"}, assign("eth0", s.Subnet.unmanaged())...)
	if err := ip(ctx, ns, append(lines, defaultRoutes(s.Subnet)...)...); err != nil {
		return err
	}
	return f.serve(ns, Unmanaged)
}

// UnmanagedAddresses returns the addresses of the unmanaged host.
func (f *Fleet) UnmanagedAddresses() []netip.Addr { return f.snapshot().Subnet.unmanaged() }

// OutsideAddresses returns the addresses of the outside host.
func (f *Fleet) OutsideAddresses() []netip.Addr { return f.snapshot().outsideAddrs() }

// serve starts the services of a guest. They end with its namespace.
func (f *Fleet) serve(ns, name string) error {
	dir := filepath.Join(f.dir, guestsDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	_, err := f.launch([]string{"ip", "netns", "exec", ns, f.snapshot().Binary, "demo", "guest", "--name", name}, nil,
		filepath.Join(dir, name+".log"))
	return err
}

// awaitServices waits until light guests, and the unmanaged host if there is one, accept connections.
func (f *Fleet) awaitServices(ctx context.Context, guests []Guest, unmanaged bool) error {
	hosts := map[string]string{}
	for _, g := range guests {
		hosts[g.Netns] = g.VM
	}
	if unmanaged {
		hosts[f.snapshot().Prefix+"-u1"] = Unmanaged
	}
	for ns, name := range hosts {
		err := Until(ctx, readyLimit, 5*time.Millisecond, func() error {
			return accepts(ctx, ns, "127.0.0.1:80") // the last port that ServeGuest opens
		})
		if err != nil {
			return fmt.Errorf("%s does not answer: %w; %s", name, err, tail(filepath.Join(f.dir, guestsDir, name+".log"), 8))
		}
	}
	return nil
}

func (g Guest) addrs() []netip.Addr {
	var out []netip.Addr
	for _, a := range g.Addresses {
		out = append(out, netip.MustParseAddr(a))
	}
	return out
}

// Migration has the times of the steps of a migration.
type Migration struct {
	VM   string `json:"vm"`
	From string `json:"from"`
	To   string `json:"to"`
	// Incoming is when the destination's hypervisor knew of the guest. For a QEMU guest, it is the start of the migration.
	Incoming time.Time `json:"incoming"`
	// Between Detached and Attached, packets of the guest may be lost because of the move itself. For a QEMU guest, they are the start and
	// the end of virsh, because libvirt does not report the times more precisely.
	Detached time.Time `json:"detached"`
	Attached time.Time `json:"attached"`
	// Gone is when the source's hypervisor no longer knew the guest.
	Gone time.Time `json:"gone"`
}

// Migrate moves a running guest to another node. A light guest moves in libvirt's order: it is incoming at the destination, is moved,
// announced to the bridges, runs there, and is forgotten at the source. A QEMU guest is migrated by libvirt. flags are those of virsh
// migrate (default: --live). Migrate returns when the source has forgotten the guest.
func (f *Fleet) Migrate(ctx context.Context, vm, node string, flags ...string) (Migration, error) {
	g, err := f.Guest(vm)
	if err != nil {
		return Migration{}, err
	}
	to, err := f.Node(node)
	if err != nil {
		return Migration{}, err
	}
	from, err := f.Node(g.Node)
	switch {
	case err != nil:
		return Migration{}, err
	case g.Node == node:
		return Migration{}, fmt.Errorf("%s is on %s already", vm, node)
	case g.Bridge != "" || len(g.PrivateNICs) > 0:
		return Migration{}, fmt.Errorf("%s is on a bridge that %s does not have", vm, node)
	case g.Routed && to.Segment == g.Segment && node != g.Home:
		return Migration{}, fmt.Errorf("%s is routed by %s: it can migrate to another segment and back to there", vm, g.Home)
	}
	m := Migration{VM: g.VM, From: from.Name, To: to.Name}
	if g.Netns == "" {
		err = f.migrateQEMU(ctx, g, from, to, &m, flags)
	} else {
		err = f.migrateLight(ctx, g, from, to, &m)
	}
	return m, err
}

func (f *Fleet) migrateLight(ctx context.Context, g Guest, from, to Node, m *Migration) error {
	if err := announce(to, g, "incoming"); err != nil {
		return err
	}
	m.Incoming = time.Now()
	if f.snapshot().Segments > 1 {
		if err := f.armed(ctx, g, to); err != nil {
			return errors.Join(err, withdraw(to, g))
		}
	}
	var err error
	if m.Detached, m.Attached, err = f.moveWire(ctx, g, from, to); err != nil {
		if m.Attached.IsZero() { // the guest still runs at the source
			err = errors.Join(err, withdraw(to, g))
		}
		return err
	}
	if err := announce(to, g, "running"); err != nil {
		return err
	}
	if err := withdraw(from, g); err != nil {
		return err
	}
	m.Gone = time.Now()
	return nil
}

// moveWire moves the tap of a light guest to another node's bridge. If attached is zero, the guest has not moved. Otherwise it has, even if
// there is an error.
func (f *Fleet) moveWire(ctx context.Context, g Guest, from, to Node) (detached, attached time.Time, err error) {
	if f.snapshot().Segments > 1 {
		return f.exchange(ctx, g, from, to)
	}
	detached = time.Now()
	if err := ip(ctx, from.Netns, fmt.Sprintf("link set %s netns %s", g.Tap, to.Netns)); err != nil {
		return detached, time.Time{}, err
	}
	// From here on the move can't be undone, even if ctx ends.
	ctx = context.WithoutCancel(ctx)
	err = errors.Join(
		f.update(func(s *state) { s.guest(g.VM).Node = to.Name }),
		ip(ctx, to.Netns,
			fmt.Sprintf("link set %s addrgenmode none", g.Tap),
			fmt.Sprintf("link set %s master br0 up", g.Tap)))
	if err == nil {
		err = forwards(ctx, to.Netns, g.Tap)
	}
	if err == nil {
		err = rarp(g)
	}
	return detached, time.Now(), err
}

// rarp sends the same broadcast as QEMU after a migration. From it, bridges learn where the guest's hardware address is now.
func rarp(g Guest) error {
	mac, err := net.ParseMAC(g.MAC)
	if err != nil {
		return err
	}
	return Inside(g.Netns, func() error {
		dev, err := net.InterfaceByName("eth0")
		if err != nil {
			return err
		}
		etherType := []byte{0x80, 0x35}
		frame := slices.Concat(
			[]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, mac, etherType,
			[]byte{0, 1, 8, 0, 6, 4, 0, 3}, // Ethernet, IPv4, reverse request
			mac, make([]byte, 4), mac, make([]byte, 4),
			make([]byte, 18), // padding to the smallest frame size
		)
		if err := packetsock.Send(dev.Index, frame); err != nil {
			return fmt.Errorf("announce %s: %w", g.VM, err)
		}
		return nil
	})
}

// forwards waits until a bridge port forwards packets. Packets that are sent earlier are lost.
func forwards(ctx context.Context, ns, port string) error {
	return Until(ctx, 5*time.Second, time.Millisecond, func() error {
		out, err := tool(ctx, "", "ip", "-n", ns, "-d", "link", "show", port)
		if err != nil {
			return err
		}
		if !bytes.Contains(out, []byte("bridge_slave state forwarding")) {
			return fmt.Errorf("%s in %s does not forward", port, ns)
		}
		return nil
	})
}
