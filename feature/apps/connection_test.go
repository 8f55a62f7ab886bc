package apps

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/connection"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// declare registers a VM.
func (b *bed) declare(id, name, owner string, addresses ...string) {
	b.t.Helper()
	body := map[string]any{"name": name, "owner": owner, "addresses": addresses}
	call[any](b, "PUT", "/v1/vms/"+id, body, 200)
}

// link links the app shop to a port of a VM. address may be empty.
func (b *bed) link(vm, address string, port uint16, status int) wire.Problem {
	b.t.Helper()
	r := apitypes.LinkRequest{VM: vm, Port: port}
	if address != "" {
		r.Address = netip.MustParseAddr(address)
	}
	return call[wire.Problem](b, "PUT", "/v1/apps/shop", apitypes.AppRequest{Link: []apitypes.LinkRequest{r}}, status)
}

func (b *bed) shop() *state.App {
	a, _ := state.Apps.Get(b.View(), "shop")
	a.ID = "shop"
	return &a
}

func TestAFullLinkTakesItsOwnPortsAgain(t *testing.T) {
	b := newBed(t)
	b.runShop()
	b.declare("v1", "db1", "ann", "203.0.113.1")
	for port := 1; port <= state.MaxLinkPorts; port++ {
		b.link("db1", "", uint16(port), 200)
	}
	b.link("db1", "", 1, 200)
	b.link("db1", "", 5432, 422)
}

func TestALinkStaysWithinTheAccount(t *testing.T) {
	b := newBed(t)
	b.runShop()
	missing := b.link("db1", "", 5432, 422)
	b.declare("v1", "db1", "bob", "203.0.113.1")
	if foreign := b.link("db1", "", 5432, 422); foreign.Detail != missing.Detail {
		t.Errorf("bob's VM is refused with %q, and one that does not exist with %q", foreign.Detail, missing.Detail)
	}
	b.link("v1", "", 5432, 422)
	b.declare("v2", "db1", "ann", "203.0.113.2", "203.0.113.3")
	if refused := b.link("db1", "", 5432, 422); !strings.Contains(refused.Detail, "203.0.113.3") {
		t.Errorf("with two addresses: %s", refused.Detail)
	}
	b.link("db1", "203.0.113.1", 5432, 422)
	b.link("db1", "203.0.113.3", 5432, 200)
	b.link("db1", "", 6379, 200)
	if a := b.shop(); len(a.Links) != 1 || a.Links[0].VM != "v2" || !slices.Equal(a.Links[0].Ports, []uint16{5432, 6379}) || a.Version != 1 {
		t.Fatalf("the app is %+v", a)
	}
	call[any](b, "PUT", "/v1/vms/v2", map[string]string{"owner": "bob"}, 200)
	if policy, _ := connection.Policy(b.View(), b.shop(), b.shop().Links[0], b.now()); len(policy.Ports) > 0 {
		t.Error("the link is open after the VM was sold")
	}
	if b.plan1(); len(b.shop().Links) > 0 {
		t.Error("the link would come back with the VM")
	}
}

func TestBlocksHoldOnALink(t *testing.T) {
	later := time.Now().Add(time.Hour)
	vm := fsm.Target{VM: "v1"}
	address := func(a string) fsm.Target { return fsm.Target{Prefix: netip.MustParsePrefix(a + "/32")} }
	for name, c := range map[string]struct {
		block fsm.AddBlock
		after time.Duration
		open  int
		bits  uint64
	}{
		"the VM":             {block: fsm.AddBlock{Target: vm}},
		"its account, out":   {block: fsm.AddBlock{Target: fsm.Target{Account: "ann"}, Terms: fsm.Terms{Direction: fsm.Out}}},
		"the linked address": {block: fsm.AddBlock{Target: address("203.0.113.2")}},
		"its other address":  {block: fsm.AddBlock{Target: address("203.0.113.3")}, open: 2},
		"a port": {
			block: fsm.AddBlock{Target: vm, Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 6, First: 5432, Last: 5432}}}},
			open:  1,
		},
		"a limit": {block: fsm.AddBlock{Target: vm, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Bits: 1e6}}}, open: 2,
			bits: 1e6},
		"planned":             {block: fsm.AddBlock{Target: vm, StartsAt: later}, open: 2},
		"due, without quorum": {block: fsm.AddBlock{Target: vm, StartsAt: later}, after: 2 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBed(t)
			b.runShop()
			b.declare("v1", "db1", "ann", "203.0.113.2", "203.0.113.3")
			b.link("db1", "203.0.113.2", 5432, 200)
			b.link("db1", "", 6379, 200)
			c.block.Reason = "abuse"
			if res := b.Apply(c.block); res.Err != nil {
				t.Fatal(res.Err)
			}
			policy, _ := connection.Policy(b.View(), b.shop(), b.shop().Links[0], b.now().Add(c.after))
			if len(policy.Ports) != c.open || c.bits != 0 && policy.In.Bits != c.bits {
				t.Errorf("the link allows %+v", policy)
			}
		})
	}
}
