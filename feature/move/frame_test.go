package move

import (
	"net"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// TestFramesReachTheSegment: a frame from one bridge arrives at another one exactly if they are connected at the link layer.
func TestFramesReachTheSegment(t *testing.T) {
	near, far := nstest.New(t), nstest.New(t)
	for _, ns := range []nstest.NS{near, far} {
		ns.IP("link add br0 type bridge")
		ns.IP("link set br0 up")
	}
	near.IP("link add p0 type veth peer name p0 netns " + far.Name)
	for _, ns := range []nstest.NS{near, far} {
		ns.IP("link set p0 master br0 up")
	}
	untagged := func(t ether.Token) ether.FrameFrom { return t.Frame }
	wait, sent, onPorts := protocol.HearTime, untagged, false
	hears := func(where nstest.NS) string {
		t.Helper()
		var l *ether.Listener
		if err := where.Do(func() (err error) { l, err = ether.Listen(ether.TestType, onPorts); return err }); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = l.Close() }()
		for _, each := range []ether.Token{{1}, {2}} { // the first one belongs to another question
			if err := near.Do(func() error { return ether.Send("br0", sent(each)) }); err != nil {
				t.Fatal(err)
			}
		}
		at, err := l.Hear(time.Now().Add(wait), ether.Token{2}, func(at ether.Ingress) bool { return !at.Tagged })
		if err != nil {
			t.Fatal(err)
		}
		name := ""
		if err := where.Do(func() error {
			if at, err := net.InterfaceByIndex(at.Index); err == nil {
				name = at.Name
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		return name
	}
	for range 30 { // until the new port forwards
		if hears(far) != "" {
			break
		}
	}
	if on := hears(far); on != "br0" {
		t.Errorf("a frame of the same segment is heard on %q", on)
	}
	wait = -time.Second // as if the listener had not got a processor in time
	late := ""
	for i := 0; i < 30 && late == ""; i++ { // the kernel, too, may be late
		late = hears(far)
	}
	if wait = protocol.HearTime; late != "br0" {
		t.Errorf("a frame that waits in the queue is heard on %q", late)
	}
	sent = func(t ether.Token) ether.FrameFrom {
		return func(from net.HardwareAddr) []byte { return ether.WithTag(t.Frame(from), 100) }
	}
	for _, onPorts = range []bool{false, true} {
		if on := hears(far); on != "" {
			t.Errorf("a frame of a VLAN is heard on %s, which is untagged", on)
		}
	}
	sent, onPorts = untagged, false
	if on := hears(near); on != "" {
		t.Errorf("the sender hears itself on %s", on)
	}
	far.IP("link set p0 nomaster") // the host still hears it, but its bridge does not
	if on := hears(far); on != "p0" {
		t.Errorf("a frame that reaches no bridge is heard on %q", on)
	}
	far.IP("link set p0 down")
	if on := hears(far); on != "" {
		t.Errorf("a frame of another segment is heard on %s", on)
	}
}
