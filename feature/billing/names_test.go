package billing

import (
	"net/http"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

func TestServicesAreFoundByNames(t *testing.T) {
	b := newShop(t)
	b.powerOn("a", "guest7")
	profile := shared.Profile{Account: "client-1", Name: "Kettle", Email: "k@example.net"}
	b.f.Apply(shared.Profiles.Put(shared.ProfileID("client-1"), profile, nil))
	b.cron("1/a/active", "2/b/active")
	viewer := b.addToken("reader", fsm.ScopeViewer)
	for search, want := range map[string]int{"GUEST7": 1, "kettle": 1, "Shop": 2, "guest": 0, "k@example.net": 0} {
		_, body := b.call(http.MethodGet, servicesPath+"?search="+search, viewer, "")
		if strings.Count(body, `"id"`) != want || strings.Contains(body, `"vm_name":"guest7"`) != (want > 0) {
			t.Errorf("%s finds %s, want %d services", search, body, want)
		}
	}
}

func TestRootIsRefusedIfATokenHasThatName(t *testing.T) {
	b := newShop(t)
	admin := b.addToken("admin2", fsm.ScopeAdmin)
	b.f.Apply(syncstate.Read(b.f.View(), actors.Root, fsm.ReasonUnpaid).Claim())
	trust := func(status int, says, token string) {
		t.Helper()
		b.want(status, says, http.MethodPut, trustedNamesPath, token, `{"actor":"`+actorNamed("root")+`","trusted":true}`)
	}
	trust(http.StatusUnprocessableEntity, "unix:0 or token:root", apitest.Tokens()["root"])
	b.f.Apply(fsm.DeleteToken{Name: "root"})
	trust(http.StatusNoContent, "", admin)
	if !syncstate.Read(b.f.View(), actors.Root, fsm.ReasonUnpaid).TrustsNames {
		t.Error("root does not mean unix:0")
	}
}
