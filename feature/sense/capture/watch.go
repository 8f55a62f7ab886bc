package capture

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/internal/linux/netdump"
	"github.com/palisade/palisade/internal/util/supervise"
)

// Point is a place on the path of a VM's packets.
type Point uint8

// The points at which a Watch captures. Packet sockets see a received packet before nftables does, and a sent one afterwards.
const (
	Sent      Point = iota // from the VM, before blocks act
	Arrived                // for the VM, where the packet entered the node, before blocks act
	Delivered              // to the VM, after blocks have acted
)

// Guest says how to recognise the packets of a VM.
type Guest struct {
	Interfaces []Interface
	// MACs and Addresses identify packets for the VM where they enter the node. No other VM of the node may have them. Addresses count only
	// in packets that the node routes.
	MACs      [][6]byte
	Addresses []netip.Prefix
}

// Interface is an interface of the host that leads to a VM.
type Interface struct {
	Name      string
	MAC       [6]byte      // of the VM; zero if all frames on the interface are for the VM
	Addresses []netip.Addr // of the VM, if it shares the interface with others
}

// Sample is a captured IP packet. Only its headers are kept.
type Sample struct {
	Packet
	Transport Transport
	Point     Point
	Weight    int // the number of packets that it stands for
}

// Length returns the size of the whole packet in bytes, with an Ethernet header.
func (p *Packet) Length() int { return p.info.Length }

// Watched is the result of a Watch.
type Watched struct {
	Began, Ended time.Time
	Samples      []Sample
	Lost         uint64 // estimate of the packets for which there was no room
	// Macvtap is set if an interface is one. Its socket sees Sent packets only after blocks have acted, and Delivered ones before.
	Macvtap bool
	Removed bool // an interface went down or was removed: the VM has stopped or migrated
}

// Watch captures the packets of a VM in both directions, also those that blocks drop. Its time and memory do not grow with the packet rate.
type Watch struct {
	began   time.Time
	sockets []*socket
	macvtap bool
}

// StartWatch begins to capture. The caller must then call Run. It must be called in the network namespace of the interfaces, and needs
// CAP_NET_RAW.
func StartWatch(g Guest) (_ *Watch, err error) {
	links, err := netdump.Whole(netlink.LinkList)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("list the interfaces: %w", err)
	}
	w := &Watch{}
	defer func() {
		if err != nil {
			for _, s := range w.sockets {
				s.ring.Close()
			}
		}
	}()
	for _, i := range g.Interfaces {
		at := slices.IndexFunc(links, func(l netlink.Link) bool { return l.Attrs().Name == i.Name })
		if at < 0 {
			return nil, fmt.Errorf("the interface %s does not exist", i.Name)
		}
		w.macvtap = w.macvtap || isMacvtap(links[at])
		for _, point := range []Point{Sent, Delivered} {
			s, err := openAtGuest(links[at], i, point)
			if err != nil {
				return nil, err
			}
			w.sockets = append(w.sockets, s)
		}
	}
	if len(g.MACs)+len(g.Addresses) > 0 {
		s, err := openAtEntry(links, g)
		if err != nil {
			return nil, err
		}
		w.sockets = append(w.sockets, s)
	}
	for _, s := range w.sockets {
		s.newDrops() // of packets from before its filter was set
	}
	w.began = time.Now()
	return w, nil
}

// Run captures until some time after StartWatch, or until ctx ends, and closes the sockets.
func (w *Watch) Run(ctx context.Context, length time.Duration) (*Watched, error) {
	defer w.close(ctx)
	end := w.began.Add(length)
	ctx, stop := context.WithDeadline(ctx, end)
	defer stop()
	// All sockets end at the same time, so that a packet is counted at each of its points or at none.
	ended := sync.OnceValue(func() time.Time {
		if now := time.Now(); now.Before(end) {
			return now
		}
		return end
	})
	failures := make([]error, len(w.sockets))
	var readers sync.WaitGroup
	for i, s := range w.sockets {
		readers.Go(func() {
			defer supervise.Recover(ctx)
			failures[i] = s.read(ctx, newPace(w.began, end), ended)
		})
	}
	readers.Wait()
	out := &Watched{Began: w.began, Ended: ended(), Macvtap: w.macvtap}
	for _, s := range w.sockets {
		out.Samples = append(out.Samples, s.samples...)
		out.Lost += s.lost
		out.Removed = out.Removed || s.removed
	}
	return out, errors.Join(failures...)
}

func (w *Watch) close(ctx context.Context) {
	var all sync.WaitGroup
	for _, s := range w.sockets {
		all.Go(func() { // each waits for the kernel for some milliseconds
			defer supervise.Recover(ctx)
			s.ring.Close()
		})
	}
	all.Wait()
}

// WritePcap writes the samples as a file for tcpdump and Wireshark. A packet that was captured at two points is written once.
func (w *Watched) WritePcap(to io.Writer) error {
	type conversation struct {
		source, destination netip.Addr
		transport           Transport
	}
	of := func(s *Sample) conversation { return conversation{s.Source, s.Destination, s.Transport} }
	arrived := map[conversation]bool{}
	for i := range w.Samples {
		if s := &w.Samples[i]; s.Point == Arrived {
			arrived[of(s)] = true
		}
	}
	var c Capture
	for i := range w.Samples {
		if s := &w.Samples[i]; s.Point != Delivered || !arrived[of(s)] {
			c.Packets = append(c.Packets, s.Packet)
		}
	}
	slices.SortStableFunc(c.Packets, func(a, b Packet) int { return a.info.Timestamp.Compare(b.info.Timestamp) })
	return c.WritePcap(to)
}
