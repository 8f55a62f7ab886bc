package antispoof

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

const macNeighbour = "52:54:00:00:00:03"

func frameFrom(mac, address string) []byte {
	return frameOf(everybody, mac, ether4, inIP4(address, "10.7.0.255", 253, []byte("palisade")...)...)
}

// twoGuests returns a node on which vnet1 and vnet2 are checked, and send nothing by themselves.
func twoGuests(t *testing.T) (*testnet.Net, *bed) {
	n := testnet.New(t)
	n.Host.NS.Run("sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=0", "net.bridge.bridge-nf-call-ip6tables=0",
		"net.bridge.bridge-nf-call-arptables=0")
	for _, guest := range []*testnet.Endpoint{n.Blocked, n.Innocent} {
		guest.NS.Run("sysctl", "-qw", "net.ipv6.conf.all.disable_ipv6=1")
	}
	b := antiSpooferOf(t, n.Host.NS)
	b.add("vnet1", macOwn, "10.7.0.2/32", "fd07::2", "10.7.8.0/24", "fd07:8::/64")
	b.add("vnet2", macNeighbour, "10.7.0.5/32")
	b.sync()
	return n, b
}

// awaitSources waits until a VM's report has sources with these labels, and returns it.
func (b *bed) awaitSources(vm string, labels ...string) (r *nodeReport) {
	b.t.Helper()
	wait.Succeeds(b.t, "the sources are listed", func() error {
		b.count(b.t.Context())
		r = b.Report(b.t.Context(), vm)
		for _, label := range labels {
			if !slices.ContainsFunc(r.Sources, func(s spoofedSource) bool { return s.label() == label }) {
				return fmt.Errorf("%s is missing in %+v", label, r.Sources)
			}
		}
		return nil
	})
	return r
}

func TestReportModePassesAndCountsWhatOnDrops(t *testing.T) {
	n, b := twoGuests(t)
	w := newWireTap(t, n.Blocked, n.Innocent)
	arrivals := func(mode fsm.AntiSpoofing) int {
		vm, _ := b.state.View().VM("vnet1")
		b.state.Apply(fsm.DeclareVM{ID: vm.ID, Addresses: vm.Declared, SourceGuard: mode})
		b.sync()
		for _, s := range spoofs() {
			w.send(s.frame)
		}
		return len(w.arrived(w.send(frameFrom(macOwn, "10.7.0.2"))))
	}
	if unchecked, reported := arrivals(fsm.SourceOff), arrivals(fsm.SourceReport); reported != unchecked {
		t.Errorf("%d frames arrive in report mode, and %d without anti-spoofing", reported, unchecked)
	}
	r := b.awaitSources("vnet1", macOther, "10.7.0.7", "10.7.0.1", "fd07::7", "fd07::1", "DHCP server replies", "VLAN tags",
		"router advertisements or redirects", "other protocols or unreadable packets")
	vm, _ := b.state.View().VM("vnet1")
	if b.state.View().SourceGuarded(vm) || r.MACs || r.Addresses || r.Packets > 0 || r.Sources[0].Dropped {
		t.Errorf("report mode counts as protection: %+v", r)
	}
	back := newWireTap(t, n.Innocent, n.Blocked)
	if forged := back.send(frameFrom(macNeighbour, "10.7.0.9")); back.arrived(back.send(frameFrom(macNeighbour, "10.7.0.5")))[forged] {
		t.Error("one VM's report mode lets another forge addresses")
	}
	w.drain()
	arrivals(fsm.SourceOn)
	if r = b.awaitSources("vnet1"); r.Packets != r.Reported.Packets || !r.Sources[0].Dropped {
		t.Errorf("the same frames are not dropped as they were reported: %+v", r)
	}
	if err := b.tables.Check(t.Context()); err != nil {
		t.Errorf("recorded sources count as another program's change: %v", err)
	}
	n.Host.NS.ReloadRuleset()
}

func TestAFloodOfSourcesDisplacesNoOtherVMs(t *testing.T) {
	n, b := twoGuests(t)
	flood, quiet := newWireTap(t, n.Blocked, n.Innocent), newWireTap(t, n.Innocent, n.Blocked)
	quiet.send(frameFrom(macNeighbour, "10.7.0.77"))
	began := time.Now()
	for i := range 5000 {
		flood.send(frameFrom(fmt.Sprintf("02:00:00:00:%02x:%02x", i>>8, i&255), fmt.Sprintf("10.99.%d.%d", i>>8, i&255)))
	}
	admitted := maxSources + int(time.Since(began).Minutes()*maxSources) + 1
	quiet.send(frameFrom(macVRRP, "10.7.0.78"))
	if r := b.awaitSources("vnet2", "10.7.0.77", "10.7.0.78", macVRRP); len(r.Sources) != 3 || r.Packets != 2 {
		t.Errorf("the quiet VM has %+v", r)
	}
	if r := b.Report(t.Context(), "vnet1"); len(r.Sources) != 2*maxSources {
		t.Errorf("the flooding VM has %d sources, want %d", len(r.Sources), 2*maxSources)
	}
	for set, elements := range b.readings {
		if len(elements) > admitted+2 {
			t.Errorf("the kernel's set %s has %d elements", set, len(elements))
		}
	}
}

