package routes

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/testnet"
)

// newNode returns a namespace whose interfaces eth0 and eth1 have the indexes 100 and 101.
func newNode(t *testing.T, lines ...string) testnet.Namespace {
	t.Helper()
	ns := testnet.NewNamespace(t)
	ip(ns, "link set lo up", "link add eth0 index 100 type veth peer name eth1 index 101",
		"link set eth0 addrgenmode none", "link set eth1 addrgenmode none", "link set eth0 up", "link set eth1 up",
		"addr add 10.0.0.9/24 dev eth0", "addr add fd00::9/64 dev eth0 nodad", "addr add 10.0.1.9/24 dev eth1")
	ip(ns, lines...)
	return ns
}

func ip(ns testnet.Namespace, lines ...string) {
	ns.RunInput(strings.Join(lines, "\n")+"\n", "ip", "-batch", "-")
}

func manyRoutes(network, count int) (lines []string) {
	for i := range count {
		lines = append(lines, fmt.Sprintf("route add 172.%d.%d.%d via 10.0.0.1", network, i/256, i%256))
	}
	return lines
}

// gateways lists the gateways of hops, with a star if their value is true.
func gateways(hops map[Hop]bool) string {
	var list []string
	for hop, marked := range hops {
		if marked && hop.Gateway.IsValid() {
			list = append(list, hop.Gateway.String()+"*")
		} else if hop.Gateway.IsValid() {
			list = append(list, hop.Gateway.String())
		}
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

func TestEach(t *testing.T) {
	ns := newNode(t, "route add 0.0.0.0/0 via inet6 fd00::1 table 1000 metric 7",
		"route add 192.0.2.0/24 table 1000 nexthop via 10.0.0.2 nexthop via 10.0.1.2",
		"nexthop add id 1 via fd00::2 dev eth0", "route add 2001:db8::/48 nhid 1 table 1000")
	const first, multipath, ipv6 = "0.0.0.0/0 7 [{100 fd00::1}];", "192.0.2.0/24 0 [{100 10.0.0.2} {101 10.0.1.2}];",
		"2001:db8::/48 1024 [{100 fd00::2}];"
	for _, c := range []struct {
		filter Filter
		more   bool
		want   string
	}{
		{Filter{Table: 1000}, true, first + multipath + ipv6},
		{Filter{Table: 1000}, false, first},
		{Filter{Table: 1000, Link: 101}, true, multipath},
		{Filter{Table: 1000, Family: unix.AF_INET6}, true, ipv6},
		{Filter{Table: 1001}, true, ""},
	} {
		var got strings.Builder
		ns.Do(func() error {
			return Each(c.filter, func(r *Route) bool {
				fmt.Fprintf(&got, "%v %d %v;", r.To, r.Metric, r.Hops)
				return c.more
			})
		})
		if got.String() != c.want {
			t.Errorf("%+v: got %s", c, &got)
		}
	}
}

func TestEachDoesNotAllocateForEachRoute(t *testing.T) {
	newNode(t, manyRoutes(16, 2000)...).Do(func() (err error) {
		if n := testing.AllocsPerRun(1, func() { err = Each(Filter{}, func(*Route) bool { return true }) }); n > 200 {
			t.Errorf("%v allocations for 2,000 routes", n)
		}
		return err
	})
}

func TestToward(t *testing.T) {
	ns := newNode(t, "route add 192.0.0.0/16 via 10.0.0.1", "route add 192.0.2.0/24 nexthop via 10.0.0.2 nexthop via 10.0.1.2",
		"rule add from 10.0.0.9 lookup 7", "route add 192.0.2.0/24 via 10.0.0.3 table 7", "route add 192.0.2.0/24 via 10.0.0.4 table 8",
		"route add 2001:db8::/48 nexthop via fd00::1 nexthop via fd00::2")
	ns.Do(func() error {
		a := netip.MustParseAddr
		hops, err := Toward(a("10.0.0.9"), []netip.Addr{a("198.51.100.1"), a("192.0.2.1"), a("2001:db8::1")})
		if got, want := gateways(hops), "10.0.0.2* 10.0.0.3* 10.0.1.2* fd00::1* fd00::2*"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		return err
	})
}

func TestTracker(t *testing.T) {
	const count = 1000
	ns := newNode(t, manyRoutes(16, count)...)
	synctest.Test(t, func(t *testing.T) {
		var tracker Tracker
		defer func() { _ = tracker.Close() }()
		check := func(when, want string) {
			t.Helper()
			ns.Do(func() error {
				s, err := tracker.Summary()
				if got := gateways(s.Hops); got != want {
					t.Errorf("%s: %s, want %s", when, got, want)
				}
				return err
			})
		}
		check("at first", "10.0.0.1")
		ip(ns, "route add default via 10.0.1.1", "route add 192.0.2.0/24 via 10.0.1.1", "route add 2001:db8::/48 via fd00::1")
		check("new hops need no dump", "10.0.0.1 10.0.1.1* fd00::1")

		ip(ns, "addr flush dev eth1") // removes its routes without a notification
		time.Sleep(count * PausePerRoute / 2)
		check("before a dump is due", "10.0.0.1 10.0.1.1* fd00::1")
		for range 2 {
			time.Sleep(2 * count * PausePerRoute)
			ns.Do(func() error { _, err := tracker.Summary(); return err })
		}
		check("after two dumps", "10.0.0.1 fd00::1")

		if err := unix.SetsockoptInt(tracker.notifications.fd, unix.SOL_SOCKET, unix.SO_RCVBUF, 1); err != nil {
			t.Fatal(err)
		}
		ip(ns, append(manyRoutes(17, 100), "route add 192.0.2.0/24 via 10.0.0.2")...)
		check("a notification is lost", "10.0.0.1 fd00::1")
		time.Sleep(2 * count * pauseAfterLoss)
		check("soon afterwards", "10.0.0.1 10.0.0.2 fd00::1")

		ip(ns, "route add default via 10.0.0.2")
		check("a customer announces a default route", "10.0.0.1 10.0.0.2* fd00::1")
		ip(ns, "route del default via 10.0.0.2")
		time.Sleep(2 * count * pauseAfterLoss)
		check("soon after it was withdrawn", "10.0.0.1 10.0.0.2 fd00::1")
	})
}
