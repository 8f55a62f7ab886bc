package nft

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/internal/testutil/openvswitch"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func newMacvtapBed(t *testing.T) (b *deviceBed, blocked, innocent *station) {
	t.Helper()
	b = &deviceBed{host: newNetNS(t)}
	outside := b.uplink(t, "up0", 9)
	blocked, innocent = newStation("blocked", 2), newStation("innocent", 5)
	for i, s := range []*station{blocked, innocent} {
		s.tap = []string{"macvtap0", "macvtap1"}[i]
		s.read(t, openMacvtap(t, b.host, "up0", s))
		b.device(t, s.tap, Macvtap)
	}
	b.all = []*station{blocked, innocent, outside}
	b.open(t)
	return b, blocked, innocent
}

// TestMacvtap: guests on macvtap devices of one lower device.
func TestMacvtap(t *testing.T) {
	b, blocked, _ := newMacvtapBed(t)
	k := adopted(t, b.host)
	b.shoot(t, "nothing held", nobody)
	b.set(t, k)
	b.everyBlock(t, k, blocked)
}

// TestWithoutEgress: kernels before Linux 5.16 can't drop packets that leave through a device. Incoming packets must still be dropped.
func TestWithoutEgress(t *testing.T) {
	b, blocked, _ := newMacvtapBed(t)
	k := adopted(t, b.host)
	k.devices.ingressOnly = true
	b.set(t, k)
	apply(t, k, 1, elements(tap(blocked.tap)), nil)
	b.shoot(t, "without egress", func(_ shot, _, to *station) bool { return to == blocked })
	if loose := k.Unenforced(); !errors.Is(loose[blocked.tap], errNoEgress) {
		t.Errorf("the guest is reported as completely blocked: %v", loose)
	}
	b.host.Run("nft", "flush", "chain", "netdev", "palisade", fmt.Sprintf("ingress_%d", b.index(t, blocked.tap)))
	if d, err := k.Check(t.Context()); err != nil || d.None() {
		t.Errorf("a flushed chain was not noticed: %+v, %v", d, err)
	}
}

// TestXDPWithoutEgress: on such kernels, an XDP program still drops what the guest sends. The guest must not count as completely blocked,
// and a lost program must be noticed.
func TestXDPWithoutEgress(t *testing.T) {
	b := &deviceBed{host: newNetNS(t)}
	b.host.Run("ip", "tuntap", "add", "vnet1", "mode", "tap")
	b.device(t, "vnet1", Read)
	k := adopted(t, b.host)
	k.devices.ingressOnly = true
	b.set(t, k)
	apply(t, k, 1, elements(tap("vnet1")), nil)
	if loose := k.Unenforced(); !errors.Is(loose["vnet1"], errNoEgress) {
		t.Errorf("the guest is reported as completely blocked: %v", loose)
	}
	b.host.Run("ip", "link", "set", "dev", "vnet1", "xdpgeneric", "off")
	if d, err := k.Check(t.Context()); err != nil || d.None() {
		t.Errorf("a lost XDP program was not noticed: %+v, %v", d, err)
	}
}

// newReadBed returns guests on a bridge of Open vSwitch's userspace datapath, with a port of the host and an uplink.
func newReadBed(t *testing.T) (b *deviceBed, blocked, innocent *station) {
	t.Helper()
	b = &deviceBed{host: newNetNS(t), deliver: true}
	outside := b.uplink(t, "up0", 9)
	blocked, innocent = newStation("blocked", 2), newStation("innocent", 5)
	s := openvswitch.Start(t, b.host.Path())
	s.Run("add-br", "ovs0", "--", "set", "bridge", "ovs0", "datapath_type=netdev", "fail-mode=standalone",
		"other-config:hwaddr=\"52:54:00:00:20:01\"", "--", "add-port", "ovs0", "up0")
	for i, guest := range []*station{blocked, innocent} {
		guest.tap = []string{"vnet1", "vnet2"}[i]
		guest.read(t, openTap(t, b.host, "/dev/net/tun", guest.tap))
		b.host.Run("ip", "link", "set", guest.tap, "up")
		s.Run("add-port", "ovs0", guest.tap)
	}
	host := hostStation(t, b.host, "ovs0", 1, blocked, innocent, outside)
	for _, d := range []string{"up0", "ovs0", "vnet1", "vnet2"} {
		b.device(t, d, Read)
	}
	b.all = []*station{blocked, innocent, outside, host}
	b.open(t)
	return b, blocked, innocent
}

