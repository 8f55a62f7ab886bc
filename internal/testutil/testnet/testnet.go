// Package testnet builds a virtualization node with guests and an outside host for tests with packets. Each of them is a network namespace.
package testnet

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// Port is the UDP port on which endpoints receive the datagrams of a Flow.
const Port = 7000

// Endpoint sends and counts numbered datagrams in one namespace.
type Endpoint struct {
	Name   string
	NS     Namespace
	V4, V6 netip.Addr
	UDP    *net.UDPConn

	mu  sync.Mutex
	got map[uint64]int // by flow
}

// Net is a virtualization node with its guests and an outside host:
//
//	blocked --vnet1--+
//	                br0 (host) --rt0-- routed (a guest without a bridge)
//	innocent -vnet2--+    |
//	                     up0 -- outside
//
// The host routes between 10.7 (bridge), 10.8 (routed) and 10.9 (outside), and fd07, fd08, fd09.
type Net struct {
	Host, Blocked, Innocent, Routed, Outside *Endpoint
	flows                                    atomic.Uint64
}

// New builds the network, and returns after packets pass on every path.
func New(t *testing.T) *Net {
	t.Helper()
	b := &Net{
		Host:     &Endpoint{Name: "host", V4: netip.MustParseAddr("10.7.0.1"), V6: netip.MustParseAddr("fd07::1")},
		Blocked:  &Endpoint{Name: "blocked", V4: netip.MustParseAddr("10.7.0.2"), V6: netip.MustParseAddr("fd07::2")},
		Innocent: &Endpoint{Name: "innocent", V4: netip.MustParseAddr("10.7.0.5"), V6: netip.MustParseAddr("fd07::5")},
		Routed:   &Endpoint{Name: "routed", V4: netip.MustParseAddr("10.8.0.2"), V6: netip.MustParseAddr("fd08::2")},
		Outside:  &Endpoint{Name: "outside", V4: netip.MustParseAddr("10.9.0.130"), V6: netip.MustParseAddr("fd09::8002")},
	}
	for _, e := range b.All() {
		e.NS, e.got = NewNamespace(t), make(map[uint64]int)
	}
	host := b.Host.NS
	host.Run("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1", "net.ipv6.conf.all.accept_dad=0",
		"net.ipv6.conf.default.accept_dad=0")
	host.RunInput(`link add br0 address 52:54:00:00:07:01 type bridge mcast_snooping 0
link set br0 up
addr add 10.7.0.1/24 dev br0
addr add fd07::1/64 dev br0 nodad
`, "ip", "-batch", "-")
	b.plug(b.Blocked, "vnet1", 2, "br0", "10.7.0.1/24", "fd07::1/64")
	b.plug(b.Innocent, "vnet2", 3, "br0", "10.7.0.1/24", "fd07::1/64")
	b.plug(b.Routed, "rt0", 4, "", "10.8.0.1/24", "fd08::1/64")
	b.plug(b.Outside, "up0", 5, "", "10.9.0.1/24", "fd09::1/64")
	for _, e := range b.All() {
		e.listen(t)
	}
	// Carriers come up, and bridge ports begin to forward, some time after the commands have returned.
	for _, f := range b.EveryPath() {
		wait.Until(t, "all paths are open", func() bool { f.Send(1); return f.To.Received(f.ID) > 0 })
	}
	return b
}

// All returns all endpoints.
func (b *Net) All() []*Endpoint {
	return []*Endpoint{b.Host, b.Blocked, b.Innocent, b.Routed, b.Outside}
}

// plug connects a guest by a pair of interfaces. All neighbour entries are permanent, so that no packet waits for ARP or neighbour
// discovery.
func (b *Net) plug(e *Endpoint, tap string, n int, master, gateway4, gateway6 string) {
	gw4, gw6 := netip.MustParsePrefix(gateway4), netip.MustParsePrefix(gateway6)
	mac, hostMAC := fmt.Sprintf("52:54:00:00:00:%02x", n), "52:54:00:00:07:01"
	host := fmt.Sprintf("link add %s type veth peer name eth0 address %s netns %s\n", tap, mac, e.NS.Path())
	if master != "" {
		host += fmt.Sprintf("link set %s master %s\n", tap, master)
	} else {
		hostMAC = fmt.Sprintf("52:54:00:00:08:%02x", n)
		host += fmt.Sprintf("link set %[1]s address %[2]s\naddr add %[3]s dev %[1]s\naddr add %[4]s dev %[1]s nodad\n", tap,
			hostMAC, gateway4, gateway6)
	}
	host += fmt.Sprintf("link set %s up\n", tap)
	dev := tap
	if master != "" {
		dev = master
	}
	host += fmt.Sprintf("neigh replace %[1]s lladdr %[2]s dev %[3]s nud permanent\nneigh replace %[4]s lladdr %[2]s dev %[3]s nud permanent\n",
		e.V4, mac, dev, e.V6)
	b.Host.NS.RunInput(host, "ip", "-batch", "-")
	var guest strings.Builder
	fmt.Fprintf(&guest, "addr add %s dev eth0\naddr add %s dev eth0 nodad\nlink set eth0 up\n",
		netip.PrefixFrom(e.V4, gw4.Bits()), netip.PrefixFrom(e.V6, gw6.Bits()))
	fmt.Fprintf(&guest, "route add default via %s\nroute add default via %s\n", gw4.Addr(), gw6.Addr())
	fmt.Fprintf(&guest, "neigh replace %[1]s lladdr %[2]s dev eth0 nud permanent\nneigh replace %[3]s lladdr %[2]s dev eth0 nud permanent\n",
		gw4.Addr(), hostMAC, gw6.Addr())
	if master != "" { // the two guests of the bridge
		for i, other := range []*Endpoint{b.Blocked, b.Innocent} {
			if other != e {
				fmt.Fprintf(&guest, "neigh replace %[1]s lladdr 52:54:00:00:00:%02[2]x dev eth0 nud permanent\nneigh replace %[3]s lladdr 52:54:00:00:00:%02[2]x dev eth0 nud permanent\n", other.V4, i+2, other.V6)
			}
		}
	}
	e.NS.RunInput(guest.String(), "ip", "-batch", "-")
}

