package httpapi

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

func TestAnEditOfABlockedVMSparesItsNeighbours(t *testing.T) {
	onVM, onAccount := fsm.AddBlock{Target: fsm.Target{VM: "debtor"}}, fsm.AddBlock{Target: fsm.Target{Account: "ann"}}
	onEve := fsm.AddBlock{Target: fsm.Target{Account: "eve"}}
	scheduled := fsm.AddBlock{Target: onVM.Target, StartsAt: time.Now().Add(time.Hour)}
	shares := fsm.DeclareVM{ID: "debtor", Owner: "ann", Addresses: []netip.Prefix{mustPrefix(t, "203.0.113.2/32")}}
	limit := fsm.PutSettings{Settings: fsm.Settings{MaxVMs: 2, MaxAddresses: 1000}}
	const neighbour, network = `{"addresses":["203.0.113.2"]}`, `{"addresses":["203.0.113.0/29"]}`
	for name, c := range map[string]struct {
		before     []fsm.Op
		patch      string
		cuts       string // empty if the edit is accepted
		needsAdmin bool
	}{
		"a neighbour's address":     {[]fsm.Op{onVM}, neighbour, "vm2 (shop)", false},
		"a network":                 {[]fsm.Op{onVM}, network, "vm2 (shop), vm3", false},
		"a blocked account":         {[]fsm.Op{onAccount}, neighbour, "vm2 (shop)", false},
		"a block that starts later": {[]fsm.Op{scheduled}, neighbour, "vm2 (shop)", false},
		"a blocked owner":           {[]fsm.Op{shares, onEve}, `{"owner":"eve"}`, "vm2 (shop)", false},
		"more VMs than allowed":     {[]fsm.Op{onVM, limit}, network, "vm2 (shop), vm3", true},
		"no block":                  {nil, network, "", false},
		"a free address":            {[]fsm.Op{onVM}, `{"addresses":["203.0.113.9"]}`, "", false},
		"cut off before":            {[]fsm.Op{shares, onVM}, `{"name":"renamed"}`, "", false},
		"a VM of the same account":  {[]fsm.Op{onAccount, fsm.DeclareVM{ID: "vm2", Owner: "ann"}}, neighbour, "", false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t)
			f.RunVM("debtor", "debtor", "n1", "203.0.113.1")
			f.RunVM("vm2", "shop", "n1", "203.0.113.2")
			f.RunVM("vm3", "vm3", "n2", "203.0.113.3")
			f.Apply(fsm.DeclareVM{ID: "debtor", Owner: "ann"})
			for _, op := range c.before {
				f.Apply(op)
			}
			s := newServer(t, f)
			edit := func(query string) request {
				return request{method: "PATCH", path: "/v1/vms/debtor" + query, body: c.patch, token: operatorToken}
			}
			if c.cuts == "" {
				decode[wire.VM](t, s.do(t, edit("")), 200)
				return
			}
			if p := refused(t, s, edit(""), 409, wire.CodeConflict); !strings.Contains(p.Detail, ": "+c.cuts+";") {
				t.Errorf("refused with %q", p.Detail)
			}
			if would := decode[wire.Preview](t, s.do(t, edit("?dry_run=true")), 200).Would; would.Status != 409 {
				t.Errorf("a dry run says %+v", would)
			}
			forced := edit("?force=true")
			if c.needsAdmin {
				refused(t, s, forced, 409, wire.CodeConflict)
				forced.token = ""
			}
			if res := s.do(t, forced); res.StatusCode != http.StatusOK ||
				!strings.Contains(res.Header.Get(wire.HeaderOverridden), c.cuts) {
				t.Errorf("with force: %d, %v", res.StatusCode, res.Header)
			}
		})
	}
}
