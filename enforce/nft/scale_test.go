package nft

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// guestElements returns the taps, hardware addresses and IP addresses of blocked guests.
func guestElements(from, to int) (list []enforce.Element) {
	for i := from; i < to; i++ {
		list = append(list,
			enforce.Element{Tap: fmt.Sprintf("tap%di0", i)},
			enforce.Element{MAC: fsm.MAC{0x52, 0x54, 1, 0, byte(i >> 8), byte(i)}},
			enforce.Element{Prefix: netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 9, byte(i >> 8), byte(i)}), 32)})
	}
	return list
}

// summed sets the checksum of an IPv4 header. br_netfilter drops packets without it.
func summed(packet []byte) []byte {
	var sum uint32
	for i := 0; i < 20; i += 2 {
		sum += uint32(binary.BigEndian.Uint16(packet[i:]))
	}
	binary.BigEndian.PutUint16(packet[10:], ^uint16(sum+sum>>16))
	return packet
}

// TestSlowAPacketCostsTheSameBesideAThousandGuests alternately sends frames of an unblocked guest beside 1, 100 and 1,000 blocked ones.
// Only figures of the same round are compared, because a shared core can be twice as fast for a moment. The median round counts.
//
//test:norace it would take too long with the race detector
func TestSlowAPacketCostsTheSameBesideAThousandGuests(t *testing.T) {
	host, from, _ := benchBridge(t)
	k := adopted(t, host)
	var socket int
	from.Do(func() (err error) { socket, err = packetSocket("eth0"); return err })
	t.Cleanup(func() { _ = unix.Close(socket) })
	f := frame(0, summed(ip4(0, make([]byte, 64))), 0x0800)
	measure := func() time.Duration {
		const frames = 1_000
		best := time.Hour
		for range 5 {
			begin := time.Now()
			for range frames {
				_, _ = unix.Write(socket, f)
			}
			best = min(best, time.Since(begin)/frames)
		}
		return best
	}
	beside := []int{1, 100, 1_000}
	var ratios []float64
	have, index := 0, uint64(0)
	for range 10 {
		cost := map[int]time.Duration{}
		for _, guests := range beside {
			index++
			apply(t, k, index, guestElements(have, guests), guestElements(guests, have))
			have, cost[guests] = guests, measure()
		}
		t.Logf("figure: a frame from guest to guest, by the number of blocked guests: %v", cost)
		ratios = append(ratios, float64(cost[1_000])/float64(cost[1]))
	}
	if slices.Sort(ratios); ratios[len(ratios)/2] > 2 {
		t.Errorf("beside 1,000 blocked guests, a frame costs this many times as much as beside one: %.1f", ratios)
	}
}

// TestATapThatComesBackIsBlocked: sets have interfaces by name. So a tap that is deleted and created again is blocked from its first frame,
// without any action of the agent.
func TestATapThatComesBackIsBlocked(t *testing.T) {
	host, from, to := benchBridge(t)
	k := adopted(t, host)
	var in int
	to.Do(func() (err error) { in, err = packetSocket("eth0"); return err })
	t.Cleanup(func() { _ = unix.Close(in) })
	// None of the guest's addresses is blocked, only its tap.
	f := frame(0, summed(ip4(0, make([]byte, 64))), 0x0800)
	send := func() {
		var out int
		from.Do(func() (err error) { out, err = packetSocket("eth0"); return err })
		defer func() { _ = unix.Close(out) }()
		for range 100 {
			_, _ = unix.Write(out, f)
		}
	}
	send()
	if n := countFrames(in, f, 100, true); n != 100 {
		t.Fatalf("%d of 100 frames arrive before the block", n)
	}
	apply(t, k, 1, elements(tap("vnet1")), nil)
	send()
	for range 3 {
		host.Run("ip", "link", "del", "vnet1")
		host.RunInput(fmt.Sprintf("link add vnet1 type veth peer name eth0 address 52:54:00:00:00:02 netns %s\nlink set vnet1 master br0 up\n",
			from.Path()), "ip", "-batch", "-")
		from.Run("ip", "link", "set", "eth0", "up")
		send()
	}
	if n := countFrames(in, f, 1, false); n != 0 {
		t.Errorf("%d frames of a tap that came back arrive", n)
	}
	apply(t, k, 2, nil, elements(tap("vnet1")))
	send()
	if n := countFrames(in, f, 100, true); n != 100 {
		t.Errorf("%d of 100 frames arrive after the block was lifted", n)
	}
}

// The state of a list and its enforcement together need at most 64 bytes of this process per entry, for IPv4 and IPv6.
func TestSlowListsAreSmall(t *testing.T) {
	for _, family := range []int{4, 6} {
		const entries = 200_000
		n := newNetNS(t)
		heap := func() uint64 {
			var m runtime.MemStats
			runtime.GC()
			runtime.GC()
			runtime.ReadMemStats(&m)
			return m.HeapAlloc
		}
		before := heap()
		s := newListState(t)
		list := make([]netip.Prefix, 0, entries)
		for i := range entries {
			a := [16]byte{0x20, 1, byte(i >> 16), byte(i >> 8), byte(i)}
			p := netip.PrefixFrom(netip.AddrFrom16(a), 64-i%8)
			if family == 4 {
				p = netip.PrefixFrom(netip.AddrFrom4([4]byte{20, byte(i >> 13), byte(i >> 5), byte(i << 3)}), 32-i%3)
			}
			list = append(list, p.Masked())
		}
		s.put("feed", list)
		s.block("feed", fsm.Both)
		k := openLists(t, n)
		bring(t, k, s.change())
		l, _, _ := s.store.View().List("feed")
		perEntry := float64(int64(heap()-before)) / float64(l.Size)
		t.Logf("IPv%d: %.1f bytes an entry", family, perEntry)
		if l.Size != entries || perEntry > 64 {
			t.Errorf("IPv%d: %.1f bytes for each of %d entries, want at most 64", family, perEntry, l.Size)
		}
		runtime.KeepAlive(k)
		runtime.KeepAlive(s)
	}
}
