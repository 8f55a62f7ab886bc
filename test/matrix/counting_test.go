package matrix_test

import (
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/nics"
)

// Open vSwitch needs Debian's kernel, where restrictDevices does the same.
func TestOnlyOwnFramesAreCounted(t *testing.T) {
	networks := []string{fsm.NetworkBridge, fsm.NetworkRouted, fsm.NetworkMacvtap}
	pairs := nics.NewPairs(t, networks...).Where(func(p nics.Pair) bool { return p.Name == nics.Attackers })
	n := newRestrictingNode(t, pairs.Guests())
	nics.NewNode(t, n.ns, networks...).Plug(n.guests...)
	wait.Succeeds(t, "all packets pass", pairs.Free)
	n.fleet.Apply(fsm.PutObject{Kind: fsm.ObjectQuota, ID: "vm:other", Data: "{}"})
	n.sync()
	n.countOwnFrames(pairs)
	n.ns.ReloadRuleset()
}

// countOwnFrames checks that a flooded frame counts only for the guest that has its IP address.
func (n *restrictingNode) countOwnFrames(pairs nics.Pairs) {
	for _, p := range pairs.Where(func(p nics.Pair) bool { return p.Name == nics.Attackers }) {
		g := p.Victim
		g.ReceivedBytes, _ = n.counted(g.ID)
		if err := (nics.Pairs{p}).Free(); err != nil {
			n.t.Fatal(err)
		}
		floods := p.Network == fsm.NetworkBridge || p.Network == fsm.NetworkOpenVSwitch
		for _, to := range []*nics.Guest{p.Bystander, g} {
			flooded, err := p.SendToUnknownMAC(to)
			if err != nil || floods != (flooded > 0) {
				n.t.Fatalf("%d bytes were flooded to %s: %v", flooded, g.ID, err)
			}
			if to != g {
				g.ReceivedBytes -= flooded
			}
			if in, _ := n.counted(g.ID); in != g.ReceivedBytes {
				n.t.Errorf("after frames for %s, %d bytes are counted for %s, want %d", to.ID, in, g.ID, g.ReceivedBytes)
			}
		}
	}
}
