package httpapi

import (
	"crypto/sha256"
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

func TestOnlyARealSaleEndsABlockOnAHeldAddress(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm1", "web", "n1", "203.0.113.7")
	f.Apply(fsm.DeclareVM{ID: "vm1", Owner: "openstack:shop"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("203.0.113.7/32")}, Reason: fsm.ReasonAbuse, WhileHeld: true})
	const secret = "billing-secret-0123456789"
	f.Apply(fsm.CreateToken{Name: "billing", Scope: fsm.ScopeBilling, Hash: sha256.Sum256([]byte(secret))})
	sale := request{method: "PUT", path: "/v1/vms/vm1", body: `{"owner":"openstack:other"}`, token: secret}
	decode[wire.Problem](t, newServer(t, f).do(t, sale), 403)
	f.Apply(fsm.DeclareVM{ID: "vm1", Owner: "acct-1"})
	if f.View().CountActive() != 1 {
		t.Error("the block has ended when the tenant got the name of its billing account")
	}
}
