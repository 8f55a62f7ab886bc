package guests

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/inventory"
)

func TestAnOwnerIsRefusedExactlyIfThePlatformWouldUndoIt(t *testing.T) {
	for _, c := range []struct {
		named, wanted string
		doubt         inventory.OwnerDoubt
		refused       bool
	}{
		{named: "ann", wanted: "bob", refused: true},
		{named: "openstack:a", wanted: "openstack:b", refused: true},
		{named: "ann", wanted: "ann"},
		{named: "", wanted: "bob"},
		{named: "openstack:a", wanted: "42"},
		{named: "ann", wanted: "bob", doubt: inventory.OwnerRestored},
	} {
		withShop(t, func(s *shop) {
			topic, answer := s.observer.OverridingOwner()
			s.Set(func() { s.Peers["n1"].Answers[topic] = answer })
			vm := machine(reusedID, c.named, 1)
			vm.OwnerDoubt = c.doubt
			s.start(vm)
			s.currentObserver()
			s.Apply(fsm.GrantExemption{Subject: fsm.Target{VM: reusedID}, From: fsm.Cause{Reason: fsm.ReasonAbuse}, Duration: time.Hour})
			r := httptest.NewRequest(http.MethodPatch, "/v1/vms/"+reusedID, strings.NewReader(fmt.Sprintf(`{"owner":%q}`, c.wanted)))
			r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
			r.Header.Set("Content-Type", "application/json")
			w := httptest.NewRecorder()
			s.api.ServeHTTP(w, r)
			s.report()
			refused := w.Code == http.StatusConflict && strings.Contains(w.Body.String(), "change the owner there")
			stays, exempt := s.vm(reusedID).Owner == c.wanted, len(s.View().MovableExemptions(reusedID)) > 0
			if refused != c.refused || stays == c.refused || refused && !exempt {
				s.t.Errorf("%+v: the owner is %q, exempt is %t, after %d %s", c, s.vm(reusedID).Owner, exempt, w.Code, w.Body)
			}
		})
	}
}
