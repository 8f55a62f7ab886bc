package apps

import (
	"testing"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
)

func TestOnlyNewAppsWithDataAreKeptToOwnHostsByDefault(t *testing.T) {
	b, m, request := annsVolume(t)
	call[any](b, "PUT", "/v1/hosts/"+m.id, apitypes.HostSettings{Own: true}, 204)
	lent := request
	lent.OwnHosts = new(false)
	for name, r := range map[string]apitypes.AppRequest{"shop": request, "wiki": request, "plain": {Image: request.Image}, "lent": lent} {
		if got := call[apitypes.AppStatus](b, "PUT", "/v1/apps/"+name, r, 200).OwnHosts; got != (name == "wiki") {
			t.Errorf("%s is kept to own hosts: %v", name, got)
		}
	}
}
