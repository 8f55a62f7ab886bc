package links

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestDeviceList: on a node with guests on every kind of network, only interfaces that need chains of their own are devices.
func TestDeviceList(t *testing.T) {
	all := []links.Link{
		{Index: 1, Name: "lo", Flags: unix.IFF_LOOPBACK},
		{Index: 2, Name: "eth0"}, // the node's own interface, on which a sniffer listens
		{Index: 3, Name: "br0", Kind: "bridge"},
		{Index: 4, Name: "vnet1", Kind: "tun", Master: 3, MasterKind: "bridge"},
		{Index: 5, Name: "macvtap0", Kind: "macvtap"},
		{Index: 6, Name: "rt0", Kind: "tun"},
		{Index: 7, Name: "ovs-system", Kind: "openvswitch"},
		{Index: 8, Name: "vnet2", Kind: "tun", Master: 7, MasterKind: "openvswitch"},
		{Index: 9, Name: "bond0", Kind: "bond"},
		{Index: 10, Name: "odd", Kind: "tun", Master: 9, MasterKind: "bond"},
	}
	read, routed := map[int]bool{1: true, 2: true, 6: true, 12: true}, map[int]bool{2: true, 6: true, 14: true}
	list := deviceList(all, read, routed)
	want := []nft.Device{{Name: "macvtap0", Index: 5, Path: nft.Macvtap}, {Name: "vnet2", Index: 8, Path: nft.Switched}}
	if !reflect.DeepEqual(list, want) {
		t.Errorf("devices %+v, want %+v", list, want)
	}
	kinds := networksOf(all, list, routed)
	for name, kind := range map[string]string{
		"vnet1": fsm.NetworkBridge, "macvtap0": fsm.NetworkMacvtap, "rt0": fsm.NetworkRouted, "vnet2": fsm.NetworkOpenVSwitch,
		"odd": fsm.NetworkUnknown,
	} {
		if kinds[name] != kind {
			t.Errorf("%s is on %q, want %q", name, kinds[name], kind)
		}
	}

	// A userspace switch has the interfaces of a guest, of an uplink and of the host.
	all = append(all, links.Link{Index: 11, Name: "vnet3", Kind: "tun"}, links.Link{Index: 12, Name: "eth1"},
		links.Link{Index: 14, Name: "ovsbr0", Kind: "tun"})
	read[11] = true
	list = deviceList(all, read, routed)
	want = []nft.Device{
		{Name: "macvtap0", Index: 5, Path: nft.Macvtap}, {Name: "rt0", Index: 6, Path: nft.Switched},
		{Name: "vnet2", Index: 8, Path: nft.Switched},
		{Name: "vnet3", Index: 11, Path: nft.Read}, {Name: "eth1", Index: 12, Path: nft.Read}, {Name: "ovsbr0", Index: 14, Path: nft.Switched},
	}
	if !reflect.DeepEqual(list, want) {
		t.Errorf("devices %+v, want %+v", list, want)
	}
	if kind := networksOf(all, list, routed)["vnet3"]; kind != fsm.NetworkUserspace {
		t.Errorf("vnet3 is on %q", kind)
	}
}

func TestPacketSockets(t *testing.T) {
	got, err := parsePacketSockets(strings.NewReader(`sk               RefCnt Type Proto  Iface R Rmem   User   Inode
00000000ba6a06f0 3      3    0003   4     1 0      0      8295170
00000000ba6a06f1 3      3    0003   5     1 0      0      8295171
000000008d1ea9ad 3      2    88cc   2     1 0      0      8295172
000000008d1ea9ae 3      3    0003   0     1 0      0      8295173
`), map[string]bool{"8295171": true})
	if err != nil || !maps.Equal(got, map[int]bool{4: true}) {
		t.Errorf("read %v, %v", got, err)
	}
}

// TestOwnSocketsAreNoSwitch: the agent itself listens on the taps of arriving guests, and must not take these sockets for a switch.
func TestOwnSocketsAreNoSwitch(t *testing.T) {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Close(fd) }()
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		t.Fatal(err)
	}
	if own, err := ownSockets(); err != nil || !own[strconv.FormatUint(st.Ino, 10)] {
		t.Errorf("socket %d is not among %v, %v", st.Ino, own, err)
	}
}

// TestPacketSocketsAreReadByTwo: Run and Networks read the packet sockets at the same time. The race detector finds a missing lock.
func TestPacketSocketsAreReadByTwo(t *testing.T) {
	var p packetSockets
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			if _, err := p.links(); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
}

// deviceKernelStub implements Tables. It returns the errors that the test sets.
type deviceKernelStub struct {
	mu    sync.Mutex
	err   error
	got   []nft.Device
	loose map[string]error
}

func (k *deviceKernelStub) SetDevices(_ context.Context, list []nft.Device) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.err == nil {
		k.got = list
	}
	return k.err
}

func (k *deviceKernelStub) Unenforced() map[string]error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.loose
}

// TestDevicesAreTold: a failure to pass on the devices is reported until it is over.
func TestDevicesAreTold(t *testing.T) {
	k := &deviceKernelStub{err: errors.New("no family netdev")}
	monitor := links.New(slog.New(slog.DiscardHandler))
	monitor.Set()
	d := NewDevices(slog.New(slog.DiscardHandler), monitor, k)
	d.routed = func() (map[int]bool, error) { return nil, nil }
	d.read = func() (map[int]bool, error) { return nil, nil }
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- d.Run(ctx) }()
	wait.Until(t, "the problem is told", func() bool { return strings.Contains(d.Problem(), "no family netdev") })
	monitor.Set(links.Link{Index: 5, Name: "macvtap0", Kind: "macvtap"})
	if open := d.WithNew(nil); len(open) != 1 || open["macvtap0"] == nil {
		t.Errorf("before the kernel knows of a device, not enforced are %v", open)
	}
	k.mu.Lock()
	k.err = nil
	k.mu.Unlock()
	wait.Until(t, "the device is told", func() bool { k.mu.Lock(); defer k.mu.Unlock(); return len(k.got) == 1 })
	wait.Until(t, "it is enforced", func() bool { return len(d.WithNew(nil)) == 0 })
	wait.Until(t, "the problem is over", func() bool { return d.Problem() == "" })
	k.mu.Lock()
	k.loose = map[string]error{"vnet3": errors.New("no CAP_BPF")}
	k.mu.Unlock()
	if got := d.Problem(); got != "interface vnet3: no CAP_BPF" {
		t.Errorf("problem %q", got)
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// A tap without a bridge has no kind of network. If it is back in its bridge before the next tick, Changed must still be called, or its VM
// would stay without one.
func TestATapThatLeavesItsBridgeForAMomentIsAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		monitor, changed := links.New(log), make(chan struct{}, 2)
		d := NewDevices(log, monitor)
		d.read = func() (map[int]bool, error) { return map[int]bool{}, nil }
		d.Changed = func() { changed <- struct{}{} }
		tap := links.Link{Index: 4, Name: "vnet1", Kind: "tun", Master: 3, MasterKind: "bridge"}
		monitor.Set(tap)
		go func() { _ = d.Run(t.Context()) }()
		wait.Receive(t, "the first networks", changed)
		monitor.Set(links.Link{Index: 4, Name: "vnet1", Kind: "tun"})
		monitor.Set(tap)
		wait.Receive(t, "the change", changed)
	})
}
