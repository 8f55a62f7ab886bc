package count

import (
	"os"
	"slices"
	"testing"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// newPinDir mounts a BPF file system until the test ends.
func newPinDir(t *testing.T) string {
	t.Helper()
	if lacksTCX() {
		t.Skip("this kernel has no TCX")
	}
	dir := t.TempDir()
	if err := unix.Mount("bpf", dir, "bpf", 0, "mode=0700"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) }) // the test may have done that
	return dir
}

func (n netNS) openPinned(dir string) meter {
	n.t.Helper()
	m := n.open()
	if err := m.PinIn(dir); err != nil {
		n.t.Fatal(err)
	}
	return m
}

// links returns the ids of the TCX links on an interface.
func (n netNS) links(ifindex int) (ids []link.ID) {
	n.t.Helper()
	n.do(func() error {
		for _, at := range []ebpf.AttachType{ebpf.AttachTCXIngress, ebpf.AttachTCXEgress} {
			found, err := link.QueryPrograms(link.QueryOptions{Target: ifindex, Attach: at})
			if err != nil {
				return err
			}
			for _, p := range found.Programs {
				id, _ := p.LinkID()
				ids = append(ids, id)
			}
		}
		return nil
	})
	return ids
}

// TestPinnedLinksAreTakenOver: a restart neither removes nor adds a link, and each packet counts once.
func TestPinnedLinksAreTakenOver(t *testing.T) {
	n := newNode(t)
	dir := newPinDir(t)
	m := n.host.openPinned(dir)
	m.attach(n.a.tap, n.b.tap)
	before := n.host.links(n.a.tap)
	m.close()
	m = n.host.openPinned(dir)
	m.attach(n.a.tap)
	if now := n.host.links(n.a.tap); len(before) != 2 || !slices.Equal(now, before) {
		t.Errorf("the links were %v, and are %v", before, now)
	}
	n.a.send(frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(0))))
	n.b.wait(1)
	if c := m.read()[n.a.tap]; c.Out.UDP != 1 {
		t.Errorf("after one packet: %+v", c)
	}
	n.host.asAgent(m.RemoveUnusedPins)
	if used, unused := n.host.links(n.a.tap), n.host.links(n.b.tap); len(used) != 2 || len(unused) != 0 {
		t.Errorf("the used interface has the links %v, and the other one %v", used, unused)
	}
	m.detach(n.a.tap)
	if _, err := os.Stat(dir + "/" + pinName(n.a.tap, ebpf.AttachTCXIngress)); err == nil || len(n.host.links(n.a.tap)) > 0 {
		t.Error("Detach leaves a pin or a link")
	}
	m.attach(n.a.tap)
	m.close()
	n.host.asAgent(func() error { return RemovePins(dir) })
	if left := n.host.links(n.a.tap); len(left) > 0 {
		t.Errorf("RemovePins leaves the links %v", left)
	}
}

// TestAStalePinIsReplaced: the pin's link is not on the interface that has its index now.
func TestAStalePinIsReplaced(t *testing.T) {
	n := newNode(t)
	dir := newPinDir(t)
	m := n.host.openPinned(dir)
	m.attach(n.a.tap)
	for _, l := range m.attached[n.a.tap].links {
		n.host.do(l.Detach)
	}
	m.close()
	m = n.host.openPinned(dir)
	m.attach(n.a.tap)
	m.close()
	if links := n.host.links(n.a.tap); len(links) != 2 {
		t.Errorf("the links are %v", links)
	}
}

// TestCountingNeedsNoPins: without a BPF file system, or if it goes away, packets count and no link is left.
func TestCountingNeedsNoPins(t *testing.T) {
	n := newNode(t)
	dir := newPinDir(t)
	m := n.host.openPinned(dir)
	if err := unix.Unmount(dir, 0); err != nil {
		t.Fatal(err)
	}
	if err := m.PinIn(dir); err == nil {
		t.Error("an ordinary directory was accepted")
	}
	m.attach(n.a.tap)
	n.a.send(frame(unix.ETH_P_IP, ip4(unix.IPPROTO_UDP, 0, udp(0))))
	n.b.wait(1)
	if c := m.read()[n.a.tap]; c.Out.UDP != 1 {
		t.Errorf("after one packet: %+v", c)
	}
	m.close()
	wait.Until(t, "no link is left", func() bool { return len(n.host.links(n.a.tap)) == 0 })
}
