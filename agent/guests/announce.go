// Package guests knows which VMs run on this node, which of them are arriving, and which host interface belongs to which VM.
package guests

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/packetsock"
	"github.com/palisade/palisade/internal/util/loop"
)

// Announcer announces guests to bridges and switches once their hardware addresses are no longer blocked. A guest that migrates while it
// is blocked announces itself in vain, because its frames are dropped. Without the announcer its peers would send to its old node until
// the guest sends something or their caches expire.
type Announcer struct {
	log     *slog.Logger
	node    string
	view    func() *fsm.View
	kernel  Kernel
	forward func(tap string, mac fsm.MAC, ifDue condition) error // announce, except in tests

	wake  chan struct{}
	mu    sync.Mutex // guards below
	freed []fsm.MAC
}

// condition calls a function unless that is no longer wanted.
type condition func(func() error) error

// NewAnnouncer creates the announcer of a node, which does nothing before Run.
func NewAnnouncer(log *slog.Logger, node string, view func() *fsm.View, k Kernel) *Announcer {
	return &Announcer{log: log, node: node, view: view, kernel: k, forward: announce, wake: make(chan struct{}, 1)}
}

// Freed tells Run to announce these addresses, which the kernel no longer blocks. It returns at once.
func (a *Announcer) Freed(macs []fsm.MAC) {
	a.mu.Lock()
	a.freed = append(a.freed, macs...)
	a.mu.Unlock()
	loop.Wake(a.wake)
}

// Run announces until ctx ends.
func (a *Announcer) Run(ctx context.Context) error {
	var rounds sync.WaitGroup
	defer rounds.Wait()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-a.wake:
			macs := map[fsm.MAC]struct{}{}
			a.mu.Lock()
			for _, m := range a.freed {
				macs[m] = struct{}{}
			}
			a.freed = nil
			a.mu.Unlock()
			rounds.Go(func() { a.rounds(ctx, macs) })
		}
	}
}

// rounds announces the addresses several times. Before each time it finds out which of them are still on this node and not blocked, because
// guests come and go and may be blocked again.
func (a *Announcer) rounds(ctx context.Context, macs map[fsm.MAC]struct{}) {
	// Another node drops the first announcements if it lifts the block some milliseconds later. The last one is for a guest that was just
	// arriving when its block was lifted.
	for _, pause := range []time.Duration{0, 100 * time.Millisecond, 400 * time.Millisecond, 1500 * time.Millisecond} {
		if !loop.Sleep(ctx, pause) {
			return
		}
		for vm, nics := range a.kernel.Guests() {
			for _, n := range nics {
				if _, freed := macs[n.MAC]; !freed || n.Tap == "" || ctx.Err() != nil {
					continue
				}
				if err := a.once(vm, n); err != nil {
					a.log.Warn("can't announce a VM to the bridges; they learn its port when it sends something", "tap", n.Tap,
						"mac", n.MAC, "err", err)
				}
			}
		}
	}
}

// once announces a NIC, if its VM runs here and it is not blocked. It checks that twice, because announce can wait many seconds for the
// kernel's lock on interfaces. No block waits with it.
func (a *Announcer) once(vm string, n fsm.NIC) error {
	ifDue := func(f func() error) error {
		// A migrating guest announces itself at its destination. A late announcement by the node that it leaves would misdirect its
		// traffic. An announcement for a guest that uses the address of a node or of a protected VM would misdirect theirs.
		view := a.view()
		known, ok := view.VM(vm)
		if _, foreign := view.ProtectedMACs()[n.MAC]; !ok || known.State != fsm.VMRunning || known.Node != a.node || foreign {
			return nil
		}
		return a.kernel.UnlessBlocked(n.MAC, f)
	}
	due := false
	if err := ifDue(func() error { due = true; return nil }); err != nil || !due {
		return err
	}
	return a.forward(n.Tap, n.MAC, ifDue)
}

// announce makes the bridge of a tap forward frames for the address to the tap. Then it broadcasts a RARP request from the bridge, as QEMU
// does at the end of a migration: from its source address, all other bridges and switches learn to forward such frames to this node. Taps
// without a Linux bridge (routed, Open vSwitch) are left alone. The request is sent through ifDue.
func announce(tap string, mac fsm.MAC, ifDue condition) error {
	port, err := netlink.LinkByName(tap)
	if err != nil {
		return fmt.Errorf("find interface %s: %w", tap, err)
	}
	master := port.Attrs().MasterIndex
	if master == 0 {
		return nil
	}
	if bridge, err := netlink.LinkByIndex(master); err != nil {
		return fmt.Errorf("find the bridge of %s: %w", tap, err)
	} else if bridge.Type() != "bridge" {
		return nil
	}
	due := false // the lookups can have waited for seconds
	if err := ifDue(func() error { due = true; return nil }); err != nil || !due {
		return err
	}
	// A bridge does not learn addresses from frames that the host itself sends through it.
	if err := netlink.NeighSet(&netlink.Neigh{
		LinkIndex: port.Attrs().Index, Family: unix.AF_BRIDGE, HardwareAddr: mac[:],
		State: unix.NUD_REACHABLE, Flags: unix.NTF_MASTER | unix.NTF_USE,
	}); err != nil {
		return fmt.Errorf("forward %v to %s: %w", mac, tap, err)
	}
	return packetsock.WithSender(master, func(send func([]byte) error) error {
		return ifDue(func() error { return send(rarp(mac)) })
	})
}

// rarp is a reverse ARP request of a host for itself (RFC 903), padded to the minimum length of a frame.
func rarp(mac fsm.MAC) []byte {
	return slices.Concat(
		[]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, mac[:], []byte{unix.ETH_P_RARP >> 8, unix.ETH_P_RARP & 0xff},
		[]byte{0, 1, 8, 0, 6, 4, 0, 3}, // Ethernet, IPv4, reverse request
		mac[:], make([]byte, 4), mac[:], make([]byte, 4), make([]byte, 18),
	)
}
