package placement

import (
	"log/slog"
	"net"
	"net/netip"
	"testing"

	"github.com/palisade/palisade/apphost/entryhost"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// TestAFrontReportsItsFirstBackAtOnce: until the fleet knows of it, "app run" waits, although visitors have answers.
func TestAFrontReportsItsFirstBackAtOnce(t *testing.T) {
	ns, reports := nstest.New(t), 0
	key, err := hostapi.NewPrivateKey()
	if err != nil {
		t.Fatal(err)
	}
	f := newProxies(t.TempDir(), slog.Default(), func() { reports++ })
	ns.IP("link set lo up")
	ns.IP("link add pub type veth peer name other")
	ns.IP("link set pub up")
	ns.IP("route add default dev pub")
	order := func(backs ...hostapi.BackPeer) int {
		t.Helper()
		reports = 0
		w := Proxy{Key: key.Bytes(), Front: hostapi.Front{ID: "f1", App: "shop", Listen: "127.0.0.1:8001", Tunnel: 51820, Backs: backs,
			Addresses: []netip.Prefix{netip.MustParsePrefix("10.77.1.1/24")},
			Egress: hostapi.Egress{DNS: netip.MustParseAddr("10.77.0.53"), Resolver: netip.MustParseAddr("192.0.2.53"),
				Rate: 1 << 20, Open: 100}}}
		f.set(Orders{Fronts: []Proxy{w}})
		if err := ns.Do(func() error { f.apply(t.Context(), f.want); return nil }); err != nil {
			t.Fatal(err)
		}
		if p := f.places(0); len(p) != 1 || p[0].State != hostapi.Running {
			t.Fatalf("the front is %+v", p)
		}
		return reports
	}
	t.Cleanup(func() { _ = ns.Do(func() error { f.apply(t.Context(), Orders{}); return nil }) })
	ns.IP("link add " + entryhost.DevicePrefix + "left type veth peer name of-a-crash")
	order()
	if err := ns.Do(func() error {
		if _, err := net.InterfaceByName(entryhost.DevicePrefix + "left"); err == nil {
			t.Error("a device that an earlier process has left is still there")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	back := hostapi.BackPeer{ID: "b1", Key: hostapi.Key{1}, Port: 8080, Addresses: []netip.Addr{netip.MustParseAddr("10.77.1.10")}}
	if n := order(back); n != 1 {
		t.Errorf("the first back made %d reports, want 1", n)
	}
	if n := order(back); n != 0 {
		t.Errorf("the same orders again made %d reports, want none", n)
	}
}
