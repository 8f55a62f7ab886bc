package metering

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// countingBed counts all traffic, and has no VM yet.
func countingBed(t *testing.T) *bed {
	b := newBed(t)
	b.Blocked.Echoes(t, 80)
	b.fleet.Apply(usage.Counting{Always: true}.Put())
	b.reconcile()
	return b
}

// booked returns all traffic of n1 so far.
func (b *bed) booked() (billed, waived bill.Traffic) {
	b.pass(time.Minute)
	reader := b.nodes["n1"].Reader
	own, err := reader.Store.Own()
	if err != nil {
		b.t.Fatal(err)
	}
	for _, r := range reader.RowsSince(own, time.Time{}).Rows {
		billed, waived = billed.Plus(r.Traffic), waived.Plus(r.Waived)
	}
	return billed, waived
}

func (b *bed) wantBilled(when string, want bill.Traffic) {
	b.t.Helper()
	const slack = 3000 // guests also count multicast
	got, _ := b.booked()
	if max(got.In, want.In)-min(got.In, want.In) > slack || max(got.Out, want.Out)-min(got.Out, want.Out) > slack {
		b.t.Fatalf("%s: %+v is billed, want %+v", when, got, want)
	}
}

func (b *bed) visitBothFamilies() bill.Traffic {
	return b.during(b.Blocked, func() {
		b.visit(b.Outside, b.Blocked.V4)
		b.visit(b.Outside, b.Blocked.V6)
	})
}

func TestFloodedFramesAreNotBilled(t *testing.T) {
	b := countingBed(t)
	b.Innocent.Echoes(t, 80)
	b.run("web", "n1", "ann", bridged())
	b.Host.NS.Run("ip", "link", "set", "vnet2", "type", "bridge_slave", "learning", "off", "fdb_flush")
	var own bill.Traffic
	for _, when := range []string{"idle", "active"} {
		flooded := b.during(b.Blocked, func() {
			b.visit(b.Outside, b.Innocent.V4)
			b.visit(b.Outside, b.Innocent.V6)
		})
		if flooded.In < 6e6 {
			t.Fatalf("the bridge has flooded only %d bytes", flooded.In)
		}
		b.wantBilled(when, own)
		own = own.Plus(b.visitBothFamilies())
	}
}

// The guest receives at a MAC address that nobody has configured, but sends from the configured one.
func TestAnotherMACAddressIsNotFree(t *testing.T) {
	const mac = "02:00:00:00:00:99"
	b := countingBed(t)
	b.run("web", "n1", "ann", bridged())
	b.Blocked.NS.Run("ip", "link", "add", "link", "eth0", "name", "extra", "address", mac, "up", "type", "macvlan")
	b.Blocked.NS.Run("sysctl", "-qw", "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.extra.rp_filter=0")
	for _, address := range []string{b.Blocked.V4.String(), b.Blocked.V6.String()} {
		b.Host.NS.Run("ip", "neigh", "replace", address, "lladdr", mac, "dev", "br0", "nud", "permanent")
	}
	own := b.visitBothFamilies()
	b.wantBilled("at another MAC address", own)

	var fill strings.Builder
	fill.WriteString("flush set bridge palisade_trafficn1 sources_ip\nadd element bridge palisade_trafficn1 sources_ip {")
	for i := range sourceSize {
		fmt.Fprintf(&fill, "vnet1 . 10.1.%d.%d,", i>>8, i&255)
	}
	b.Host.NS.RunInput(fill.String()+"}\n", "nft", "-f", "-")
	b.wantBilled("with a full set of sources", own.Plus(b.visitBothFamilies()))
}

func TestUnrequestedPacketsAreWaived(t *testing.T) {
	b := countingBed(t)
	b.run("web", "n1", "ann", bridged())
	send := func() {
		flow := b.Flow(b.Outside, b.Blocked, false)
		flow.Send(100)
		flow.Arrived(t, 100)
	}
	send()
	request := b.Flow(b.Blocked, b.Outside, false)
	request.Send(1)
	request.Arrived(t, 1)
	send()
	if billed, waived := b.booked(); billed.Out == 0 || billed.In != 100*billed.Out || waived != (bill.Traffic{In: billed.In}) {
		t.Errorf("of 100 packets before a request and 100 after it, %+v is billed and %+v waived", billed, waived)
	}
}

