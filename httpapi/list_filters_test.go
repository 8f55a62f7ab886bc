package httpapi

import (
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/bans"
)

func TestListsFilterBansAndSearch(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.DeclareVM{ID: "kvm-7", Name: "shop.example.org", Owner: "client-7"})
	f.Apply(fsm.PutGuard{VM: "kvm-7"}) // is listed as an exemption
	f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "debtor"}, Reason: fsm.ReasonUnpaid, Duration: time.Hour})
	for _, prefix := range []string{"203.0.113.9/32", "198.18.0.0/24"} {
		target := fsm.Target{Prefix: netip.MustParsePrefix(prefix)}
		f.Apply(fsm.AddBlock{Target: target, Reason: fsm.ReasonAttack, Note: bans.Note("sshd"), Duration: time.Hour})
	}
	s := newServer(t, f)
	for path, want := range map[string]int{
		"blocks": 3, "blocks?ban=true": 2, "blocks?ban=false": 1,
		"schedule": 3, "schedule?ban=true": 2, "schedule?ban=false": 1, "schedule?reason=unpaid": 1, "schedule?search=198.18.0.5": 1,
		"audit?action=block": 3, "audit?ban=true": 2, "audit?action=block&ban=false": 1, "audit?action=block&ban=false&order=oldest": 1,
		"exemptions?search=SHOP": 1, "exemptions?search=ient-7": 1, "exemptions?search=debtor": 0,
	} {
		if got := decode[wire.CountedPage[any]](t, s.do(t, get("/v1/"+path)), http.StatusOK); len(got.Items) != want {
			t.Errorf("%s has %d items, want %d", path, len(got.Items), want)
		}
	}
	if n := decode[wire.Status](t, s.do(t, get("/v1/status")), http.StatusOK).Counts; n.ActiveBlocks != 3 || n.ActiveBans != 2 {
		t.Errorf("%d of %d blocks count as bans, want 2 of 3", n.ActiveBans, n.ActiveBlocks)
	}
}
