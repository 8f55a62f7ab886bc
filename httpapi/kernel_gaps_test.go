package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/kernelgaps"
)

func TestStaffAreAskedBeforeANodeDropsEverything(t *testing.T) {
	f := newFleet(t)
	s := newServer(t, f)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	f.Apply(fsm.PutNode{Node: fsm.Node{ID: "old"}})
	lacks := func(kinds ...fsm.Kind) {
		for _, op := range kernelgaps.Publish(f.View(), "old", kinds) {
			f.Apply(op)
		}
	}
	add := func(target, terms string) request {
		return request{method: "POST", path: "/v1/blocks", body: `{"target":{` + target + `},` + terms + `}`}
	}
	const vm, ports, limit = `"vm":"vm-1"`, `"kind":"ports","ports":["tcp/25"]`, `"kind":"limit","rate":{"packets_per_second":9}`
	lacks(fsm.Limit, fsm.Ports, fsm.Reject)
	for _, terms := range []string{ports, limit} {
		if p := refused(t, s, add(vm, terms), http.StatusConflict, wire.CodeTooMany); !strings.Contains(p.Detail, "dropped on old") {
			t.Errorf("%s: %s", terms, p.Detail)
		}
		for _, override := range []string{`,"force":true`, `,"confirm_within":"1m"`} {
			res := s.do(t, add(vm, terms+override))
			if decode[wire.Block](t, res, http.StatusCreated); !strings.Contains(res.Header.Get(wire.HeaderOverridden), "dropped on old") {
				t.Errorf("%s: the response has %v", terms+override, res.Header)
			}
		}
	}
	decode[wire.Block](t, s.do(t, add(vm, `"kind":"reject"`)), http.StatusCreated)
	decode[wire.Block](t, s.do(t, add(`"all_vms":true`, ports)), http.StatusCreated) // it has rules of its own
	lacks(fsm.Limit)
	decode[wire.Block](t, s.do(t, add(vm, ports)), http.StatusCreated)
	lacks()
	decode[wire.Block](t, s.do(t, add(vm, limit)), http.StatusCreated)
}
