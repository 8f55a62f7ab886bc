package httpapi

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// reinstall makes a fleet in which guest4 was deleted and made anew: the VM vm104 is gone, vm404 has its name.
func reinstall(t *testing.T, before func(s *Server)) (*apitest.Fleet, *Server) {
	t.Helper()
	f := newFleet(t)
	s := newServer(t, f)
	f.RunVM("vm104", "guest4", "n1", "192.0.2.4")
	before(s)
	f.Apply(fsm.ObserveVM{ID: "vm104", Kind: "netns", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
	f.RunVM("vm404", "guest4", "n1", "192.0.2.4")
	return f, s
}

// TestANameMeansTheVMThatIsThere: after a VM was made anew, each route takes its name for the new one, and the old one is found by its
// id.
func TestANameMeansTheVMThatIsThere(t *testing.T) {
	first := request{method: "POST", path: "/v1/blocks", body: `{"target":{"vm":"guest4"},"reason":"unpaid"}`}
	first.header = map[string]string{"Idempotency-Key": "invoice-17"}
	f, s := reinstall(t, func(s *Server) {
		s.do(t, request{method: "PUT", path: "/v1/vms/vm104", body: `{"owner":"acct-41"}`})
		s.do(t, first)
	})
	f.Apply(shared.Successions.Put("vm104", shared.Succession{State: shared.Asked, VM: "vm404"}, nil))
	for _, c := range []struct {
		method, path, body string
		status             int
		says               string // words that the answer has
	}{
		{"GET", "/v1/vms/guest4", "", 200, `"id":"vm404"`},
		{"GET", "/v1/vms/vm104", "", 200, `"state":"gone"`},
		{"GET", "/v1/vms/vm104", "", 200, `"blocks":["b1"],"restriction":{"level":"none"`}, // it has no packets to stop
		{"GET", "/v1/explain?vm=guest4", "", 200, `"vm":"vm404"`},
		{"GET", "/v1/vms/guest4/drops", "", 200, ""},
		{"GET", "/v1/search?q=guest4&limit=1", "", 200, `"vms":[{"id":"vm404"`},
		{"DELETE", "/v1/blocks?vm=guest4&reason=abuse", "", 404, "no block on vm404"},
		// This also lifts the block on the old VM. If somebody transferred that to the new VM later, a customer who has paid would be blocked
		// again.
		{"DELETE", "/v1/blocks?vm=guest4&reason=unpaid", "", 200, `"id":"b1","target":{"vm":"vm104"}`},
		{"POST", "/v1/blocks?dry_run=true", `{"target":{"vm":"guest4"}}`, 200, `"target":{"vm":"vm404"}`},
		{"POST", "/v1/blocks", `{"target":{"vm":"guest4"},"reason":"abuse"}`, 201, `"target":{"vm":"vm404"}`},
		{"GET", "/v1/blocks?vm=guest4", "", 200, `"reason":"abuse"`},
		{"DELETE", "/v1/blocks?vm=guest4&reason=abuse", "", 200, `"target":{"vm":"vm404"}`},
		{"POST", "/v1/blocks/bulk", `{"target":{"vm":"guest4"},"reason":"attack"}`, 200, `"target":{"vm":"vm404"}`},
		{"POST", "/v1/blocks/bulk", `{"lift":{"target":{"vm":"guest4"},"reason":"attack"}}`, 200, `"target":{"vm":"vm404"}`},
		{"PUT", "/v1/vms/guest4", `{"owner":"acct-42"}`, 200, `"id":"vm404"`},
		{"POST", "/v1/guards", `{"vm":"guest4"}`, 201, `"vm":"vm404"`},
		{"DELETE", "/v1/guards/vm/guest4", "", 204, ""},
		// The answer to a block on the VM that is gone warns that it cuts nobody off.
		{
			"POST", "/v1/blocks", `{"target":{"vm":"vm104"},"reason":"legal"}`, 201,
			"VM vm104 is gone: this cuts nobody unless it comes back; the VM named guest4 is vm404 now",
		},
	} {
		res := s.do(t, request{method: c.method, path: c.path, body: c.body})
		text, _ := io.ReadAll(res.Body)
		if res.StatusCode != c.status || !strings.Contains(string(text), c.says) {
			t.Errorf("%s %s %s: %d %s\nwant %d %s", c.method, c.path, c.body, res.StatusCode, text, c.status, c.says)
		}
	}
	if n := f.View().CountVMs(); n != 2 {
		t.Errorf("there are %d VMs, want vm104 and vm404", n)
	}
	f.Apply(shared.Successions.Put("vm104", shared.Succession{State: shared.Declined, VM: "vm404"}, nil))
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm104"}, Reason: "unpaid"})
	refused(t, s, request{method: "DELETE", path: "/v1/blocks?vm=guest4&reason=unpaid"}, 404, wire.CodeNotFound) // vm104 was somebody else's
	// A retry gets the answer to the first request, although the name means another VM now.
	res := s.do(t, first)
	b := decode[wire.Block](t, res, http.StatusCreated)
	if b.ID != "b1" || b.Target.VM != "vm104" || res.Header.Get("Idempotency-Replayed") != "true" {
		t.Errorf("the retry got %+v", b)
	}
	if res := s.do(t, request{method: "DELETE", path: "/v1/vms/vm104"}); res.StatusCode != http.StatusNoContent {
		t.Errorf("the VM that is gone can't be forgotten: %d", res.StatusCode)
	}
}

// TestADeclarationMakesNoPhantom: a declaration under the name of a VM applies to that VM. If the declaration came first, the name means
// the real VM as soon as that appears.
func TestADeclarationMakesNoPhantom(t *testing.T) {
	f := newFleet(t)
	s := newServer(t, f)
	put := func(id string, status int) wire.VM {
		t.Helper()
		return decode[wire.VM](t, s.do(t, request{method: "PUT", path: "/v1/vms/" + id, body: `{"owner":"acct-42"}`}), status)
	}
	f.RunVM("vm1", "web", "n1", "192.0.2.1")
	if vm := put("web", 200); vm.ID != "vm1" || f.View().CountVMs() != 1 {
		t.Errorf("declared %+v of %d VMs, want vm1 alone", vm, f.View().CountVMs())
	}
	if vm := put("db", 200); vm.ID != "db" || vm.State != "declared" {
		t.Errorf("made %+v, want the new VM db", vm)
	}
	block := func(want string) {
		t.Helper()
		b := decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks", body: `{"target":{"vm":"db"}}`}), 201)
		if b.Target.VM != want || (b.Warning == "") != (want != "db") {
			t.Errorf("the block is on %s with the warning %q, want %s", b.Target.VM, b.Warning, want)
		}
	}
	block("db") // which no node has seen yet
	f.RunVM("vm2", "db", "n1", "192.0.2.2")
	block("vm2")
	if res := s.do(t, request{method: "DELETE", path: "/v1/vms/db"}); res.StatusCode != http.StatusNoContent {
		t.Errorf("the declared VM can't be removed: %d", res.StatusCode)
	}
	f.RunVM("vm3", "db", "n1", "192.0.2.3")
	refused(t, s, request{method: "PUT", path: "/v1/vms/db", body: `{}`}, http.StatusConflict, wire.CodeAmbiguous)
}
