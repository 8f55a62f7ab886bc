package links

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
)

func TestATapIsRoutedOnlyOnceARouteLeadsToIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		monitor := links.New(log)
		d := NewDevices(log, monitor)
		hasRoute, listings := false, 0
		d.read = func() (map[int]bool, error) { return nil, nil }
		d.routed = func() (map[int]bool, error) { listings++; return map[int]bool{4: hasRoute}, nil }
		alone, bridged := links.Link{Index: 4, Name: "vnet1", Kind: "tun"}, links.Link{Index: 4, Name: "vnet1", Master: 3, MasterKind: "bridge"}
		for _, step := range []struct {
			name     string
			tap      links.Link
			hasRoute bool
			want     string
		}{
			{"new", alone, false, ""},
			{"with a route", alone, true, fsm.NetworkRouted},
			{"after its route was removed", alone, false, fsm.NetworkRouted},
			{"in a bridge", bridged, false, fsm.NetworkBridge},
			{"between two bridges", alone, false, ""},
		} {
			monitor.Set(links.Link{Index: 3, Name: "br0", Kind: "bridge"}, step.tap)
			hasRoute = step.hasRoute
			time.Sleep(time.Second)
			if got, exists := d.Networks()["vnet1"]; !exists || got != step.want {
				t.Errorf("%s: the network is %q, want %q", step.name, got, step.want)
			}
		}
		for range 3600 {
			time.Sleep(time.Second)
			d.Networks()
		}
		if listings > 100 {
			t.Errorf("routes were listed %d times in an hour", listings)
		}
	})
}
