package move

import (
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/netdev"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

func kernelOf(t *testing.T, ns nstest.NS) netdev.Kernel {
	t.Helper()
	var k netdev.Kernel
	if err := ns.Do(func() (err error) { k.Handle, err = netlink.NewHandle(); return err }); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(k.Close)
	return k
}

// asInstalled limits the calling thread to the rights of the packaged agent, which is not root and can't write below /proc/sys.
func asInstalled() error {
	const user, network, bpf = 65534, 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_NET_RAW, 1 << (unix.CAP_BPF - 32)
	if err := unix.Prctl(unix.PR_SET_KEEPCAPS, 1, 0, 0, 0); err != nil {
		return err
	}
	if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, user, user, user); errno != 0 { // of this thread alone
		return errno
	}
	data := [2]unix.CapUserData{{Effective: network, Permitted: network}, {Effective: bpf, Permitted: bpf}}
	return unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &data[0])
}

func TestKernel(t *testing.T) {
	ns := nstest.New(t)
	k := kernelOf(t, ns)
	ns.IP("link add br0 type bridge")
	ns.IP("link set br0 up")
	ns.IP("link add eth0 address fe:ee:00:00:00:01 type veth peer name out0")
	ns.IP("link set eth0 master br0 up") // from now on the bridge has this address
	ns.IP("link add tap0 address fe:ff:ff:00:00:01 type veth peer name g0")
	ns.IP("link set tap0 master br0 up")
	at := netdev.Path{Local: netip.MustParseAddr("10.0.0.1"), Remote: netip.MustParseAddr("10.0.1.1"), Port: 4789}
	segment := netdev.Device{Name: "ps7", Number: 7, Bridge: true, Note: "Palisade: VM web"}
	pv := netdev.Device{Name: "pv7", Number: 7, MTU: 1500, Master: "ps7", Path: at}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(k.Make(segment))
	must(k.Make(pv))
	_, err := k.Place("tap0", "ps7")
	must(err)
	show := func(name string) string {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), "ip", "-n", ns.Name, "-d", "link", "show", name).CombinedOutput()
		must(err)
		return string(out)
	}
	for name, want := range map[string][]string{
		"ps7": {"NOARP", ",UP", "alias Palisade: VM web", "mcast_snooping 0"},
		"pv7": {"mtu 1500", "master ps7", "vxlan id 7 remote 10.0.1.1 local 10.0.0.1", "dstport 4789", "nolearning",
			"fe:ff:00:00:07:01", "addrgenmode none"},
		"tap0": {"master ps7"},
	} {
		for _, w := range want {
			if got := show(name); !strings.Contains(got, w) {
				t.Errorf("%s lacks %q: %s", name, w, got)
			}
		}
	}
	must(ns.Do(func() error { // the node must not hear the routers of the VM's segment
		_, tunnel := os.Stat("/proc/sys/net/ipv6/conf/pv7")
		_, segment := os.Stat("/proc/sys/net/ipv6/conf/ps7")
		if tunnel != nil || !os.IsNotExist(segment) {
			t.Errorf("only pv7 may have IPv6: pv7 %v, ps7 %v", tunnel, segment)
		}
		return nil
	}))
	// At home the tunnel is a port of the home bridge, whose own address must not change.
	pv.Master, pv.Path.Port = "br0", 4790
	must(k.Make(pv))
	if got := show("pv7"); !strings.Contains(got, "master br0") || !strings.Contains(got, "dstport 4790") {
		t.Errorf("after a change: %s", got)
	}
	if got := show("br0"); !strings.Contains(got, "link/ether fe:ee:00:00:00:01") || !strings.Contains(got, "mtu 1500") {
		t.Errorf("the home bridge has changed: %s", got)
	}
	must(k.Delete(pv))
	must(k.Delete(pv))
	must(k.Delete(segment))

	ns.IP("link add pv8 type bridge")
	if err := k.Delete(netdev.Device{Name: "pv8", Number: 8}); err == nil {
		t.Error("removed an interface that is somebody else's")
	}
	if err := k.Make(netdev.Device{Name: "pv8", Number: 8, MTU: 1500, Master: "br0", Path: at}); err == nil {
		t.Error("replaced an interface that is somebody else's")
	}
}
