package sense

import (
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// links builds a list of interfaces. The index of an interface is its position in the list, beginning with 1.
type links []netlink.Link

func (l *links) add(kind, name string, change func(a *netlink.LinkAttrs)) int {
	a := netlink.NewLinkAttrs()
	a.Index, a.Name = len(*l)+1, name
	if change != nil {
		change(&a)
	}
	var link netlink.Link = &netlink.GenericLink{LinkAttrs: a, LinkType: kind}
	if kind == "device" {
		link = &netlink.Device{LinkAttrs: a}
	}
	*l = append(*l, link)
	return a.Index
}

func under(master int) func(*netlink.LinkAttrs) {
	return func(a *netlink.LinkAttrs) { a.MasterIndex = master }
}

func above(lower int) func(*netlink.LinkAttrs) {
	return func(a *netlink.LinkAttrs) { a.ParentIndex = lower }
}

func TestUplinks(t *testing.T) {
	own := map[string]bool{"guest": true}
	for _, c := range []struct {
		name, want string
		build      func(l *links) (routed []int)
	}{
		{"a NIC in the bridge of guests, and another one for the default route", "eno1 eno2", func(l *links) []int {
			l.add("device", "lo", func(a *netlink.LinkAttrs) { a.Flags = net.FlagLoopback })
			br := l.add("bridge", "br0", nil)
			l.add("tuntap", "guest", under(br))
			l.add("device", "eno1", under(br))
			l.add("device", "unused", nil)
			return []int{l.add("device", "eno2", nil)}
		}},
		{"a VLAN on a bond", "bond0", func(l *links) []int {
			bond := l.add("bond", "bond0", nil)
			l.add("device", "eno1", under(bond))
			l.add("device", "eno2", under(bond))
			br := l.add("bridge", "br5", nil)
			vlan := l.add("vlan", "bond0.5", above(bond))
			(*l)[vlan-1].Attrs().MasterIndex = br
			l.add("tuntap", "guest", under(br))
			return []int{br}
		}},
		{"the bridge that Proxmox VE's firewall puts between", "eno1", func(l *links) []int {
			vmbr, fwbr := l.add("bridge", "vmbr0", nil), l.add("bridge", "fwbr100i0", nil)
			l.add("tuntap", "guest", under(fwbr))
			l.add("veth", "fwln100i0", func(a *netlink.LinkAttrs) { a.MasterIndex, a.ParentIndex = fwbr, a.Index+1 })
			l.add("veth", "fwpr100p0", func(a *netlink.LinkAttrs) { a.MasterIndex, a.ParentIndex = vmbr, a.Index-1 })
			l.add("veth", "container", func(a *netlink.LinkAttrs) { a.MasterIndex, a.ParentIndex, a.NetNsID = vmbr, 2, 0 })
			l.add("device", "eno1", under(vmbr))
			return nil
		}},
		{"Open vSwitch", "eno1", func(l *links) []int {
			sw := l.add("openvswitch", "ovs-system", nil)
			l.add("tuntap", "guest", under(sw))
			l.add("device", "eno1", under(sw))
			return []int{l.add("openvswitch", "br-ex", nil)}
		}},
		{"macvtap", "eno1", func(l *links) []int {
			l.add("macvtap", "guest", above(l.add("device", "eno1", nil)))
			return nil
		}},
		{"a node that is a container itself", "eth0", func(l *links) []int {
			br := l.add("bridge", "br0", nil)
			l.add("veth", "guest", under(br))
			l.add("veth", "eth0", func(a *netlink.LinkAttrs) { a.MasterIndex, a.ParentIndex, a.NetNsID = br, 99, 0 })
			return []int{br}
		}},
	} {
		var l links
		routed := c.build(&l)
		var got []string
		for _, u := range uplinksOf(l, own, routed) {
			got = append(got, u.Attrs().Name)
		}
		slices.Sort(got)
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %v, want %s", c.name, got, c.want)
		}
	}
}

