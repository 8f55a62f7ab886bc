package billing

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

func TestATokenThatWaitsForRootStopsItsSyncAtOnce(t *testing.T) {
	f := apitest.New(t)
	credentials := map[string]shared.Credential{}
	for i, name := range []string{"cron", "panel", "shop"} {
		role := fsm.ScopeOperator
		if name == "shop" {
			role = fsm.ScopeBilling
		}
		f.Apply(fsm.CreateToken{Name: name, Scope: role, Hash: [32]byte{9, byte(i)}})
		token, _ := f.View().Token(name)
		credentials[name] = shared.TokenCredential(token)
		f.Apply(shared.Unconfirmed.Put(credentials[name].ID(), credentials[name], nil))
	}
	f.Apply(syncstate.ReadRun(f.View(), "token:cron", fsm.ReasonUnpaid).Claim())
	got := stoppedSyncs(f.View(), time.Now())
	for name, want := range map[string]bool{"cron": true, "panel": false, "shop": true} {
		if strings.Contains(got, "palisade token confirm "+name) != want {
			t.Errorf("%s must be named: %v, in %q", name, want, got)
		}
	}
	f.Apply(shared.Unconfirmed.Delete(credentials["cron"].ID(), 0))
	f.Apply(fsm.DeleteToken{Name: "shop"})
	if got := stoppedSyncs(f.View(), time.Now()); got != "" {
		t.Errorf("after one token is confirmed and the other deleted: %q", got)
	}
}
