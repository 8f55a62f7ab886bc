package move

import (
	"net"
	"os/exec"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// An agent may start just after its guest has migrated away. Its old state still shows the guest on this node, and the guest's tap still
// exists. If it announced the guest now, the home bridge would send the guest's traffic to the wrong node.
func TestAGuestIsAnnouncedOnlyFromACurrentState(t *testing.T) {
	b, f, caughtUp := newBed(t), apitest.New(t, "b"), make(chan struct{})
	b.awaitForwarding(t)
	f.RunVM("web", "web", "b")
	m := &mover{announced: map[fsm.MAC]uint32{},
		node: featuretest.Node(f, feature.Node{ID: "b", CaughtUp: caughtUp})}
	learned := func() bool {
		err := b.away.Do(func() error {
			m.announce(linktest.Interfaces([]string{"ps7"}, map[string]string{"tap0": "ps7"}),
				map[string][]fsm.NIC{"web": {{MAC: linktest.Web, Tap: "tap0"}}})
			return nil
		})
		if err != nil || !b.pings(t) { // the ping passes the link after the announcement
			t.Fatalf("the link does not work: %v", err)
		}
		out, err := exec.CommandContext(t.Context(), "bridge", "-n", b.home.Name, "fdb", "show", "dev", "pv7").Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(string(out), net.HardwareAddr(linktest.Web[:]).String())
	}
	if learned() {
		t.Error("the home bridge was told before the state had caught up")
	}
	close(caughtUp)
	if !learned() {
		t.Error("the home bridge was not told")
	}
}
