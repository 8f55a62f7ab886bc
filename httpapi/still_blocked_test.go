package httpapi

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
)

// liftLab returns a fleet with two VMs of one account on n3.
func liftLab(t *testing.T) (*apitest.Fleet, *Server) {
	t.Helper()
	f := newFleet(t, "n2", "n3")
	f.Apply(fsm.Batch{Ops: append(onNode("web", "n3", "52:54:00:00:00:01", "acct-1", "203.0.113.7"),
		onNode("db", "n3", "52:54:00:00:00:02", "acct-1", "203.0.113.8")...)})
	return f, newServer(t, f)
}

func block(t *testing.T, s *Server, body string) string {
	t.Helper()
	return decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks", body: body}), 201).ID
}

// TestALiftNamesWhatStaysBlocked covers a VM that is blocked twice, by itself and by its account.
func TestALiftNamesWhatStaysBlocked(t *testing.T) {
	_, s := liftLab(t)
	unpaid := block(t, s, `{"target":{"account":"acct-1"},"reason":"unpaid"}`)
	abuse := block(t, s, `{"target":{"vm":"web"},"reason":"abuse"}`)
	check := func(what string, b *wire.Block) {
		t.Helper()
		if b == nil || len(b.StillBlocked) != 1 || b.StillBlocked[0].VM != "web" || len(b.StillBlocked[0].By) != 1 ||
			b.StillBlocked[0].By[0].Block != abuse {
			t.Errorf("%s: %+v", what, b)
		}
	}
	path := "/v1/blocks/" + unpaid
	check("a dry run", decode[wire.Preview](t, s.do(t, request{method: "DELETE", path: path + "?dry_run=true"}), 200).Would.Block)
	lifted := decode[wire.Block](t, s.do(t, request{method: "DELETE", path: path}), 200)
	check("the lift", &lifted)
	read := decode[wire.Block](t, s.do(t, request{method: "GET", path: path}), 200)
	check("the block", &read)
	if b := decode[wire.Block](t, s.do(t, request{method: "DELETE", path: "/v1/blocks/" + abuse}), 200); len(b.StillBlocked) != 0 {
		t.Errorf("both blocks are lifted, but the VM is said to be still blocked: %+v", b.StillBlocked)
	}
}

// TestALiftNeedsTheNodeOfTheVM: other nodes' receipts do not free a VM whose own node may not know of the lift.
func TestALiftNeedsTheNodeOfTheVM(t *testing.T) {
	f, s := liftLab(t)
	b := decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks?wait=enforced", body: `{"target":{"vm":"web"}}`}), 201)
	f.Set(func() { f.Peers["n3"].Down, f.Peers["n3"].Alive = true, false })
	lifted := decode[wire.Block](t, s.do(t, request{method: "DELETE", path: "/v1/blocks/" + b.ID + "?wait=enforced&timeout=200ms"}), 202)
	if len(lifted.StillBlocked) != 1 || !strings.Contains(lifted.StillBlocked[0].Why, "systemctl start palisade") {
		t.Errorf("the lift says %+v", lifted.StillBlocked)
	}
	if r := decode[wire.Receipts](t, s.do(t, request{method: "GET", path: "/v1/blocks/" + b.ID + "/receipts"}), 200); r.Complete ||
		len(r.StillBlocked) != 1 {
		t.Errorf("the receipts say %+v", r)
	}
}

// TestWhoPaidIsFree: billing may have blocked single VMs of an account. With vms=true, it can lift these blocks by the account.
func TestWhoPaidIsFree(t *testing.T) {
	_, s := liftLab(t)
	web := block(t, s, `{"target":{"vm":"web"},"reason":"unpaid"}`)
	block(t, s, `{"target":{"vm":"db"},"reason":"abuse"}`)
	const lift = "/v1/blocks?account=acct-1&reason=unpaid"
	if p := decode[wire.Problem](t, s.do(t, request{method: "DELETE", path: lift}), 404); !strings.Contains(p.Detail, web) ||
		!strings.Contains(p.Detail, "vms=true") {
		t.Errorf("refused with %q", p.Detail)
	}
	if p := decode[wire.Problem](t, s.do(t, request{method: "DELETE", path: "/v1/blocks?vm=web&reason=unpaid&vms=true"}),
		422); !strings.Contains(p.Detail, "account") {
		t.Errorf("refused with %q", p.Detail)
	}
	if done := decode[wire.Page[wire.Block]](t, s.do(t, request{method: "DELETE", path: lift + "&vms=true"}), 200); len(done.Items) != 1 ||
		done.Items[0].ID != web {
		t.Errorf("lifted %+v", done.Items)
	}
}

