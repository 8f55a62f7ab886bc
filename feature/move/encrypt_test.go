package move

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/wireguard"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// pair describes the home node a and the away node b.
type pair struct {
	upgraded             bool   // the fleet was formed by a release without encryption
	keys, proved, allows string // the nodes that have a key, are proved, and allow clear text
}

// away returns the mover of b.
func (p pair) away(t *testing.T) (*mover, *apitest.Fleet) {
	t.Helper()
	f := apitest.New(t, "b", "a")
	f.Apply(fsm.PutNode{Node: fsm.Node{ID: "a"}})
	f.Apply(fsm.PutNode{Node: fsm.Node{ID: "b"}})
	if !p.upgraded {
		f.Apply(shared.TunnelRules.Put(shared.TunnelRuleID, shared.TunnelRule{Strict: true}, nil))
	}
	for node := range strings.FieldsSeq(p.keys) {
		f.Apply(state.KeyKind.Put(node, state.Key{Public: node, Proved: strings.Contains(p.proved, node)}, nil))
	}
	says := protocol.Encryption{AllowsClearText: strings.Contains(p.allows, "a")}
	if !strings.Contains(p.keys, "a") {
		says.Why = wireguard.ErrUnsupported.Error()
	}
	topic, answer := protocol.AskHome.By(func(context.Context, protocol.HomeQuestion) *protocol.HomeAnswer {
		return &protocol.HomeAnswer{Encryption: says}
	})
	f.Peers["a"].Answers = map[string]fsm.Answerer{topic: answer}
	m := newMover(featuretest.Node(f, feature.Node{ID: "b"}), &Config{Address: "10.0.2.1", AllowClearText: strings.Contains(p.allows, "b")})
	if !strings.Contains(p.keys, "b") {
		m.noKey = wireguard.ErrUnsupported
	}
	return m, f
}

func TestANewLinkIsEncryptedOrNeedsConsent(t *testing.T) {
	for name, c := range map[string]struct {
		pair
		encrypted, fallsBack bool
		refusal              string
	}{
		"both can":               {pair: pair{keys: "a b"}, encrypted: true},
		"both can, with consent": {pair: pair{keys: "a b", allows: "b"}, encrypted: true, fallsBack: true},
		"the same, at home":      {pair: pair{keys: "a b", allows: "a"}, encrypted: true, fallsBack: true},
		"the home node can't":    {pair: pair{keys: "b"}, refusal: "a can't encrypt tunnels: its kernel has no module wireguard"},
		"this node can't":        {pair: pair{keys: "a"}, refusal: "b can't encrypt tunnels: its kernel has no module wireguard"},
		"consent at home":        {pair: pair{keys: "b", allows: "a"}},
		"consent here":           {pair: pair{keys: "a", allows: "b"}},
		"upgraded, one can't":    {pair: pair{upgraded: true, keys: "b"}},
		"upgraded, home proved":  {pair: pair{upgraded: true, keys: "a b", proved: "a"}, encrypted: true, fallsBack: true},
		"upgraded, away proved":  {pair: pair{upgraded: true, keys: "a b", proved: "b"}, encrypted: true, fallsBack: true},
		"upgraded, both proved":  {pair: pair{upgraded: true, keys: "a b", proved: "a b"}, encrypted: true},
	} {
		t.Run(name, func(t *testing.T) {
			m, f := c.away(t)
			l := linktest.LinkTo(7, "", 1)
			l.Encrypted.Home = true // of the VM's last link
			err := m.store(t.Context(), &l)
			stored := state.Links(f.View())
			if c.refusal != "" {
				if err == nil || !strings.Contains(err.Error(), c.refusal) || len(stored) > 0 {
					t.Fatalf("%v, and %d links; want none, and %q", err, len(stored), c.refusal)
				}
				return
			}
			if err != nil || len(stored) != 1 || stored[0].Encrypted != (state.Encrypted{Home: c.encrypted, Away: c.encrypted}) {
				t.Fatalf("%+v, %v; want it encrypted: %v", stored, err, c.encrypted)
			}
			if got := m.mayFallBack(t.Context(), &l); got != c.fallsBack {
				t.Errorf("it may fall back to clear text: %v", got)
			}
		})
	}
}

