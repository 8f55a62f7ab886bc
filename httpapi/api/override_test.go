package api

import (
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestABlockNamesWhatItOverrides(t *testing.T) {
	view := fsmtest.New(t).View()
	check := &MistakeCheck{caller: &Caller{From: "192.0.2.7"}, view: view, administrators: view.Administrators}
	own := fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.7/32")}
	for _, c := range []struct {
		name    string
		op      fsm.Op
		reasons int
	}{
		{"with force", fsm.AddBlock{Target: own, Terms: fsm.Terms{Kind: fsm.Drop}, Force: true}, 1},
		{"with a confirmation period", fsm.AddBlock{Target: own, Terms: fsm.Terms{Kind: fsm.Drop}, ConfirmWithin: time.Minute}, 1},
		{"with neither", fsm.AddBlock{Target: own, Terms: fsm.Terms{Kind: fsm.Drop}}, 0},
		{"another op", fsm.LiftBlock{ID: "b1"}, 0},
	} {
		if got := check.Overridden(c.op, false); len(got) != c.reasons {
			t.Errorf("%s: the reasons are %q, want %d", c.name, got, c.reasons)
		}
	}
}