// TestALiftThatFoundNothingIsNotRemembered: a retry with the same key lifts a block that was added later.
func TestALiftThatFoundNothingIsNotRemembered(t *testing.T) {
	_, s := liftLab(t)
	lift := request{method: "DELETE", path: "/v1/blocks?vm=web&reason=unpaid", header: map[string]string{"Idempotency-Key": "invoice-17-paid"}}
	decode[wire.Problem](t, s.do(t, lift), 404)
	id := block(t, s, `{"target":{"vm":"web"},"reason":"unpaid"}`)
	for range 2 { // the answer may have been lost
		if done := decode[wire.Page[wire.Block]](t, s.do(t, lift), 200); len(done.Items) != 1 || done.Items[0].ID != id {
			t.Errorf("lifted %+v", done.Items)
		}
	}
}

// TestChangesWaitForANode checks that the list of blocks says which blocks and lifts the kernel of a dead node may lack. It does not name a
// block that the kernel had before the node died.
func TestChangesWaitForANode(t *testing.T) {
	f, s := liftLab(t)
	enforced := func(method, path, body string, status int) string {
		t.Helper()
		return decode[wire.Block](t, s.do(t, request{method: method, path: path + "?wait=enforced&timeout=200ms", body: body}), status).ID
	}
	old := enforced("POST", "/v1/blocks", `{"target":{"vm":"web"}}`, 201)
	lifted := enforced("POST", "/v1/blocks", `{"target":{"vm":"db"}}`, 201)
	waits := func() string {
		t.Helper()
		var all []string
		for _, b := range decode[wire.Page[wire.Block]](t, s.do(t, request{path: "/v1/blocks?state=all&waits=true"}), 200).Items {
			for _, u := range b.Unconfirmed {
				if u.Lacks {
					all = append(all, b.ID+" "+b.State+" "+u.Node)
				}
			}
		}
		return strings.Join(all, ", ")
	}
	if got := waits(); got != "" {
		t.Errorf("all nodes are well, and these wait: %s", got)
	}
	f.Set(func() { f.Peers["n3"].Down, f.Peers["n3"].Alive = true, false })
	enforced("DELETE", "/v1/blocks/"+lifted, "", 202)
	newer := enforced("POST", "/v1/blocks", `{"target":{"prefix":"198.51.100.7"}}`, 201)
	if got, want := waits(), lifted+" lifted n3, "+newer+" active n3"; got != want {
		t.Errorf("n3 is dead, and these wait: %s; want %s", got, want)
	}
	for _, b := range decode[wire.Page[wire.Block]](t, s.do(t, request{path: "/v1/blocks"}), 200).Items {
		if lacks := len(b.Unconfirmed) == 1 && b.Unconfirmed[0].Lacks; lacks != (b.ID == newer) {
			t.Errorf("n3 is dead; of block %s (%s was in force there before), the list has unconfirmed %+v", b.ID, old, b.Unconfirmed)
		}
	}
	f.Set(func() { f.Peers["n3"].Down, f.Peers["n3"].Alive = false, true })
	if got := waits(); got != "" {
		t.Errorf("n3 is back, and these wait: %s", got)
	}
}

// TestARefusalThatIsReplayedSaysSo: the answer to a retry says that it repeats the first refusal, because the reason for that may no longer
// exist.
func TestARefusalThatIsReplayedSaysSo(t *testing.T) {
	f, s := liftLab(t)
	f.Apply(fsm.PutProtected{VM: "web", Note: "the shop"})
	add := request{method: "POST", path: "/v1/blocks", body: `{"target":{"vm":"web"}}`,
		header: map[string]string{"Idempotency-Key": "ticket-4711"}}
	if p := decode[wire.Problem](t, s.do(t, add), 409); strings.Contains(p.Detail, "first request") {
		t.Errorf("the first answer says %q", p.Detail)
	}
	f.Apply(fsm.DeleteProtected{VM: "web"})
	res := s.do(t, add)
	if p := decode[wire.Problem](t, res, 409); !strings.Contains(p.Detail, "first request with this Idempotency-Key") ||
		res.Header.Get("Idempotency-Replayed") != "true" {
		t.Errorf("the answer says %q, with the headers %v", p.Detail, res.Header)
	}
}
