package qemu

import (
	"errors"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// TestAGuestMovesToAnotherSubnet live-migrates a guest to a node in another subnet and back while clients use it, and again while it is
// blocked. At the end, libvirtd restarts there.
func TestAGuestMovesToAnotherSubnet(t *testing.T) {
	l := ownLab(t, fleet.Options{Nodes: 2, Segments: 2})
	f := l.Flows(t)
	// Besides the clients outside, there is one on the guest's home node, and one is the other node itself.
	clients := f.Clients("guest1", fleet.Unmanaged, "node-2")
	all := clients.All()
	f.Passing(all)
	for _, to := range []string{"node-2", "node-1"} {
		began := time.Now()
		l.Move(t, "guest1", to)
		f.Passing(all)
		silence, name := f.Silence(all, began)
		t.Logf("to %s: the longest silence was %v, %s; libvirt counts %v of downtime",
			to, silence.Round(time.Millisecond), name, l.downtime(t, "guest1"))
	}
	f.Unbroken(clients)

	victims := append(f.Echo(fleet.Outside, "guest1"), f.Echo(fleet.Unmanaged, "guest1")...)
	f.Passing(victims)
	b, at := l.Block(t, "node-2", client.Target{VM: "guest1"})
	l.Move(t, "guest1", "node-2")
	f.Silent(victims, at)
	l.Lift(t, "node-1", b.ID)
	f.Passing(victims)

	connected := l.connections(t, "node-2")
	if err := l.KillLibvirtd(t.Context(), "node-2"); err != nil {
		t.Fatal(err)
	}
	const message = "connected a VM to its home segment"
	placed := l.logged(t, "node-2", message)
	l.revive(t, "node-2", connected)
	l.Eventually(t, "the agent takes the guest out of the bridge into which libvirtd has put it back", func() error {
		if l.logged(t, "node-2", message) == placed {
			return errors.New("its log does not say so")
		}
		return nil
	})
	f.Passing(victims)
}
