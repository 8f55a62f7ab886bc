package httpapi

import (
	"net/http"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
)

func TestABlockOnAllVMsNamesTheProxiesThatItMisses(t *testing.T) {
	f := newFleet(t)
	s := newServer(t, f)
	for id, port := range map[string]string{"mail": "25", "protected": "25", "exempt": "25", "web": "80"} {
		f.Apply(fsm.ObserveVM{
			ID: id, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{{MAC: apitest.MAC(id), Tap: id}},
			Devices: []fsm.Device{{Name: "p", Type: "proxy", Listen: "tcp:0.0.0.0:2000", Connect: "tcp:127.0.0.1:" + port}},
		})
	}
	f.Apply(fsm.PutProtected{VM: "protected"})
	add := func(direction string, status int) wire.Block {
		body := `{"target":{"all_vms":true},"kind":"ports","ports":["tcp/25"],"direction":"` + direction + `"}`
		return decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks?wait=enforced", body: body}), status)
	}
	if b := add("out", http.StatusCreated); len(b.NotCutOff) != 0 {
		t.Errorf("no VM sends mail through a proxy, but it names %+v", b.NotCutOff)
	}
	b := add("in", http.StatusAccepted)
	if len(b.NotCutOff) != 2 {
		t.Errorf("it names %+v", b.NotCutOff)
	}
	block, _ := f.View().Block(b.ID)
	smtp := fsm.CauseOf(block)
	f.ApplyAsStaff(fsm.GrantExemption{Subject: fsm.Target{VM: "exempt"}, From: smtp, Note: "a relay"})
	b = decode[wire.Block](t, s.do(t, request{path: "/v1/blocks/" + b.ID}), http.StatusOK)
	if len(b.NotCutOff) != 1 || b.NotCutOff[0].VM != "mail" {
		t.Errorf("after the exemption, it names %+v", b.NotCutOff)
	}
}
