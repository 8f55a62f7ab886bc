package scheduler

import (
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

func TestAnAppIsKeptToTheHostersOwnHosts(t *testing.T) {
	own := func(h *state.Host) { h.Own, h.Owner = true, "hoster" }
	w := withCopies(t, "a", "b")
	w.host("c", state.AppHost, own)
	w.host("d", state.AppHost, own)
	w.app(func(a *state.App) { a.OwnHosts = true })
	w.pass(time.Minute)
	w.want("there are two own hosts", "c:1 d:1", "")
	w.app(func(a *state.App) { a.Backs = 3 })
	w.pass(time.Second)
	w.want("but no third", "c:1 d:1", "2 not the hoster's own")

	w = withVolume(t)
	w.host("c", state.AppHost, own)
	w.app(func(a *state.App) { a.Version, a.OwnHosts = 2, true })
	w.pass(2 * time.Second)
	w.want("a lent host gets no new version", "a:1", "")
	if w.volumeOn("a").Save == "" {
		t.Error("the volume does not move")
	}
}

// TestAppsHaveIPv6IfTheirFrontHas checks the addresses in the assignments of hosts.
func TestAppsHaveIPv6IfTheirFrontHas(t *testing.T) {
	for _, address := range []netip.Addr{{}, netip.MustParseAddr("2001:db8::1")} {
		w := newWorld(t)
		w.host("a", state.AppHost, nil)
		w.host("f", state.EntryHost, func(h *state.Host) { h.Address6 = address })
		w.app(func(*state.App) {})
		w.pass(5 * time.Second)
		c := state.ReadAll(w.View())
		b, f := assign.ForHost(c, "a").Backs[0], assign.ForHost(c, "f").Fronts[0]
		want := 1
		if address.IsValid() {
			want = 2
		}
		if len(b.Addresses) != want || len(f.Addresses) != want || len(f.Backs[0].Addresses) != want || len(b.Fronts[0].Addresses) != want ||
			!b.Addresses[want-1].Contains(f.Addresses[want-1].Addr()) || b.Addresses[want-1].Addr() == f.Addresses[want-1].Addr() {
			t.Errorf("with the front at %v, the back has %+v and the front %+v", address, b, f)
		}
	}
}
