package guests

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent/enforcing"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

const (
	scaleVMs    = 100_000
	scaleBlocks = 10_000
	scaleTaps   = 1_000
	scaleFresh  = 100 // further taps, which come up one by one
)

// scaleMAC returns the address of a VM's interface. The first scaleBlocks VMs are blocked, among them all whose taps this test creates.
func scaleMAC(i int) fsm.MAC { return fsm.MAC{0x52, 0x54, 0, byte(i >> 16), byte(i >> 8), byte(i)} }

// timedKernel records when each tap was read back from the kernel.
type timedKernel struct {
	*nft.Kernel
	mu    sync.Mutex
	since map[string]time.Time
}

func (k *timedKernel) Apply(ctx context.Context, d enforce.Delta) error {
	err := k.Kernel.Apply(ctx, d)
	now := time.Now()
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, el := range d.Add {
		if el.Tap != "" && err == nil {
			k.since[el.Tap] = now
		}
	}
	return err
}

func (k *timedKernel) present(tap string) (time.Time, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	at, ok := k.since[tap]
	return at, ok
}

// TestSlowANodeWithAThousandGuests checks that every new tap gets into the kernel of a node with a thousand guests, with 100,000 VMs and
// 10,000 blocks in the state. test/bench/node.go runs it and reports the logged times that begin with "figure:".
//
//test:norace it would take too long with the race detector
func TestSlowANodeWithAThousandGuests(t *testing.T) {
	b := newBench(t)
	ns := nstest.New(t)
	fd, err := unix.Open("/run/netns/"+ns.Name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Close(fd) }()
	kernel, err := nft.Open(nft.Options{NetNS: fd})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = kernel.Close() }()
	present, err := kernel.Adopt(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	fillFleet(b)
	k := &timedKernel{Kernel: kernel, since: map[string]time.Time{}}
	close(b.caughtUp)
	e := enforcing.New(enforcing.Options{
		Node: "n1", Store: b.store, CaughtUp: b.caughtUp, Kernel: k, Adopted: present, Registry: prometheus.NewRegistry(),
		Logger: slog.New(slog.DiscardHandler),
	})
	e.Begin()
	links := links.New(slog.New(slog.DiscardHandler))
	seen := newSeenLinks(links)
	binder := NewBinder(b.store, links, e.SetLocal)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = e.Run(ctx) })
	wg.Go(func() { _ = binder.Run(ctx) })
	defer wg.Wait()
	defer cancel()
	b.eventually("the fleet's blocks are in the kernel", func() bool { index, _ := e.Standing(); return index >= b.store.View().Index() })
	wg.Go(func() { _ = ns.Do(func() error { return links.Run(ctx) }) })
	<-links.Listed()

	// The taps come up in four parts of 250. If the cost of a tap grew with the number of taps, the last part would take seven times as long
	// as the first.
	var parts []time.Duration
	for part := range 4 {
		begin := time.Now()
		from := part * scaleTaps / 4
		makeTaps(t, ns, from, from+scaleTaps/4)
		b.eventually("all of them are in the kernel", func() bool {
			for i := from; i < from+scaleTaps/4; i++ {
				if _, ok := k.present(scaleTap(i)); !ok {
					return false
				}
			}
			return true
		})
		parts = append(parts, time.Since(begin))
	}
	t.Logf("figure: first 250 of %d taps that come up, made and enforced: %v", scaleTaps, parts[0])
	t.Logf("figure: last 250 of them: %v", parts[3])

	var after []time.Duration
	for i := scaleTaps; i < scaleTaps+scaleFresh; i++ {
		makeTaps(t, ns, i, i+1)
		b.eventually("the tap is in the kernel", func() bool { _, ok := k.present(scaleTap(i)); return ok })
		at, _ := k.present(scaleTap(i))
		after = append(after, at.Sub(seen.at(scaleTap(i))))
	}
	slices.Sort(after)
	t.Logf("figure: link event to read-back beside %d guests, median: %v", scaleTaps, after[len(after)/2])
	t.Logf("figure: link event to read-back, worst of %d: %v", len(after), after[len(after)-1])
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	t.Logf("heap with %d VMs, %d blocks, %d guests: %d MiB", scaleVMs, scaleBlocks, scaleTaps+scaleFresh, m.HeapAlloc>>20)
}

func scaleTap(i int) string { return fmt.Sprintf("vnet%d", i) }

// fillFleet creates the VMs on other nodes, with one MAC address each, and blocks the first ones.
func fillFleet(b *bench) {
	b.t.Helper()
	const batch = 1_000
	for from := 0; from < scaleVMs; from += batch {
		var ops []fsm.Op
		for i := from; i < from+batch; i++ {
			id := fmt.Sprintf("vm-%06d", i)
			ops = append(ops, fsm.ObserveVM{ID: id, Name: id, Kind: "kvm", Node: fmt.Sprintf("n%d", 2+i%999), Phase: fsm.PhaseRunning, Epoch: 1,
				NICs: []fsm.NIC{{MAC: scaleMAC(i)}}})
			if i < scaleBlocks {
				ops = append(ops, fsm.AddBlock{Target: fsm.Target{VM: id}})
			}
		}
		b.apply(fsm.Batch{Ops: ops})
	}
}

// makeTaps creates taps as libvirt does: with the guest's hardware address, except for the first byte.
func makeTaps(t *testing.T, ns nstest.NS, from, to int) {
	t.Helper()
	err := ns.Do(func() error {
		for i := from; i < to; i++ {
			tap := &netlink.Tuntap{LinkAttrs: netlink.LinkAttrs{Name: scaleTap(i)}, Mode: netlink.TUNTAP_MODE_TAP}
			if err := netlink.LinkAdd(tap); err != nil {
				return err
			}
			mac := ofTap(scaleMAC(i))
			if err := netlink.LinkSetHardwareAddr(tap, mac[:]); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// seenLinks records when the link monitor reported the address of each tap.
type seenLinks struct {
	mu   sync.Mutex
	when map[string]time.Time
}

func newSeenLinks(m *links.Monitor) *seenLinks {
	s := &seenLinks{when: map[string]time.Time{}}
	m.Subscribe(func(changes []links.Change) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, c := range changes {
			if tellsGuest(c.Now) && !tellsGuest(c.Before) {
				s.when[c.Now.Name] = time.Now()
			}
		}
	})
	return s
}

func (s *seenLinks) at(tap string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.when[tap]
}