// TestAFullUplinkIsAProblem: the problem begins at 90 % of what the uplink can carry, and ends below 80 %.
func TestAFullUplinkIsAProblem(t *testing.T) {
	u := newUplinks(0)
	u.speed = func(string) float64 { return 1e9 / 8 }
	u.busiest = func(in bool) (string, Rates) {
		return map[bool]string{true: "victim", false: "sender"}[in], Rates{Bytes: 1e8}
	}
	now, total := time.Unix(1_700_000_000, 0), uplinkReading{}
	pass := func(steps int, part float64) string {
		for range steps {
			now = now.Add(step)
			total.In = detect.Plus(total.In, count.Direction{Bytes: uint64(part * 1e9 / 8), Packets: 100})
			total.lostIn += 3
			u.take(now, map[string]uplinkReading{"eno1": total})
		}
		return u.Problem(now)
	}
	if got := pass(9, 0.85); got != "" {
		t.Errorf("at 85 %%: %s", got)
	}
	if got := pass(9, 0.95); got != "eno1 receives 950 Mbit/s of the 1.0 Gbit/s that it can, 800 Mbit/s of it for VM victim" {
		t.Errorf("at 95 %%: %s", got)
	}
	if all := u.Now(); len(all) != 1 || all[0].LostIn != 3 || all[0].In.Packets != 100 || len(all[0].Curve.In) != 17 {
		t.Errorf("%+v", all)
	}
	if pass(9, 0.85) == "" || pass(9, 0.75) != "" {
		t.Error("it should go on at 85 %, and end at 75 %")
	}
	total = uplinkReading{} // the driver was loaded anew
	if got := pass(1, 0); got != "" || u.Now()[0].In.Bytes != 0.75*1e9/8 {
		t.Errorf("after its counters began at zero: %s, %+v", got, u.Now())
	}
}

// A node without NICs takes a veth on the guests' bridge for an uplink until the veth's guest is reported.
func TestAGuestThatWasTakenForAnUplinkIsCounted(t *testing.T) {
	if !ownNetwork(t) {
		return
	}
	guest := testnet.NewNamespace(t)
	run(t, "ip", "link", "add", "br0", "up", "type", "bridge")
	run(t, "ip", "addr", "add", "10.0.0.1/24", "dev", "br0")
	for _, n := range []string{"0", "1"} {
		run(t, "ip", "link", "add", "tap"+n, "up", "master", "br0", "type", "veth", "peer", "name", "eth"+n, "netns", guest.Path())
	}
	guest.RunInput("addr add 10.0.0.2/24 dev eth1\nlink set eth1 up\n", "ip", "-batch", "-")
	m := newMeter(slog.New(slog.DiscardHandler), fsm.NewStore().View, byEBPF)
	defer m.Close()
	now, vms := time.Now(), map[string][]fsm.NIC{"old": {{Tap: "tap0"}}}
	step := func() (*layout, *readings, int) {
		t.Helper()
		l := layoutOf(maps.All(vms))
		r, err := m.Read(l)
		if err != nil {
			t.Fatal(err)
		}
		now = now.Add(uplinksEvery)
		uplinks, err := m.Uplinks(now, l.spots)
		if err != nil {
			t.Fatal(err)
		}
		return l, r, len(uplinks)
	}
	if _, _, uplinks := step(); uplinks != 1 {
		t.Fatalf("%d uplinks before the second guest is reported", uplinks)
	}
	vms["new"] = []fsm.NIC{{Tap: "tap1"}}
	step()
	_, before, _ := step()
	wait.Until(t, "the guest's connections are counted", func() bool {
		_, _ = guest.Try("", "bash", "-c", "exec 3<>/dev/tcp/10.0.0.1/25")
		l, after, uplinks := step()
		passed, _, _ := between(l.of["new"], after, before)
		return uplinks == 0 && passed.Whole && passed.Out.Packets > 0
	})
}
