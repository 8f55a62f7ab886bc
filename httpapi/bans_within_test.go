package httpapi

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/bans"
)

func TestLiftingManyBansResumesAndTakesEffectOnce(t *testing.T) {
	const total = 2500 // three commits
	f := newFleet(t)
	s, address := newServer(t, f), netip.MustParseAddr("198.18.0.0")
	nextBan := func() fsm.Op {
		address = address.Next()
		return fsm.AddBlock{Target: fsm.Target{Prefix: netip.PrefixFrom(address, 32)}, Reason: fsm.ReasonAttack, Note: bans.Note("sshd")}
	}
	var batch fsm.Batch
	for range total {
		batch.Ops = append(batch.Ops, nextBan())
	}
	f.Apply(batch)
	lift := request{method: "DELETE", path: "/v1/bans?within=198.18.0.0/16", header: map[string]string{"Idempotency-Key": "k"}}
	refused(t, s, request{method: "DELETE", path: lift.path + "&note=%1b"}, http.StatusUnprocessableEntity, wire.CodeInvalid)

	f.Set(func() {
		f.FailWith = func(c fsm.Command) error {
			if c.Key == "k#1" {
				return fsm.ErrUnavailable
			}
			return nil
		}
	})
	if p := refused(t, s, lift, http.StatusServiceUnavailable, wire.CodeNoQuorum); !strings.Contains(p.Detail, "1000 bans are lifted") {
		t.Errorf("after one commit, the problem says %q", p.Detail)
	}
	f.Set(func() { f.FailWith = nil })
	for newer := range 2 {
		got := decode[wire.LiftedBans](t, s.do(t, lift), http.StatusOK)
		if active := f.View().CountActive(); len(got.Blocks) != total || active != newer {
			t.Errorf("%d bans were lifted and %d are active, want %d and %d", len(got.Blocks), active, total, newer)
		}
		f.Apply(nextBan())
	}
}

func TestALiftOfBansListsUpTo100OtherActiveBlocks(t *testing.T) {
	f := newFleet(t)
	s, address := newServer(t, f), netip.MustParseAddr("198.18.0.0")
	next := func() fsm.Target {
		address = address.Next()
		return fsm.Target{Prefix: netip.PrefixFrom(address, 32)}
	}
	f.Apply(fsm.AddBlock{Target: next(), Reason: fsm.ReasonAttack, Note: bans.Note("sshd")})
	f.Apply(fsm.AddBlock{Target: next(), Reason: fsm.ReasonMaintenance, StartsAt: time.Now().Add(time.Hour)})
	var batch fsm.Batch
	for range 101 {
		batch.Ops = append(batch.Ops, fsm.AddBlock{Target: next(), Reason: fsm.ReasonAbuse})
	}
	f.Apply(batch)
	got := decode[wire.LiftedBans](t, s.do(t, request{method: "DELETE", path: "/v1/bans?within=198.18.0.0/16"}), http.StatusOK)
	if len(got.Remaining) != 100 {
		t.Errorf("%d blocks are listed", len(got.Remaining))
	}
	for _, b := range got.Remaining {
		if b.Reason != fsm.ReasonAbuse {
			t.Errorf("a lifted ban or a scheduled block is listed: %+v", b)
		}
	}
}
