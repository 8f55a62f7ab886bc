package antispoof

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

const macVRRP = "00:00:5e:00:01:33"

func macOf(text string) fsm.MAC {
	mac, _ := fsm.ParseMAC(text)
	return mac
}

func (b *bed) grant(vm, mac string) {
	b.state.Apply(kindGrants.Put(objects.OfVM+vm, macGrants{MACs: []macGrant{{MAC: macOf(mac), Since: time.Now()}}}, nil))
}

func TestAnAllowedMACPassesUntilItIsSomebodyElses(t *testing.T) {
	n, b := twoGuests(t)
	w := newWireTap(t, n.Blocked, n.Innocent)
	check := func(when string, want bool) {
		t.Helper()
		own, forged := w.send(frameFrom(macVRRP, "10.7.0.2")), w.send(frameFrom(macVRRP, "10.7.0.5"))
		if got := w.arrived(w.send(frameFrom(macOwn, "10.7.0.2"))); got[own] != want || got[forged] {
			t.Errorf("%s: its own address passes: %t, another: %t", when, got[own], got[forged])
		}
	}
	check("not allowed", false)
	b.grant("vnet1", macVRRP)
	b.grant("vnet2", macVRRP) // as after two requests at the same moment
	b.sync()
	check("allowed", true)
	if problem := b.suspendedGrants(time.Now()); !strings.Contains(problem, "VM vnet2 is suspended") {
		t.Errorf("the later grant raises %q", problem)
	}
	remote := func(mac, tap string) fsm.Op {
		return fsm.ObserveVM{ID: "far", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{{MAC: macOf(mac), Tap: tap}}}
	}
	for _, step := range []struct {
		when   string
		op     fsm.Op
		passes bool
	}{
		{"a gateway has it", fsm.PutNode{Node: fsm.Node{ID: "n2", MACs: []fsm.MAC{macOf(macVRRP)}}}, false},
		{"the gateway has another", fsm.PutNode{Node: fsm.Node{ID: "n2"}}, true},
		{"a VM elsewhere has it", remote(macVRRP, "tap0"), false},
		{"that VM has another", remote(macOther, "tap0"), true},
		{"a tenant has chosen it", remote(macVRRP, "one-7-0"), true},
	} {
		res := b.state.Apply(step.op)
		change := featuretest.Current(b.state.View(), b.nics)
		change.Reset, change.Events = false, []*fsm.Event{{VM: res.VM, Node: res.Node}}
		featuretest.Sync(t, b.tables, change)
		check(step.when, step.passes)
	}
	vm, _ := b.state.View().VM("vnet1")
	for _, owner := range []fsm.DeclareVM{{Owner: "first"}, {Owner: "corrected", SameCustomer: true}} {
		owner.ID, owner.KeepAddresses = vm.ID, true
		b.state.Apply(owner)
		b.sync()
		check("the "+owner.Owner+" owner", true)
	}
	b.state.Apply(fsm.DeclareVM{ID: vm.ID, Addresses: vm.Declared, Owner: "buyer"})
	b.sync()
	check("another owner", false)
}

// requester returns a function that sends an admin's request below /v1/vms/, and checks the response.
func requester(t *testing.T, f *apitest.Fleet) func(request, body string, status int, text string) {
	s, err := httpapi.New(api.Options{Backend: f, Routes: parts(feature.Node{}).Routes})
	if err != nil {
		t.Fatal(err)
	}
	return func(request, body string, status int, text string) {
		t.Helper()
		method, path, _ := strings.Cut(request, " ")
		req := httptest.NewRequest(method, "/v1/vms/"+path, strings.NewReader(body))
		req.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
		req.Header.Set("Content-Type", "application/json")
		res := httptest.NewRecorder()
		s.Handler().ServeHTTP(res, req)
		if res.Code != status || !strings.Contains(res.Body.String(), text) {
			t.Errorf("%s %s: %d %s, want %d with %q", request, body, res.Code, res.Body, status, text)
		}
	}
}

func TestWhichMACsCanBeAllowed(t *testing.T) {
	const gateway, otherVRRP = "00:00:5e:00:01:01", "00:00:5e:00:01:02"
	f := apitest.NewUpgraded(t, fsm.Format)
	f.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: fsm.Format, MACs: []fsm.MAC{macOf(gateway)}}})
	for vm, owner := range map[string]string{"a1": "ann", "a2": "ann", "b1": "bob", "x1": "", "x2": ""} {
		f.Apply(fsm.ObserveVM{ID: vm, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{{MAC: apitest.MAC(vm), Tap: "tap" + vm}}})
		f.Apply(fsm.DeclareVM{ID: vm, Owner: owner})
	}
	learnedOn := func(ports ...string) {
		topic, answer := askPorts.By(func(context.Context, fsm.MAC) *[]string { return &ports })
		f.Set(func() { f.Peers["n1"].Answers = map[string]fsm.Answerer{topic: answer} })
	}
	do := requester(t, f)
	allow := func(vm, mac string, force bool, status int, text string) {
		t.Helper()
		do("POST "+vm+"/allowed-macs", fmt.Sprintf(`{"mac":%q,"force":%t}`, mac, force), status, text)
	}
	for _, mac := range []string{"", "vrrp", everybody, "01:00:5e:00:00:12", "00:00:00:00:00:00"} {
		allow("a1", mac, true, http.StatusUnprocessableEntity, "unicast")
	}
	allow("a1", gateway, true, http.StatusConflict, "gateways")
	allow("a1", apitest.MAC("b1").String(), true, http.StatusConflict, "NIC of VM b1")
	allow("a1", macVRRP, false, http.StatusConflict, "did not say")
	learnedOn("eth0")
	allow("a1", macVRRP, false, http.StatusConflict, "port eth0")
	allow("x1", otherVRRP, true, http.StatusOK, otherVRRP)
	allow("x2", otherVRRP, true, http.StatusConflict, "one account")
	learnedOn("tapb1")
	allow("a1", macVRRP, false, http.StatusConflict, "port tapb1")
	learnedOn("fwpr1", "tapa2")
	allow("a1", macVRRP, false, http.StatusOK, macVRRP)
	allow("a1", strings.ToUpper(macVRRP), false, http.StatusOK, macVRRP)
	allow("a2", macVRRP, false, http.StatusOK, macVRRP)
	allow("b1", macVRRP, true, http.StatusConflict, "allowed for VM a1")
	learnedOn()
	for i := range maxAllowedMACs - 1 {
		allow("a1", fmt.Sprintf("02:00:00:00:00:%02x", i), false, http.StatusOK, "")
	}
	allow("a1", "02:00:00:00:01:00", false, http.StatusConflict, "at most 16")
	do("DELETE a2/allowed-macs/"+macVRRP, "", http.StatusOK, `"items":[]`)
	do("DELETE a2/allowed-macs/"+macVRRP, "", http.StatusNotFound, "not an allowed")

	f.Apply(fsm.DeclareVM{ID: "a1", Owner: "bob"})
	allow("a1", "02:00:00:00:01:00", false, http.StatusOK, "")
	if got := grantsOf(f.View(), "a1"); len(got) != 1 {
		t.Errorf("the buyer's first grant has revived the seller's: %+v", got)
	}
}
