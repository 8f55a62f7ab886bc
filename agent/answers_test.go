package agent

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// TestReportsCountWhatGatesDiscard: the report of a gate on an account counts the packets that were discarded for all VMs of the account.
func TestReportsCountWhatGatesDiscard(t *testing.T) {
	store := fsm.NewStore()
	for i, op := range []fsm.Op{
		fsm.ObserveVM{ID: "vm-1", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{{MAC: fsm.MAC{2, 1}, Tap: "t1"}}},
		fsm.ObserveVM{ID: "vm-2", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{{
			MAC: fsm.MAC{2, 2}, Tap: "t2", Network: fsm.NetworkMacvtap,
		}}},
		fsm.DeclareVM{ID: "vm-1", Owner: "alice"}, fsm.DeclareVM{ID: "vm-2", Owner: "alice"},
		fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Gate}}, fsm.AddBlock{Target: fsm.Target{Account: "alice"}, Terms: fsm.Terms{Kind: fsm.Gate}},
		fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}},
	} {
		data, err := fsmtest.Marshal(fsm.Command{Time: time.Unix(1, 0), Actor: "test", Op: op})
		if err != nil {
			t.Fatal(err)
		}
		if res, err := store.ApplyBatch([]fsm.Entry{{Index: uint64(i + 1), Data: data}}); err != nil || res[0].Err != nil {
			t.Fatal(err, res[0].Err)
		}
	}
	discarded := func(context.Context, string) ([]feature.Discarded, error) {
		return []feature.Discarded{{Kind: fsm.Gate, Packets: 3, Bytes: 30}, {Kind: fsm.Drop, Packets: 5, Bytes: 50}}, nil
	}
	r := &reporter{node: "n1", log: slog.New(slog.DiscardHandler), view: store.View, discarded: discarded}
	enforced := fsm.BlockReport{Enforced: true}
	rep := fsm.Report{Blocks: map[string]fsm.BlockReport{"b1": enforced, "b2": enforced, "b3": enforced}}
	r.countGates(t.Context(), &rep)
	for id, want := range map[string]uint64{"b1": 3, "b2": 6, "b3": 0} {
		if got := rep.Blocks[id]; got.Packets != want || got.Bytes != 10*want || !got.Enforced {
			t.Errorf("%s: %+v, want %d packets", id, got, want)
		}
	}
}
