package httpapi

import (
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/bans"
)

func TestListsFilterBansAndSearch(t *testing.T) {
	f := newFleet(t)
	f.Apply(fsm.DeclareVM{ID: "kvm-7", Name: "shop.example.org", Owner: "client-7"})
	f.Apply(fsm.PutProtected{VM: "kvm-7"}) // is listed as an exemption
	f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "debtor"}, Reason: fsm.ReasonUnpaid, Duration: time.Hour})
	for _, prefix := range []string{"203.0.113.9/32", "198.18.0.0/24"} {
		target := fsm.Target{Prefix: netip.MustParsePrefix(prefix)}
		f.Apply(fsm.AddBlock{Target: target, Reason: fsm.ReasonAttack, Note: bans.Note("sshd"), Duration: time.Hour})
	}
	s := newServer(t, f)
	get := func(path string) request { return request{method: http.MethodGet, path: path} }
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

func TestBanCountsFollowChangesAndSnapshots(t *testing.T) {
	f := newFleet(t)
	target := fsm.Target{Prefix: netip.MustParsePrefix("203.0.113.9/32")}
	ban := fsm.AddBlock{Target: target, Reason: fsm.ReasonAttack, Note: bans.Note("sshd")}
	f.Apply(fsm.Batch{Ops: []fsm.Op{ban, ban, ban, ban, fsm.LiftBlock{ID: "b1"}, fsm.PatchBlock{ID: "b2", Note: new("keep it")}}})
	ban.StartsAt = time.Now().Add(time.Hour)
	f.Apply(ban)
	restored, err := f.View().Clone()
	if err != nil {
		t.Fatal(err)
	}
	aborted := fsm.Command{Actor: "test", Time: time.Now(), Op: fsm.Batch{Ops: []fsm.Op{ban, fsm.LiftBlock{ID: "b99"}}, Atomic: true}}
	for i, v := range []*fsm.View{f.View(), restored.View(), f.View().After(aborted)} {
		if active, pending := v.CountBans(); active != 2 || pending != 1 {
			t.Errorf("view %d has %d active and %d pending bans, want 2 and 1", i, active, pending)
		}
	}
}
