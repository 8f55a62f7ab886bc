package qemu

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// TestReleaseAGuestMovesBetweenContinents live-migrates a guest to another subnet 150 ms away and back, with libvirt's hook and its
// default timeout: by "vm move" while clients use it, and by virsh while it is blocked.
func TestReleaseAGuestMovesBetweenContinents(t *testing.T) {
	const roundTrip = 150 * time.Millisecond
	l := ownLab(t, fleet.Options{Nodes: 2, Segments: 2, Distance: fleet.Distance{RoundTrip: roundTrip}, Config: "[move]\nmigrate = true\n"})
	l.AwaitRoundTrip(t, "node-1", "node-2", roundTrip)
	f, trip := l.Flows(t), []string{"node-2", "node-1"}
	clients := f.Clients("guest1")
	f.Passing(clients.All())
	for _, to := range trip {
		began := time.Now()
		if out, err := l.Palisade(t.Context(), "vm", "move", "guest1", to); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		l.AwaitOn(t, "guest1", to)
		f.Passing(clients.All())
		silence, name := f.Silence(clients.All(), began)
		t.Logf("to %s in %v: the longest silence was %v, %s", to, time.Since(began), silence, name)
	}
	f.Unbroken(clients)

	w := l.wires(t, "guest1")
	victims := slices.Concat(f.Echo(fleet.Outside, "guest1"), f.Echo(fleet.Unmanaged, "guest1"))
	l.console(t, "guest1", "(ping -q -i 0.05 -I eth0 ff02::1 >/dev/null &)") // multicast needs no answer from a neighbour
	f.Passing(victims)
	b, at := l.Block(t, "node-2", client.Target{VM: "guest1"})
	for _, to := range trip {
		m := l.Move(t, "guest1", to)
		l.Eventually(t, to+" drops frames of the guest", func() error {
			if sent, _ := w.tries(m.Gone, to); sent == 0 {
				return errors.New("it has sent none")
			}
			return nil
		})
	}
	f.Silent(victims, at)
	// The agent itself announces the guest once, directly into the tunnel. The home node must drop that frame, too.
	announcement := func(f frame) bool { return f.passed && f.protocol == unix.ETH_P_RARP && strings.HasPrefix(f.dev, "pv") }
	w.without(t, at, func(f frame) bool { return !announcement(f) })
	if n := w.count(at, announcement); n > 1 {
		t.Errorf("%d announcements have entered the tunnel", n)
	}
	l.Lift(t, "node-2", b.ID)
	f.Passing(victims)
}
