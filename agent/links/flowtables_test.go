package links

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/util/loop"
)

// TestShortcut: a flowtable is only reported if packets of guests on this node can bypass the rules through it.
func TestShortcut(t *testing.T) {
	all := []links.Link{
		{Index: 1, Name: "lo"},
		{Index: 2, Name: "eth0"},
		{Index: 3, Name: "eth0.7", Kind: "vlan", Lower: 2},
		{Index: 4, Name: "wg0"},
		{Index: 5, Name: "br0", Kind: "bridge"},
		{Index: 6, Name: "eth1", Master: 5, MasterKind: "bridge"},
		{Index: 7, Name: "vnet1", Kind: "tun", Master: 5, MasterKind: "bridge"},
		{Index: 8, Name: "br1", Kind: "bridge"},
		{Index: 9, Name: "vnet2", Kind: "tun", Master: 8, MasterKind: "bridge"},
		{Index: 10, Name: "rt0", Kind: "tun"},
	}
	routed := map[int]bool{1: true, 3: true, 8: true, 10: true} // the uplink is a VLAN, and the node routes the packets of br1
	on := func(tap, network string) fsm.NIC { return fsm.NIC{MAC: fsm.MAC{2}, Tap: tap, Network: network} }
	bridged, inner, direct := on("vnet1", fsm.NetworkBridge), on("vnet2", fsm.NetworkBridge), on("rt0", fsm.NetworkRouted)
	for name, c := range map[string]struct {
		devices []string
		guest   fsm.NIC
		want    string
	}{
		"the tap of a guest":                    {[]string{"wg0", "rt0"}, direct, "rt0"},
		"taps by the beginning of their names":  {[]string{"vnet*"}, inner, "vnet2"},
		"the uplink below a VLAN":               {[]string{"eth0"}, direct, "eth0"},
		"the uplink of a bridge behind":         {[]string{"eth0.7"}, inner, "eth0.7"},
		"the uplink of a venet":                 {[]string{"eth0.7"}, fsm.NIC{}, "eth0.7"},
		"the bridge itself":                     {[]string{"br1"}, inner, "br1"},
		"what the node does not route by":       {[]string{"wg0", "gone0"}, direct, ""},
		"an uplink by which no guest is routed": {[]string{"eth0", "eth1"}, bridged, ""},
	} {
		tables := []nft.Flowtable{{Family: "inet", Table: "filter", Name: "fast", Devices: c.devices}}
		got := shortcut(tables, all, routed, maps.All(map[string][]fsm.NIC{"v1": {c.guest}}))
		if want := "flowtable fast of table inet filter has the interface " + c.want; c.want == "" && got != "" || c.want != "" && got != want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// TestFlowtablesAreLookedForNowAndThen: the kernel is not asked at each check of the watchdog, and a failed search keeps the earlier
// result.
func TestFlowtablesAreLookedForNowAndThen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		monitor := links.New(slog.New(slog.DiscardHandler))
		monitor.Set(links.Link{Index: 1, Name: "rt0", Kind: "tun"})
		var tables []nft.Flowtable
		var failure error
		asked := 0
		f := NewFlowtables(FlowtablesOptions{
			Links: monitor, Logger: slog.New(slog.DiscardHandler),
			List: func(context.Context) ([]nft.Flowtable, error) { asked++; return tables, failure },
			Guests: func() iter.Seq2[string, []fsm.NIC] {
				return maps.All(map[string][]fsm.NIC{"v1": {{Tap: "rt0", Network: fsm.NetworkRouted}}})
			},
		})
		f.routed = func() (map[int]bool, error) { return map[int]bool{1: true}, nil }
		look := func(when string, problem bool, times int) {
			t.Helper()
			f.Refresh(t.Context())
			if got := f.Problem(); strings.Contains(got, "rt0") != problem || asked != times {
				t.Errorf("%s: %q after %d looks", when, got, asked)
			}
		}
		look("at first", false, 1)
		tables = []nft.Flowtable{{Name: "fast", Devices: []string{"rt0"}}}
		look("at once", false, 1)
		loop.Sleep(t.Context(), flowtableInterval)
		look("later", true, 2)
		tables, failure = nil, errors.New("no")
		loop.Sleep(t.Context(), flowtableInterval)
		look("when it can't be asked", true, 3)
		failure = nil
		loop.Sleep(t.Context(), flowtableInterval)
		look("when it is gone", false, 4)
	})
}
