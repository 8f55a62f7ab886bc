package networks

import (
	"fmt"
	"strings"
	"testing"
)

// TestSlowANodeWithADeadAgentIsEvacuated moves the VMs of node-1 to node-3, which is in another subnet but shares the segment "wide".
func TestSlowANodeWithADeadAgentIsEvacuated(t *testing.T) {
	t.Parallel()
	const wideRouter = "10.77.0.254"
	s := newSite(t, "")
	ip(t, s.router, "link add wide up type bridge", "addr add "+wideRouter+"/24 dev wide")
	for _, node := range []string{"node-1", "node-3"} {
		ip(t, s.router, "link add w-"+node+" up master wide type veth peer name wide0 netns "+s.ns(node))
		ip(t, s.ns(node), "link add wide up type bridge", "link set wide0 master wide up")
	}
	shared := s.newVM(t, "10.77.0.2/24", wideRouter, s.into("wide"))
	tunneled, forced := s.newVM(t, "10.90.9.1/16", routerA, s.into("br0")), s.newVM(t, "10.90.9.2/16", routerA, s.into("br0"))
	for _, v := range []*vm{shared, tunneled, forced} {
		v.start(t, "node-1")
	}
	eventually(t, "three nodes vote", func() error {
		out, err := s.palisade(t, "node", "ls", "--json")
		return errorIf(strings.Count(out, `"voter": true`) < 3, fmt.Sprint(out, err))
	})
	s.stopAgent(t, "node-1")

	shared.migrate(t, "node-3")
	shared.reaches(t, wideRouter, true)
	shared.awaitNoLink(t)

	tunneled.tell(t, "node-3", "incoming")
	s.awaitProblem(t, "node-3", "palisade vm home "+tunneled.id+" --here", true)
	tunneled.tell(t, "node-3", "")
	tunneled.awaitRunning(t)
	s.says(t, false, "drain it first", "vm", "home", tunneled.id, "--here")
	s.says(t, true, "", "node", "drain", "node-1")
	s.says(t, true, "gets a tunnel to br0 of node-2", "vm", "home", tunneled.id, "node-2", "--bridge", "br0", "--mac", tunneled.mac)
	tunneled.migrate(t, "node-3")
	tunneled.awaitLink(t, "node-2", "")
	tunneled.reaches(t, outside, true)

	s.says(t, true, "has no tunnel", "vm", "home", forced.id, "--here")
	forced.migrate(t, "node-3")
	s.awaitProblem(t, "node-3", "vm_left_segment VM "+forced.id, true)
	if problems := s.problems(t, "node-3"); strings.Contains(problems, "guest_not_ready") || strings.Contains(problems, "vm_not_connected") {
		t.Errorf("after the evacuation: %s", problems)
	}
}