func TestHistoryIsBounded(t *testing.T) {
	h, now := history{}, time.Now()
	h.add(spoofedSource{Kind: kindMAC, MAC: macVRRP, Packets: 5, LastSeen: now})
	for i := range 100 {
		h.add(spoofedSource{Kind: kindAddress, Address: fmt.Sprint("10.0.0.", i), Packets: 1, LastSeen: now})
		h.add(spoofedSource{Kind: kindAddress, Address: "10.1.1.1", Packets: 1, LastSeen: now})
	}
	if got := h.list(&binding{}, now); len(got) != maxSources+1 || got[0].Packets != 100 || got[1].MAC != macVRRP {
		t.Errorf("got %+v", got)
	}
	if got := h.list(&binding{}, now.Add(sourceLifetime+time.Second)); len(got) > 0 {
		t.Errorf("old sources stay: %+v", got)
	}
}

func TestABuyerInheritsNoModeAndNoSources(t *testing.T) {
	n, b := twoGuests(t)
	f := apitest.NewUpgraded(t, fsm.Format)
	f.Apply(fsm.PutSettings{Settings: b.state.View().Settings()})
	declare := func(op fsm.DeclareVM) {
		f.Apply(op)
		featuretest.Sync(t, b.tables, featuretest.Current(f.View(), b.nics))
	}
	declare(fsm.DeclareVM{ID: "vnet1", Owner: "ann", SourceGuard: fsm.SourceReport})
	w := newWireTap(t, n.Blocked, n.Innocent)
	w.send(frameFrom(macVRRP, "10.7.0.2"))
	b.awaitSources("vnet1", macVRRP)
	w.arrived(w.send(frameFrom(macOther, "10.7.0.2"))) // not read yet at the time of the sale
	declare(fsm.DeclareVM{ID: "vnet1", Owner: "bob"})
	if r := b.awaitSources("vnet1"); len(r.Sources) > 0 || r.Reported.Packets > 0 || !r.MACs {
		t.Errorf("the buyer has %+v", r)
	}
}

func TestExplainKnowsOfDroppedSources(t *testing.T) {
	n, b := twoGuests(t)
	w := newWireTap(t, n.Blocked, n.Innocent)
	for _, address := range []string{"10.7.0.2", "10.7.0.5", "10.7.0.77"} {
		w.send(frameFrom(macVRRP, address))
	}
	b.awaitSources("vnet1", "10.7.0.77")
	check := func(src string, want fsm.Verdict, mentioned bool) {
		t.Helper()
		e := fsm.Explanation{Verdict: fsm.VerdictPass}
		if caveat := b.explain(t.Context(), netip.MustParseAddr(src)); caveat != nil {
			caveat.Amend(&e)
		}
		if e.Verdict != want || (e.Why != "") != mentioned {
			t.Errorf("from %s: %+v", src, e)
		}
	}
	check("10.7.0.2", fsm.VerdictUnknown, true)
	check("10.7.0.77", fsm.VerdictUnknown, true)
	check("10.7.0.5", fsm.VerdictPass, true) // another customer's
	check("10.7.0.78", fsm.VerdictPass, false)
	b.grant("vnet1", macVRRP)
	b.sync()
	check("10.7.0.2", fsm.VerdictPass, false)
	b.state.Apply(fsm.DeclareVM{ID: "vnet1", SourceGuard: fsm.SourceReport})
	b.sync()
	check("10.7.0.77", fsm.VerdictPass, true)
}

func TestSourcesAreRecordedOnMacvtap(t *testing.T) {
	ns := testnet.NewNamespace(t)
	ns.RunInput("link add up0 up type veth peer name switch\nlink set switch up\nlink add mvt0 link up0 address "+macOwn+" up type macvtap\n",
		"ip", "-batch", "-")
	w, monitor := &wireTap{t: t}, links.New(slog.New(slog.DiscardHandler))
	ns.Do(func() error {
		device, err := net.InterfaceByName("mvt0")
		if err != nil {
			return err
		}
		monitor.Set(links.Link{Index: device.Index, Name: device.Name, Kind: "macvtap"})
		w.out, err = testnet.PacketSocket(device.Name)
		return err
	})
	t.Cleanup(func() { _ = unix.Close(w.out) })
	b := antiSpooferOf(t, ns)
	featuretest.Open(t, b.tables, restrict.Options{Kernel: b.kernel, Links: monitor})
	b.add("mvt0", macOwn, "10.7.0.2")
	f := apitest.NewUpgraded(t, fsm.Format)
	f.Apply(fsm.DeclareVM{ID: "mvt0", SourceGuard: fsm.SourceReport})
	featuretest.Sync(t, b.tables, featuretest.Current(f.View(), b.nics))
	w.send(frameFrom(macVRRP, "10.7.0.2"))
	b.awaitSources("mvt0", macVRRP)
	ns.ReloadRuleset()
}
