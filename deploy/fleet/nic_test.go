package fleet

import (
	"os/exec"
	"testing"

	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// During a migration, a frame that the guest sent on its old node can come back through its new tap. If the NIC learned the guest's MAC
// address from this frame, it would drop all later frames for the guest.
func TestANICDoesNotLearnFromItsGuestsOwnFrames(t *testing.T) {
	testenv.NeedRoot(t)
	node, guest := nstest.New(t), nstest.New(t)
	n := Node{Name: "node-1", Netns: node.Name}
	g := Guest{Netns: guest.Name, Tap: "vnet0", MAC: "52:54:00:00:00:01"}
	if err := ip(t.Context(), n.Netns, append(bridge("br0", bridgeMAC(1)), "addr add 10.0.0.1/24 dev br0")...); err != nil {
		t.Fatal(err)
	}
	if err := addNIC(t.Context(), g, n); err != nil {
		t.Fatal(err)
	}
	guest.IP("addr add 10.0.0.2/24 dev eth0")
	guest.IP("link set eth0 up")
	ping := func() error {
		return exec.CommandContext(t.Context(), "ip", "netns", "exec", n.Netns, "ping", "-c", "1", "-w", "5", "10.0.0.2").Run()
	}
	if err := ping(); err != nil {
		t.Fatalf("the guest does not answer: %v", err)
	}

	guest.IP("link set " + cable(n) + " nomaster")
	guest.IP("link set " + cable(n) + " master " + nicBridge) // a new port learns addresses unless its bridge forbids it
	node.IP("link add link br0 name eth0 type macvlan")       // rarp sends from eth0
	node.IP("link set eth0 up")
	if err := rarp(Guest{Netns: n.Netns, MAC: g.MAC}); err != nil {
		t.Fatal(err)
	}
	if err := ping(); err != nil {
		t.Errorf("the guest does not answer after its own frame has come back: %v", err)
	}
}
