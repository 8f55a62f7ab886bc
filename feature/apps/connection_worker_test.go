package apps

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/assign"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

func TestOnlyAnOwnWorkerWithOneReplicaCanBeLinked(t *testing.T) {
	b := newBed(t)
	image := b.runShop()
	missing := b.link("bobs", "", 3306, 422)
	for name, r := range map[string]apitypes.AppRequest{
		"bobs": {Account: new("bob"), Worker: true}, "db": {Account: new("ann"), Worker: true},
		"site": {Account: new("ann")}, "two": {Account: new("ann"), Worker: true, Backs: 2},
	} {
		r.Image = image
		call[any](b, "PUT", "/v1/apps/"+name, r, 200)
	}
	for name, want := range map[string]string{"bobs": missing.Detail, "site": "--worker", "two": "2 replicas", "shop": "localhost"} {
		if got := b.link(name, "", 3306, 422).Detail; !strings.Contains(got, want) {
			t.Errorf("%s is refused with %q, want %q", name, got, want)
		}
	}
	b.link("db", "203.0.113.1", 3306, 422)
	b.declare("v1", "db", "ann", "203.0.113.1")
	b.link("db", "", 3306, 200)
	if l := b.shop().Links[0]; l.VM != "v1" {
		t.Errorf("the name of a VM and a worker leads to %+v", l)
	}
	call[any](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Unlink: []string{"db"}}, 200)
	b.link("worker/db", "", 3306, 200)
	b.link("db", "", 3307, 200)
	if l := b.shop().Links[0]; l.Name != "db" || l.Worker != "db" || len(l.Ports) != 2 {
		t.Errorf("the link is %+v", l)
	}
	call[any](b, "PUT", "/v1/apps/db", apitypes.AppRequest{Backs: 2}, 422)
}

// linkWorker runs the app shop with a link to two ports of the worker db. routes returns what the entry host is to pass on.
func (b *bed) linkWorker() (hosts []*machine, routes func() []hostapi.WorkerRoute) {
	b.start(b.catalogs.Run)
	hosts = []*machine{b.join(apitypes.Invitation{Role: "back"}),
		b.join(apitypes.Invitation{Role: "front", Address: netip.MustParseAddr("203.0.113.5")})}
	for _, m := range hosts {
		m.follow()
	}
	call[any](b, "PUT", "/v1/apps/db", apitypes.AppRequest{Image: b.runShop(), Account: new("ann"), Worker: true}, 200)
	b.link("db", "", 3306, 200)
	b.link("db", "", 3307, 200)
	b.plan1(hosts...)
	return hosts, func() (all []hostapi.WorkerRoute) {
		for _, f := range assign.ForHost(state.ReadAll(b.View()), hosts[1].id).Fronts {
			all = append(all, f.Workers...)
		}
		return all
	}
}

func TestALinkNeverLeadsToTheWorkerOfAnotherAccount(t *testing.T) {
	b := newBed(t)
	hosts, routes := b.linkWorker()
	if l := call[apitypes.AppStatus](b, "GET", "/v1/apps/shop", nil, 200).Links[0]; l.State != "ready" || len(routes()) != 1 {
		t.Fatalf("the link is %+v, with the routes %v", l, routes())
	}
	call[any](b, "POST", "/v1/apps/db/transfer", apitypes.AppTransfer{Account: "bob"}, 200)
	b.plan1(hosts...)
	if l := call[apitypes.AppStatus](b, "GET", "/v1/apps/shop", nil, 200).Links[0]; l.State != "waiting" || l.From.IsValid() ||
		routes() != nil {
		t.Errorf("after the transfer, the link is %+v, with the routes %v", l, routes())
	}
}

func TestBlocksOnTheAccountApplyToALinkedWorker(t *testing.T) {
	b := newBed(t)
	_, routes := b.linkWorker()
	block := func(add fsm.AddBlock) {
		add.Target, add.Reason = fsm.Target{Account: "ann"}, "abuse"
		if res := b.Apply(add); res.Err != nil {
			t.Fatal(res.Err)
		}
	}
	block(fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Bits: 1e6}}})
	block(fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 6, First: 3306, Last: 3306}}}})
	if r := routes(); len(r) != 1 || !slices.Equal(r[0].Ports, []uint16{3307}) || r[0].Out.Bits != 1e6 {
		t.Errorf("with a limit and a closed port, the routes are %v", r)
	}
	block(fsm.AddBlock{Terms: fsm.Terms{Direction: fsm.Out}})
	if l := call[apitypes.AppStatus](b, "GET", "/v1/apps/shop", nil, 200).Links[0]; l.State != "blocked" || routes() != nil {
		t.Errorf("the link of a blocked account is %+v, with the routes %v", l, routes())
	}
}