func TestALinkReturnsToClearTextOnlyWithAReason(t *testing.T) {
	for name, c := range map[string]struct {
		pair
		stays bool
	}{
		"nothing has changed":          {pair{keys: "a b", proved: "a b", allows: "a b"}, true},
		"a kernel without the module":  {pair{keys: "b"}, true},
		"the same, in an old fleet":    {pair{upgraded: true, keys: "b"}, false},
		"the same, with consent there": {pair{keys: "b", allows: "a"}, false},
	} {
		m, f := c.away(t)
		l := linktest.LinkTo(7, "b", 1)
		l.Encrypted = state.Encrypted{Home: true, Away: true}
		f.Apply(l.Put())
		m.reviewLinks(t.Context(), "a", state.Links(f.View()), review{})
		if got := state.Links(f.View())[0].Encrypted; got != (state.Encrypted{Home: c.stays, Away: c.stays}) {
			t.Errorf("%s: %+v, want it encrypted: %v", name, got, c.stays)
		}
	}
}

func TestAPeerIsTheFarNodeOnlyAtItsAddresses(t *testing.T) {
	own := []netip.Addr{netip.MustParseAddr("10.0.1.1"), netip.MustParseAddr("127.0.0.1")}
	node := &fsm.Node{Membership: fsm.Membership{Address: "192.0.2.1:7420"}, Addresses: own}
	named := &fsm.Node{Membership: fsm.Membership{Address: "named.example:7420"}}
	for endpoint, want := range map[string]bool{"10.0.1.1": true, "192.0.2.1": true, "203.0.113.1": false, "127.0.0.1": false, "": false} {
		a, _ := netip.ParseAddr(endpoint)
		if hasAddress(node, a) != want || hasAddress(named, a) {
			t.Errorf("the endpoint %q must be that of the first node: %v, and never that of the second", endpoint, want)
		}
	}
}

func TestTheHintBlamesNoFirewallForAnOldReleaseInTheHostersWireGuard(t *testing.T) {
	for _, c := range []struct {
		other         string
		format        uint32
		encrypted     bool
		want, without string
	}{
		{other: "wg0", format: 18, want: "upgrade a", without: "firewalls"},
		{other: "wg0", format: 18, encrypted: true, want: "firewalls", without: "wg0"},
		{other: "wg0", format: 19, want: "palwg); wg0 is not trusted", without: "upgrade"},
		{format: 18, want: "firewalls", without: "upgrade"},
	} {
		l := linktest.LinkTo(7, "b", 1)
		l.Encrypted.Away = c.encrypted
		if got := hintInside(c.other, &l, &fsm.Node{ID: "a", Format: c.format}); !strings.Contains(got, c.want) ||
			strings.Contains(got, c.without) {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestTheKeyOfAFormerNodeStaysWhileALinkNeedsIt(t *testing.T) {
	m, f := pair{keys: "a b gone needed"}.away(t)
	f.Apply(new(linktest.LinkTo(7, "needed", 1)).Put())
	if _, err := m.tidyKeys(t.Context()); err != nil {
		t.Fatal(err)
	}
	var left []string
	for o := range state.KeyKind.Objects(f.View()) {
		left = append(left, o.ID)
	}
	if got := strings.Join(left, " "); got != "a b needed" {
		t.Errorf("the keys of %s are left", got)
	}
}

func TestTheNewestLinkNamesThePeer(t *testing.T) {
	m, f := pair{keys: "a b c"}.away(t)
	old, renumbered, successor, keyless := linktest.LinkTo(1, "b", 1), linktest.LinkTo(2, "b", 2), linktest.LinkTo(3, "b", 0),
		linktest.LinkTo(4, "b", 3)
	renumbered.Home.Address = netip.MustParseAddr("10.0.1.9")
	successor.Home.End = state.End{Node: "c", Address: renumbered.Home.Address}
	keyless.Home.End = state.End{Node: "d", Address: netip.MustParseAddr("10.0.1.4")}
	all := []state.StoredLink{successor, old, renumbered, keyless, linktest.LinkTo(5, "c", 4)}
	for i := range all {
		all[i].Encrypted.Home = true
	}
	if p := m.planPeers(f.View(), all); len(p.peers) != 1 || p.peers[0].Key != "a" || p.peers[0].Endpoint.String() != "10.0.1.9:4789" {
		t.Errorf("peers: %+v", p.peers)
	}
}

func TestTheWarningNamesWhatHappensToVMs(t *testing.T) {
	for want, p := range map[string]pair{"get no tunnel": {}, "get tunnels in clear text": {upgraded: true}} {
		m, _ := p.away(t)
		m.needsKey = true
		if got := m.cannotEncrypt(time.Now()); !strings.HasSuffix(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
