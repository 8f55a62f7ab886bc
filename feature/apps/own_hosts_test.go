package apps

import (
	"testing"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

func TestAnAppIsKeptToTheHostersOwnHosts(t *testing.T) {
	own := func(h *state.Host) { h.Own, h.Owner = true, "hoster" }
	w := withCopies(t, "a", "b")
	w.host("c", state.Back, own)
	w.host("d", state.Back, own)
	w.app(func(a *state.App) { a.OwnHosts = true })
	w.pass(time.Minute)
	w.want("there are two own hosts", "c:1 d:1", "")
	w.app(func(a *state.App) { a.Backs = 3 })
	w.pass(time.Second)
	w.want("but no third", "c:1 d:1", "2 not the hoster's own")

	w = withVolume(t)
	w.host("c", state.Back, own)
	w.app(func(a *state.App) { a.Version, a.OwnHosts = 2, true })
	w.pass(2 * time.Second)
	w.want("a lent host gets no new version", "a:1", "")
	if w.volumeOn("a").Save == "" {
		t.Error("the volume does not move")
	}
}

func TestOnlyNewAppsWithDataAreKeptToOwnHostsByDefault(t *testing.T) {
	b, m, request := annsVolume(t)
	call[any](b, "PUT", "/v1/hosts/"+m.id, apitypes.HostSettings{Own: true}, 204)
	lent := request
	lent.OwnHosts = new(false)
	for name, r := range map[string]AppRequest{"shop": request, "wiki": request, "plain": {Image: request.Image}, "lent": lent} {
		if got := call[AppStatus](b, "PUT", "/v1/apps/"+name, r, 200).OwnHosts; got != (name == "wiki") {
			t.Errorf("%s is kept to own hosts: %v", name, got)
		}
	}
}
