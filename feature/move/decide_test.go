package move

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestObjections(t *testing.T) {
	router := []ether.Neighbour{{Address: netip.MustParseAddr("10.0.1.254"), MAC: fsm.MAC{2, 0, 0, 0, 0, 1}}}
	otherMAC := []ether.Neighbour{{Address: router[0].Address, MAC: fsm.MAC{2, 0, 0, 0, 0, 2}}}
	own := func(text string) []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix(text)} }
	connected := protocol.Survey{Uplink: true, Routers: router}
	for name, c := range map[string]struct {
		evidence
		why   string // "" for a link
		doubt bool
	}{
		"two subnets":                        {evidence: evidence{atHome: connected}},
		"two subnets, the gateway not known": {evidence: evidence{atHome: protocol.Survey{Uplink: true}}},
		"another router has the address":     {evidence: evidence{atHome: connected, here: protocol.Survey{Routers: otherMAC}}},
		"a Linux router with VLANs": {evidence: evidence{
			atHome: protocol.Survey{Uplink: true, Routers: router, Own: own("10.0.1.1/24")},
			here:   protocol.Survey{Routers: router, Own: own("10.0.2.1/24")},
		}},
		"the VLAN is missing, the nodes share a subnet": {evidence: evidence{near: true, atHome: connected}},
		"the home node of a link has lost its uplink":   {evidence: evidence{linked: true}},

		"NAT": {evidence{atHome: protocol.Survey{Own: own("192.168.122.1/24")},
			here: protocol.Survey{Own: own("192.168.122.1/24")}}, "both have", false},
		"protected ports":        {evidence{near: true, atHome: connected, here: connected}, "gateway 10.0.1.254 answers", false},
		"the gateway is far too": {evidence{atHome: connected, here: connected}, "gateway 10.0.1.254 answers", true},
		"no uplink":              {evidence{}, "no uplink", true},
		"near, with no gateway":  {evidence{near: true, atHome: protocol.Survey{Uplink: true}}, "gateway is not known", true},
	} {
		c.surveyed = true
		got := c.objection()
		if (got == nil) != (c.why == "") || got != nil && (!strings.Contains(got.Why, c.why) || got.Doubt != c.doubt) {
			t.Errorf("%s: %+v, want %q with doubt %v", name, got, c.why, c.doubt)
		}
	}
	if got := (&evidence{}).objection(); got != nil {
		t.Errorf("a VM without evidence in another subnet gets no link: %+v", got)
	}
}

func TestAWatchingNodeMakesNoFirstLinkForARoutedVM(t *testing.T) {
	f := apitest.New(t, "b")
	f.Apply(fsmtest.PutObject(fsm.ObjectPassive, fsm.PassiveNode("b"), fsm.Passive{}, 0))
	m := &mover{node: featuretest.Node(f, feature.Node{ID: "b"})}
	for _, c := range []struct{ first, wanted, objects bool }{{true, false, true}, {true, true, false}, {false, false, false}} {
		l := &state.StoredLink{Link: state.Link{Gateway: &state.Gateway{}, Wanted: c.wanted}, First: c.first}
		if against, err := m.weigh(t.Context(), l, ""); err != nil || (against != nil) != c.objects {
			t.Errorf("%+v: %v, %v", c, against, err)
		}
	}
}

func TestTheConfigChooses(t *testing.T) {
	c := Config{Bridges: []string{"!vmbr0/666", "vmbr0", "!*"}}
	for place, want := range map[string]state.Choice{"vmbr0/666": state.Never, "vmbr0/100": state.Always, "vmbr0": state.Always,
		"br0": state.Never, "br0/7": state.Never} {
		if got := c.choice(place); got != want {
			t.Errorf("%s: %q, want %q", place, got, want)
		}
	}
	for _, wrong := range []string{"", "!", "br[", "br0, br1", "!!br0"} {
		if validatePatterns([]string{wrong}) == nil {
			t.Errorf("%q is accepted", wrong)
		}
	}
}

func TestUsualGateways(t *testing.T) {
	var got []string
	for _, g := range usualGateways([]netip.Addr{netip.MustParseAddr("198.51.100.129"), netip.MustParseAddr("2001:db8::1")})[:4] {
		got = append(got, g.Address.String())
	}
	if want := "198.51.100.1 198.51.100.254 198.51.100.190 198.51.100.158"; strings.Join(got, " ") != want { // not the VM itself
		t.Errorf("%v, want %s", got, want)
	}
}