// startWithLinks starts an agent on n1 that knows the interface vnet1.
func (b *bed) startWithLinks() {
	n, monitor := b.nodes["n1"], links.New(slog.New(slog.DiscardHandler))
	b.Host.NS.Do(func() error {
		link, err := netlink.LinkByName("vnet1")
		if err == nil {
			monitor.Set(links.Link{Index: link.Attrs().Index, Name: "vnet1"})
		}
		return err
	})
	n.Meter = New(b.node("n1"))
	n.uncounted.bytesOf = func(index int) (bytes uint64) {
		b.Host.NS.Do(func() error { bytes = linkBytes(index); return nil })
		return bytes
	}
	tables := nft.NewTables(nft.Options{NetNS: b.Host.NS.FD})
	b.t.Cleanup(func() { _ = tables.Close() })
	featuretest.Open(b.t, n.Tables, restrict.Options{Kernel: tables.Open("trafficn1"), Dir: n.dir, Links: monitor})
	b.reconcile()
}

func TestTrafficBeforeTheCountersIsAGap(t *testing.T) {
	b := countingBed(t)
	n := b.nodes["n1"]
	wantGap := func(when string, count int, from time.Time) {
		t.Helper()
		gaps := n.ledger.Open.Gaps
		if len(gaps) != count {
			t.Fatalf("%s, the gaps are %+v", when, gaps)
		}
		if g := gaps[count-1]; g.VM != "web" || !g.From.Equal(from) || !strings.Contains(g.Why, "up to 12") {
			t.Errorf("%s, the gap is %+v, want one of 12 MB from %v", when, g, from)
		}
	}
	stopped := b.now
	n.Meter = nil
	b.run("web", "n1", "ann", bridged())
	b.visitBothFamilies()
	b.now = b.now.Add(time.Hour)
	b.startWithLinks()
	wantGap("after an arrival without an agent", 1, stopped)

	leave := func() {
		b.visitBothFamilies()
		b.pass(time.Minute)
		b.run("web", "n2", "ann", bridged())
	}
	leave()
	b.run("web", "n1", "ann", bridged())
	wantGap("after an arrival that was noticed in time", 1, stopped)

	leave()
	b.visitBothFamilies()
	b.run("web", "n1", "ann", bridged())
	wantGap("after an arrival that was noticed late", 2, b.now)
}

func TestWatchOnlyTimeIsAGap(t *testing.T) {
	b := countingBed(t)
	b.run("web", "n1", "ann", bridged())
	b.fleet.Apply(fsmtest.PutObject(fsm.ObjectPassive, fsm.PassiveNode("n1"), fsm.Passive{}, 0))
	b.pass(time.Hour)
	if gaps := b.nodes["n1"].ledger.Open.Gaps; len(gaps) != 1 || gaps[0].Until.Sub(gaps[0].From).Round(time.Second) != time.Hour {
		t.Errorf("after an hour with dormant tables, the gaps are %+v", gaps)
	}
}

// A busy agent may read the counters of a new NIC long after it has created them.
func TestTrafficCountsAsSoonAsTheCountersExist(t *testing.T) {
	b := countingBed(t)
	n := b.nodes["n1"]
	p := *n.Tables.Plan()
	nic := restrict.NICMatch{Key: restrict.ByInterface, Element: "vnet1", Network: fsm.NetworkBridge}
	p.Guests, n.nics["web"] = map[string]restrict.Guest{"web": {Matches: []restrict.NICMatch{nic}}}, []fsm.NIC{bridged()}
	tables := nft.NewTables(nft.Options{NetNS: b.Host.NS.FD})
	t.Cleanup(func() { _ = tables.Close() })
	kernel := tables.Open("trafficn1")
	featuretest.Open(t, n.Tables, restrict.Options{Kernel: kernel, Dir: n.dir})
	var own bill.Traffic
	err := n.around(t.Context(), &p, func() error {
		err := kernel.Apply(t.Context(), render(&p).Tables...)
		own = b.visitBothFamilies()
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	b.wantBilled("before the first reading", own)
}
