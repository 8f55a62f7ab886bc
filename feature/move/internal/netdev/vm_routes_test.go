package netdev

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
)

func TestWays(t *testing.T) {
	g := &state.Gateway{Routes: []state.Route{{To: netip.MustParsePrefix("10.8.0.2/32")}}}
	one, two, bridged := linktest.LinkTo(7, "b", 1), linktest.LinkTo(8, "c", 2), linktest.LinkTo(9, "b", 3)
	one.Gateway, two.Gateway = g, g
	bridged.MACs = []fsm.MAC{linktest.Mail}
	all := []state.StoredLink{one, two, bridged}
	for name, c := range map[string]struct {
		node, at string
		here     bool
		want     []string
	}{
		"at home":                       {"a", "a", true, nil},
		"at home for the state alone":   {"a", "a", false, []string{"pv8"}},
		"at the first node":             {"a", "b", false, []string{"pv7"}},
		"about to come back":            {"a", "b", true, []string{"pv7"}},
		"at the second node":            {"a", "c", false, []string{"pv8"}},
		"at a node that needs no link":  {"a", "d", false, nil},
		"seen from a node that is away": {"b", "b", true, nil},
	} {
		var got []string
		for _, w := range Ways(c.node, all, func(string) string { return c.at }, func(*state.StoredLink) bool { return c.here }) {
			got = append(got, w.Tunnel)
		}
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: the routes lead through the tunnels %v, want %v", name, got, c.want)
		}
	}
}
