package move

import (
	"errors"
	"io"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/feature/move/internal/linkrules"
	"github.com/palisade/palisade/feature/move/internal/netdev"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// The neighbour sends full-size segments, because no rule lowers their size, and it does not learn that they are too large for the link.
func TestLargeSegmentsPassInFragments(t *testing.T) {
	b := newBed(t)
	b.awaitForwarding(t)
	const deaf = "add table ip deaf { chain in { type filter hook input priority 0; icmp type destination-unreachable drop; }; }"
	if out, err := exec.CommandContext(t.Context(), "ip", "netns", "exec", b.neighbour.Name, "nft", deaf).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	m := &mover{kernel: kernelOf(t, b.home)}
	m.node.ID = "a"
	tunnel, err := m.kernel.LinkByName("pv7")
	if err != nil {
		t.Fatal(err)
	}
	existing := topology.New([]links.Link{{Index: tunnel.Attrs().Index, Name: "pv7"}})
	// set sets the link's packet sizes, and reports whether its tunnel has the filter then.
	set := func(r linkrules.Room) bool {
		t.Helper()
		if err := b.home.Do(func() error {
			return errors.Join(asInstalled(), m.allowFragments([]state.StoredLink{b.link}, map[uint32]linkrules.Room{7: r}, existing))
		}); err != nil {
			t.Fatal(err)
		}
		out, err := exec.CommandContext(t.Context(), "tc", "-n", b.home.Name, "filter", "show", "dev", "pv7", "egress").CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return strings.Contains(string(out), netdev.FragmentsFilter)
	}

	if set(linkrules.Room{}) {
		t.Error("a link whose path takes all packets has the filter")
	}
	set(linkrules.Room{Segment: 1390, Pieces: true})
	if err := m.kernel.QdiscDel(&netlink.Clsact{QdiscAttrs: netlink.QdiscAttrs{
		LinkIndex: tunnel.Attrs().Index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT,
	}}); err != nil {
		t.Fatal(err)
	}
	m.fragmenting = nil // as verify does each second
	set(linkrules.Room{Segment: 1390, Pieces: true})
	const size = 20_000
	if n, err := b.upload(size); n != size {
		t.Errorf("%d of %d bytes arrived: %v", n, size, err)
	}
	if set(linkrules.Room{Segment: 1390}) {
		t.Error("a link whose path drops fragments has the filter")
	}
}

// upload sends bytes from the neighbour to the VM by TCP, and returns how many arrive.
func (b *bed) upload(size int) (int64, error) {
	vm := &net.TCPAddr{IP: net.IPv4(10, 8, 0, 2), Port: 80}
	var server *net.TCPListener
	if err := b.vm.Do(func() (err error) { server, err = net.ListenTCP("tcp", vm); return err }); err != nil {
		return 0, err
	}
	defer func() { _ = server.Close() }()
	var client *net.TCPConn
	if err := b.neighbour.Do(func() (err error) { client, err = net.DialTCP("tcp", nil, vm); return err }); err != nil {
		return 0, err
	}
	defer func() { _ = client.Close() }()
	conn, err := server.Accept()
	if err != nil {
		return 0, err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(wait.Patience)); err != nil {
		return 0, err
	}
	if _, err := client.Write(make([]byte, size)); err != nil {
		return 0, err
	}
	return io.CopyN(io.Discard, conn, int64(size))
}