// TestOpenVSwitchUserspace: guests on a switch that reads frames from packet sockets.
func TestOpenVSwitchUserspace(t *testing.T) {
	b, blocked, _ := newReadBed(t)
	k := adopted(t, b.host)
	b.shoot(t, "nothing held", nobody)
	b.set(t, k)
	b.everyBlock(t, k, blocked)
}

func nobody(shot, *station, *station) bool { return false }

func party(victim *station) func(shot, *station, *station) bool {
	return func(_ shot, from, to *station) bool { return from == victim || to == victim }
}

// TestDevicesTampered: another program changes rules on devices. That must be found and undone.
func TestDevicesTampered(t *testing.T) {
	b, blocked, _ := newReadBed(t)
	k := adopted(t, b.host)
	b.set(t, k)
	apply(t, k, 1, elements(tap(blocked.tap), mac(blocked.mac.String())), nil)
	b.shoot(t, "blocked", party(blocked))
	for _, c := range []struct{ name, command string }{
		{"everything", "nft flush ruleset"},
		{"the table", "nft delete table netdev palisade"},
		{"rules", "nft flush chain netdev palisade deliver"},
		{"the chain of a device", fmt.Sprintf("nft flush chain netdev palisade egress_%[1]d; nft delete chain netdev palisade egress_%[1]d",
			b.index(t, "up0"))},
		{"an element", "nft delete element netdev palisade taps '{ vnet1 }'"},
		{"XDP", "ip link set dev vnet1 xdpgeneric off"},
	} {
		if d, err := k.Check(t.Context()); err != nil || !d.None() {
			t.Fatalf("%s: before: %+v, %v", c.name, d, err)
		}
		b.host.Run("sh", "-c", c.command)
		wait.Until(t, "found: "+c.name, func() bool {
			d, err := k.Check(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return !d.None()
		})
		if err := k.Heal(t.Context()); err != nil {
			t.Fatal(err)
		}
		verify(t, k)
		b.shoot(t, "healed: "+c.name, party(blocked))
	}
}

// TestDevicesRestart: a new process adopts the rules without writing anything, and can lift the blocks of the earlier process.
func TestDevicesRestart(t *testing.T) {
	b, blocked, innocent := newReadBed(t)
	k := adopted(t, b.host)
	b.set(t, k)
	apply(t, k, 1, elements(tap(blocked.tap), tap(innocent.tap)), nil)
	apply(t, k, 2, nil, elements(tap(innocent.tap)))
	before := generation(t, k)
	if err := k.Close(); err != nil {
		t.Fatal(err)
	}
	b.shoot(t, "without a process", party(blocked))

	k = open(t, b.host)
	present := adopt(t, k)
	if _, ok := present.Elements[tap(blocked.tap)]; !present.Intact || present.Index != 2 || !ok || len(present.Elements) != 1 {
		t.Errorf("adopted %+v", present)
	}
	b.set(t, k)
	if now := generation(t, k); now != before {
		t.Errorf("a restart wrote: generation %d, was %d", now, before)
	}
	b.shoot(t, "adopted", party(blocked))
	apply(t, k, 3, nil, elements(tap(blocked.tap)))
	b.shoot(t, "lifted by another process", nobody)

	// If there are no devices, the start removes the table.
	if err := k.Close(); err != nil {
		t.Fatal(err)
	}
	k = adopted(t, b.host)
	b.devices = nil
	b.set(t, k)
	if out, err := b.host.Try("", "nft", "list", "table", "netdev", "palisade"); err == nil {
		t.Errorf("the table is still there: %s", out)
	}
}

// TestDevicesThatTakeAnotherPath: on Open vSwitch's userspace datapath, an XDP program drops what a blocked guest sends. It is detached
// when the guest's interface moves to a bridge, where rules drop the frames, and when the block is lifted. It stays while the switch is
// restarting.
func TestDevicesThatTakeAnotherPath(t *testing.T) {
	b, blocked, _ := newReadBed(t)
	k := adopted(t, b.host)
	cut := func() bool { return strings.Contains(b.host.Run("ip", "link", "show", "dev", blocked.tap), "xdp") }
	all := b.devices
	b.set(t, k)
	apply(t, k, 1, elements(tap(blocked.tap)), nil)
	if !cut() {
		t.Fatal("it is not cut")
	}
	without := slices.DeleteFunc(slices.Clone(all), func(d Device) bool { return d.Name == blocked.tap })
	b.devices = without
	b.set(t, k)
	if !cut() {
		t.Error("the guest can send before the switch is back")
	}
	b.host.Run("ip", "link", "add", "br9", "type", "bridge")
	b.host.Run("ip", "link", "set", blocked.tap, "master", "br9")
	if d, err := k.Check(t.Context()); err != nil || !d.None() { // the list of devices has not changed yet
		t.Errorf("%+v, %v", d, err)
	}
	if cut() {
		t.Error("it is still cut on a bridge")
	}
	b.host.Run("ip", "link", "del", "br9")
	b.devices = all
	b.set(t, k)
	if !cut() {
		t.Error("it is not cut when it comes back")
	}
	if err := k.Close(); err != nil {
		t.Fatal(err)
	}
	k = adopted(t, b.host)
	b.devices = nil // the switch starts after the agent
	b.set(t, k)
	if !cut() {
		t.Error("the guest can send before the switch has started")
	}
	apply(t, k, 2, nil, elements(tap(blocked.tap)))
	if cut() {
		t.Error("it is still cut after the lift")
	}
	b.devices = all
	b.set(t, k)
	b.shoot(t, "lifted", nobody)
}

// TestDevicesDisagree: elements that only the table of devices has at the start are in force, and are added to the other tables.
func TestDevicesDisagree(t *testing.T) {
	b, blocked, _ := newMacvtapBed(t)
	k := adopted(t, b.host)
	b.set(t, k)
	apply(t, k, 1, elements(mac(blocked.mac.String()), tap(blocked.tap)), nil)
	b.host.Run("nft", "delete", "table", "bridge", "palisade")
	b.host.Run("nft", "delete", "table", "inet", "palisade")
	if err := k.Close(); err != nil {
		t.Fatal(err)
	}
	k = open(t, b.host)
	if present := adopt(t, k); present.Intact || len(present.Elements) != 2 {
		t.Errorf("adopted %+v", present)
	}
	b.set(t, k)
	verify(t, k)
	b.shoot(t, "adopted", party(blocked))
}

// TestDeviceRecreated: a device is deleted and created again with the same name while other devices come and go.
func TestDeviceRecreated(t *testing.T) {
	b, blocked, _ := newMacvtapBed(t)
	k := adopted(t, b.host)
	b.set(t, k)
	apply(t, k, 1, elements(tap(blocked.tap)), nil)
	b.host.Run("ip", "link", "del", blocked.tap)
	// The driver does not know yet that the device is gone.
	apply(t, k, 2, elements(prefix("10.99.0.1")), nil)
	if d, err := k.Check(t.Context()); err != nil || !d.None() {
		t.Errorf("Check reports a device that is gone as tampering: %+v, %v", d, err)
	}
	if err := k.Heal(t.Context()); err != nil {
		t.Error(err)
	}
	blocked.read(t, openMacvtap(t, b.host, "up0", blocked))
	b.devices = nil
	b.device(t, "macvtap0", Macvtap)
	b.device(t, "macvtap1", Macvtap)
	gone := Device{Name: "macvtap9", Index: 1 << 20, Path: Macvtap}
	b.devices = append(b.devices, gone)
	b.set(t, k)
	verify(t, k)
	if loose := k.Unenforced(); len(loose) > 0 {
		t.Errorf("not in force: %v", loose)
	}
	b.shoot(t, "recreated", party(blocked))
	apply(t, k, 3, nil, elements(tap(blocked.tap)))
	b.open(t)
}

// TestDevicesRefused: the kernel refuses the table of devices. All other tables work, the affected devices are reported, and the driver
// tries again. The refusal is real, because another process owns the table.
func TestDevicesRefused(t *testing.T) {
	b, blocked, innocent := newMacvtapBed(t)
	var owner *ruleset.Conn
	b.host.Do(func() (err error) { owner, err = ruleset.Dial(0, 1<<20); return err })
	var own nfnetlink.Batch
	a := nfnetlink.AppendUint32(nfnetlink.AppendString(nil, unix.NFTA_TABLE_NAME, "palisade"), unix.NFTA_TABLE_FLAGS, 0x2) // NFT_TABLE_F_OWNER
	own.Add(unix.NFT_MSG_NEWTABLE, netlink.Create, ruleset.Netdev, "own the table of devices", a)
	if err := owner.Commit(t.Context(), &own); err != nil {
		t.Fatal(err)
	}
	k := adopted(t, b.host)
	b.set(t, k)
	list := elements(tap(blocked.tap), prefix(blocked.v4.String()))
	apply(t, k, 1, list, nil)
	apply(t, k, 2, elements(prefix("10.99.0.1")), nil)
	if err := k.Heal(t.Context()); err != nil {
		t.Error(err)
	}
	if d, err := k.Check(t.Context()); err != nil || !d.None() {
		t.Errorf("check: %+v, %v", d, err)
	}
	verify(t, k)
	if present := k.shadow; len(present) != 3 {
		t.Errorf("the other tables hold %v, want 3 elements", present)
	}
	loose := k.Unenforced()
	for _, s := range []*station{blocked, innocent} {
		if !errors.Is(loose[s.tap], unix.EPERM) {
			t.Errorf("%s is not reported as unenforced: %v", s.tap, loose)
		}
	}
	// After a restart, the result is the same.
	if err := k.Close(); err != nil {
		t.Fatal(err)
	}
	k = adopted(t, b.host)
	b.set(t, k)
	if len(k.Unenforced()) != 2 {
		t.Errorf("after a restart, the unenforced devices are %v, want 2", k.Unenforced())
	}

	if err := owner.Close(); err != nil { // its table is deleted with it
		t.Fatal(err)
	}
	wait.Until(t, "the devices are enforced", func() bool {
		b.set(t, k)
		return len(k.Unenforced()) == 0
	})
	verify(t, k)
	b.shoot(t, "after the refusal", party(blocked))
}

// TestDevicesPartial: limits and blocked ports let a part of the packets pass.
func TestDevicesPartial(t *testing.T) {
	const limit, each = 10, 100
	burst := func(s shot, from, to *station, id uint64) {
		payload := binary.BigEndian.AppendUint64([]byte(marker), id)
		for range each {
			from.write(s.frame(from, to, payload))
		}
	}
	for _, c := range []struct {
		name string
		bed  func(*testing.T) (*deviceBed, *station, *station)
		sent bool // whether some packets of the guest may pass
	}{{"macvtap", newMacvtapBed, true}, {"userspace switch", newReadBed, false}} {
		t.Run(c.name, func(t *testing.T) {
			b, limited, innocent := c.bed(t)
			outside := b.all[2]
			k := adopted(t, b.host)
			b.set(t, k)
			index, id := uint64(0), uint64(1<<32)
			kind := shots()[0]
			try := func(what string, from *station, wantLeast, wantMost int, treatments ...enforce.Treatment) {
				t.Helper()
				var list []enforce.Element
				for _, treatment := range treatments {
					list = append(list, enforce.Element{Treatment: treatment}, enforce.Element{Tap: limited.tap, Treatment: treatment})
				}
				index++
				apply(t, k, index, list, nil)
				verify(t, k)
				id += 2
				to := outside
				if from == outside {
					to = limited
				}
				burst(kind, from, to, id)
				burst(kind, innocent, outside, id+1)
				wait.Until(t, what+": the innocent's frames", func() bool { return outside.received(id+1) == each })
				wait.Until(t, what+": what passes", func() bool { return to.received(id) >= wantLeast })
				if n := to.received(id); n > wantMost {
					t.Errorf("%s: %d frames passed, want at most %d", what, n, wantMost)
				}
				index++
				apply(t, k, index, nil, list)
			}
			part := func(n int) int {
				if c.sent {
					return n
				}
				return 0
			}
			try("limit of what it gets", outside, limit, 3*limit, "limit_in_b1_10packets")
			try("limit of what it sends", limited, part(limit), part(3*limit), "limit_out_b1_10packets")
			try("a port", outside, 0, 0, "ports_in_b2_17.7000")
			try("another port", outside, each, each, "ports_in_b3_17.7001")
			try("what it sends to a port", limited, 0, 0, "ports_out_b4_17.7000")
			try("what it sends to another port", limited, part(each), part(each), "ports_out_b5_17.7001")
			kind = shots()[2]
			try(kind.name+" to another port of it", outside, part(each), part(each), "ports_in_b10_17.7001")
			for _, kind = range shots() {
				if strings.Contains(kind.name, "tagged") {
					try(kind.name+" to a port", limited, 0, 0, "ports_out_b6_17.7000")
					try(kind.name+" to a port of it", outside, 0, 0, "ports_in_b7_17.7000")
					try("limit of "+kind.name, limited, part(limit), part(3*limit), "limit_out_b8_10packets")
					try("limit of incoming "+kind.name, outside, limit, 3*limit, "limit_in_b9_10packets")
				}
			}
			b.shoot(t, "lifted", nobody)
		})
	}
}

// TestABlockKeepsTheConnectionOfDevices: without a userspace switch there are no XDP programs. The driver must not ask the kernel for them
// at each new block, because it closes the connection when there are none.
func TestABlockKeepsTheConnectionOfDevices(t *testing.T) {
	b, blocked, innocent := newMacvtapBed(t)
	k := adopted(t, b.host)
	b.set(t, k)
	apply(t, k, 1, elements(tap(blocked.tap)), nil)
	before := k.devices.wire
	apply(t, k, 2, elements(tap(innocent.tap)), nil)
	if before == nil || k.devices.wire != before {
		t.Error("a new block closed the connection")
	}
}

// TestCheckOfDevicesBesideChanges: blocks and XDP programs may come and go during a check of the devices.
func TestCheckOfDevicesBesideChanges(t *testing.T) {
	b, blocked, innocent := newMacvtapBed(t)
	k := adopted(t, b.host)
	b.set(t, k)
	ctx, cancel := context.WithCancel(t.Context())
	failed := make(chan error, 1)
	go func() {
		var err error
		for i := uint64(2); ctx.Err() == nil && err == nil; i += 2 {
			err = errors.Join(
				k.Apply(context.WithoutCancel(ctx), enforce.Delta{Index: i, Add: elements(tap(blocked.tap), tap(innocent.tap))}),
				k.SetDevices(context.WithoutCancel(ctx), b.devices),
				k.Apply(context.WithoutCancel(ctx), enforce.Delta{Index: i + 1, Remove: elements(tap(innocent.tap))}),
			)
		}
		failed <- err
	}()
	for range 200 {
		check(t, k, true)
	}
	cancel()
	if err := <-failed; err != nil {
		t.Error(err)
	}
	verify(t, k)
}
