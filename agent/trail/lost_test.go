package trail

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
)

// propose collects the ops of a batch. It fails while n1, which leads, is down.
func (f *testFleet) propose(_ context.Context, c fsm.Command) (fsm.Result, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.down["n1"] {
		return fsm.Result{}, fsm.ErrUnavailable
	}
	f.proposed = append(f.proposed, c.Op.(fsm.Batch).Ops...)
	return fsm.Result{}, nil
}

func TestLostChangesAreRecordedOnceAcrossRestarts(t *testing.T) { lostChanges(t, 0) }

// The state no longer has the first records of the new epoch, so the node must fetch them.
func TestSlowANodeThatReturnsLateFindsItsLostChanges(t *testing.T) {
	lostChanges(t, fsm.RetainedAudit+100)
}

func lostChanges(t *testing.T, since int) {
	t.Helper()
	f := newFleet(t, "n1", "n2", "n3")
	f.setDown("n3", true)
	write := func(name string) {
		t.Helper()
		if err := f.nodes[name].write(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	f.form()
	f.record(20, "n1", "n2")
	f.apply(fsm.AddBlock{Target: fsm.Target{Account: "payer"}}, "n1", "n2")
	f.apply(fsm.PutAccount{ID: "common", Note: "the last common record"}, "n1", "n2")
	f.apply(fsm.LiftBlock{ID: "b1"}, "n2")
	f.apply(fsm.AddBlock{Target: fsm.Target{Account: "spammer"}}, "n2")
	write("n2")
	f.index += fsm.EpochIndexGap
	f.apply(fsm.BeginEpoch{Fleet: "f1", Epoch: 2, How: fsm.EpochRecovered, Node: "n1"}, "n1")
	f.record(since, "n1")
	write("n1")
	f.restore("n2", "n1")
	write("n2")

	restart := func() *Keeper {
		if err := f.nodes["n2"].disk.Close(); err != nil {
			t.Fatal(err)
		}
		f.nodes["n2"] = f.newNode("n2", filepath.Dir(f.nodes["n2"].Files.Dir))
		f.restore("n2", "n1")
		return f.nodes["n2"]
	}
	f.setDown("n1", true)
	if f.nodes["n2"].reviewAside(t.Context()) {
		t.Fatal("the review is done, though nothing was recorded")
	}
	f.setDown("n1", false)
	behind := restart()
	behind.CaughtUp = nil
	if behind.reviewAside(t.Context()) {
		t.Fatal("the review is done, though the state may be old")
	}
	for range 2 {
		if !restart().reviewAside(t.Context()) {
			t.Fatal("the review has failed")
		}
	}
	got := fmt.Sprint(f.proposed)
	if len(f.proposed) != 2 || !strings.Contains(got, "unblock b1") || !strings.Contains(got, "--account spammer") {
		t.Errorf("recorded: %s", got)
	}
}
