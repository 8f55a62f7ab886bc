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

func TestABlockOnACustomersAddressEndsWithItByDefault(t *testing.T) {
	f := newFleet(t)
	f.RunVM("web", "web", "n1", "203.0.113.7", "2001:db8:7::1")
	f.Apply(fsm.DeclareVM{ID: "web", Owner: "ann", Addresses: []netip.Prefix{mustPrefix(t, "198.51.100.8/29")}})
	f.Apply(fsm.AssignAddresses{
		ID: "web", Source: fsm.SourceBilling, Assignments: []fsm.Assignment{{Prefix: mustPrefix(t, "192.0.2.7/32"), Use: fsm.UseOnNIC}},
	})
	f.RunVM("one", "one", "n1", "203.0.113.20")
	f.RunVM("two", "two", "n2", "203.0.113.20")
	s := newServer(t, f)
	ends := map[string]bool{}
	for _, c := range []struct {
		prefix, more string
		ends         bool
	}{
		{"203.0.113.7", "", true},
		{"2001:db8:7::/64", "", true},
		{"198.51.100.8/29", "", true},
		{"203.0.113.7", `,"while_held":false`, false},
		{"203.0.113.7", `,"reason":"legal"`, false},
		{"203.0.113.7", `,"reason":"legal","while_held":true`, true},
		{"203.0.113.0/28", "", false},
		{"2001:db8:7::/48", "", false},
		{"203.0.113.99", "", false}, // nobody has it
		{"203.0.113.20", "", false}, // two customers have it
		{"192.0.2.7", "", false},    // only billing knows who has it
	} {
		body := `{"target":{"prefix":"` + c.prefix + `"}` + c.more + `}`
		items, _ := bulk(t, s, "", body, 200)
		for _, b := range []wire.Block{add(t, s, body), *items[0].Block} {
			ends[b.ID] = c.ends
			if (b.Holder != nil) != c.ends {
				t.Errorf("%s: the holder is %v", body, b.Holder)
			}
		}
	}
	f.ApplyAsStaff(fsm.DeclareVM{ID: "web", Owner: "bob", OwnerOnly: true})
	for id, want := range ends {
		if b, _ := f.View().Block(id); b.State.Over() != want {
			t.Errorf("after the sale, %s on %s is %s", id, b.Target, b.State)
		}
	}
}

func TestARetryRepeatsTheDefaultHolder(t *testing.T) {
	f := newFleet(t)
	f.RunVM("web", "web", "n1", "203.0.113.7")
	f.Apply(fsm.DeclareVM{ID: "web", Owner: "ann"})
	s := newServer(t, f)
	send := func() {
		t.Helper()
		for path, want := range map[string]int{"/v1/blocks": 201, "/v1/blocks/bulk": 200} {
			q := request{method: "POST", path: path, body: `{"target":{"prefix":"203.0.113.7"}}`}
			q.header = map[string]string{"Idempotency-Key": path}
			if res := s.do(t, q); res.StatusCode != want {
				t.Errorf("%s: %d", path, res.StatusCode)
			}
		}
	}
	send()
	f.ApplyAsStaff(fsm.DeclareVM{ID: "web", Owner: "bob"})
	send()
	if n := f.View().CountActive(); n != 0 {
		t.Errorf("%d blocks apply to the next customer", n)
	}
}
