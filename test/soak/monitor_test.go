package soak

import (
	"os"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/rig"
)

func TestTheMonitorSeesElementsAfterRulesHaveChanged(t *testing.T) {
	testenv.NeedRoot(t)
	b, err := rig.Build(t.Context())
	t.Cleanup(func() { _ = os.RemoveAll(b.Dir) })
	if err != nil {
		t.Fatal(err)
	}
	r := rig.Start(t, b, fleet.Options{Nodes: 1, NoAgents: true})
	monitor, err := r.Monitor("node-1")
	if err != nil {
		t.Fatal(err)
	}
	for _, script := range []string{
		"add table bridge t { set a { type ipv4_addr; }; set b { type ifname . ether_addr . ipv6_addr; }; chain c { ip saddr @a drop; }; }",
		"flush chain bridge t c",
		"add element bridge t a { 192.0.2.10 }",
		`add element bridge t b { "tap10" . 52:54:00:00:00:01 . 2001:db8::1 }`,
	} {
		if _, err := r.Exec(t.Context(), "node-1", "nft", script); err != nil {
			t.Fatal(err)
		}
	}
	elements, err := monitor.End()
	if err != nil {
		t.Fatal(err)
	}
	for word, want := range map[string]bool{
		"192.0.2.10": true, "tap10": true, "52:54:00:00:00:01": true, "2001:db8::1": true,
		"192.0.2.1": false, "tap1": false, "52:54:00:00:00:02": false, "2001:db8::2": false,
	} {
		if elements.Contains(word) != want {
			t.Errorf("Contains(%s) is %v; the keys are %x", word, !want, elements)
		}
	}
}