func (e *Endpoint) listen(t *testing.T) {
	t.Helper()
	e.NS.Do(func() (err error) {
		e.UDP, err = net.ListenUDP("udp", &net.UDPAddr{Port: Port})
		return err
	})
	raw, err := e.UDP.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 32<<20)
	})
	done := make(chan struct{})
	t.Cleanup(func() { _ = e.UDP.Close(); <-done })
	go func() {
		defer close(done)
		b := make([]byte, 64)
		for {
			n, _, err := e.UDP.ReadFromUDPAddrPort(b)
			if err != nil {
				return
			}
			if n == 16 {
				e.mu.Lock()
				e.got[binary.BigEndian.Uint64(b)]++
				e.mu.Unlock()
			}
		}
	}()
}

// Received returns how many datagrams of a flow have arrived here.
func (e *Endpoint) Received(flow uint64) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.got[flow]
}

// Flow is a numbered stream of datagrams between two endpoints.
type Flow struct {
	ID       uint64
	From, To *Endpoint
	V6       bool
	Sent     int
}

func (f *Flow) String() string {
	family := "IPv4"
	if f.V6 {
		family = "IPv6"
	}
	return fmt.Sprintf("%s to %s over %s", f.From.Name, f.To.Name, family)
}

// Send sends n datagrams.
func (f *Flow) Send(n int) {
	to := f.To.V4
	if f.V6 {
		to = f.To.V6
	}
	var b [16]byte
	binary.BigEndian.PutUint64(b[:], f.ID)
	for range n {
		binary.BigEndian.PutUint64(b[8:], uint64(f.Sent))
		// A packet that the output hook drops comes back as EPERM. It counts as sent.
		_, _ = f.From.UDP.WriteToUDPAddrPort(b[:], netip.AddrPortFrom(to, Port))
		f.Sent++
	}
}

// Arrived waits until at least that many packets have arrived, and returns their number.
func (f *Flow) Arrived(t testing.TB, least int) int {
	t.Helper()
	wait.Until(t, fmt.Sprintf("%d packets arrived of %v", least, f), func() bool { return f.To.Received(f.ID) >= least })
	return f.To.Received(f.ID)
}

// Lost returns how many datagrams have not arrived.
func (f *Flow) Lost() int { return f.Sent - f.To.Received(f.ID) }

// Flow returns a new flow.
func (b *Net) Flow(from, to *Endpoint, v6 bool) *Flow {
	return &Flow{ID: b.flows.Add(1), From: from, To: to, V6: v6}
}

// EveryPath returns flows between all endpoints, in both directions, over IPv4 and over IPv6.
func (b *Net) EveryPath() []*Flow {
	var flows []*Flow
	for _, from := range b.All() {
		for _, to := range b.All() {
			if from != to {
				flows = append(flows, b.Flow(from, to, false), b.Flow(from, to, true))
			}
		}
	}
	return flows
}

// Check sends packets on every path. No packet from or to the endpoints in cut may arrive, and all others must.
func (b *Net) Check(t *testing.T, what string, cut ...*Endpoint) {
	t.Helper()
	const packets = 20
	flows := b.EveryPath()
	for _, f := range flows {
		f.Send(packets)
	}
	isCut := func(f *Flow) bool { return slices.Contains(cut, f.From) || slices.Contains(cut, f.To) }
	var lost []string
	if !wait.Reached(func() bool {
		lost = nil
		for _, f := range flows {
			if !isCut(f) && f.Lost() > 0 {
				lost = append(lost, fmt.Sprintf("%v: %d", f, f.Lost()))
			}
		}
		return len(lost) == 0
	}) {
		t.Errorf("%s: innocents lost packets: %s", what, strings.Join(lost, ", "))
	}
	for _, f := range flows {
		if n := f.To.Received(f.ID); isCut(f) && n > 0 {
			t.Errorf("%s: %v: %d packets leaked", what, f, n)
		}
	}
}

// Flood sends on all flows, about 3,000 packets per second each, until stop is called.
func Flood(flows ...*Flow) (stop func()) {
	end := make(chan struct{})
	var wg sync.WaitGroup
	for _, f := range flows {
		wg.Go(func() {
			tick := time.NewTicker(time.Millisecond)
			defer tick.Stop()
			for {
				select {
				case <-end:
					return
				case <-tick.C:
					f.Send(3)
				}
			}
		})
	}
	return func() {
		close(end)
		wg.Wait()
	}
}
