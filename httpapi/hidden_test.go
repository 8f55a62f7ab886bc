package httpapi

import (
	"io"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestHidingChangesNoSharedDocument: parts of an answer can belong to the state, so fields are hidden in a copy.
func TestHidingChangesNoSharedDocument(t *testing.T) {
	nics := []wire.NIC{{MAC: "52:54:00:12:34:56", Tap: "vnet3"}}
	for _, scope := range []fsm.Scope{fsm.ScopeViewer, fsm.ScopeBilling} {
		out := api.ShownTo(scope, wire.VM{ID: "vm-1", NICs: nics})
		if out.NICs[0].MAC != "" || out.NICs[0].Tap != "vnet3" || out.ID != "vm-1" || nics[0].MAC == "" {
			t.Errorf("%s sees %+v of %+v", scope, out.NICs, nics)
		}
	}
	for _, scope := range []fsm.Scope{fsm.ScopeAdmin, fsm.ScopeOperator, fsm.ScopeAuditor} {
		if out := api.ShownTo(scope, wire.VM{NICs: nics}); out.NICs[0].MAC == "" {
			t.Errorf("%s sees no hardware address", scope)
		}
	}
}

// TestSearchesTellNothingHidden: whoever may not read a note or a hardware address can't find out by searching for parts of it either.
func TestSearchesTellNothingHidden(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: "abuse", Note: "canary"})
	f.Apply(fsm.DescribeList{Name: "feed", Note: new("canary")})
	s := newServer(t, f)
	for _, c := range []struct {
		token string
		finds bool
	}{{operatorToken, true}, {tokenWith(f, fsm.ScopeAuditor), true}, {viewerToken, false}, {tokenWith(f, fsm.ScopeBilling), false}} {
		for path, found := range map[string]string{
			"/v1/vms?search=52:54:00:01": `"id":"vm-1"`, "/v1/search?q=52:54:00:01": `"id":"vm-1"`, "/v1/blocks?search=52:54:00:01": `"id":"b`,
			"/v1/blocks?search=canary": `"id":"b`, "/v1/search?q=canary": `"reason":"abuse"`,
		} {
			body, _ := io.ReadAll(s.do(t, request{path: path, token: c.token}).Body)
			if strings.Contains(string(body), found) != c.finds {
				t.Errorf("%s answers %s %s", path, c.token, body)
			}
		}
		for _, path := range []string{"/v1/vms?search=192.0.2.7", "/v1/vms?search=web", "/v1/vms?search=192.0"} {
			if page := decode[wire.Page[wire.VM]](t, s.do(t, request{path: path, token: c.token}), 200); len(page.Items) != 1 {
				t.Errorf("%s finds %d VMs for %s", path, len(page.Items), c.token)
			}
		}
	}
}
