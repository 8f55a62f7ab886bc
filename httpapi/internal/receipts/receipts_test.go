//test:race many requests wait for the same answers

package receipts

import (
	"fmt"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

// A receipt from before the block's last change says nothing of the change.
func TestReceiptsCoverTheLastChange(t *testing.T) {
	b := &fsm.Block{ID: "b1", Index: 10}
	for name, c := range map[string]struct {
		report fsm.BlockReport
		want   bool
	}{
		"at the change":     {fsm.BlockReport{Enforced: true, Index: 10}, true},
		"after it":          {fsm.BlockReport{Enforced: true, Index: 11}, true},
		"before it":         {fsm.BlockReport{Enforced: true, Index: 9}, false},
		"not in the kernel": {fsm.BlockReport{Enforced: false, Index: 11}, false},
	} {
		if _, got := Confirms(&fsm.Report{Blocks: map[string]fsm.BlockReport{"b1": c.report}}, b); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
	if _, got := Confirms(&fsm.Report{Enforced: 99}, b); got {
		t.Error("a report without the block confirms it")
	}
}

func TestSince(t *testing.T) {
	changed := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	minute := func(m int) time.Time { return changed.Add(time.Duration(m) * time.Minute) }
	b := &fsm.Block{ID: "b1", Index: 10, CreatedAt: changed, State: fsm.BlockActive}
	lifted := &fsm.Block{ID: "b1", Index: 20, CreatedAt: changed, State: fsm.BlockLifted, LiftedAt: minute(30)}
	for name, c := range map[string]struct {
		block     *fsm.Block
		enforced  uint64 // of the last report, 0 if there was none
		reported  time.Time
		live      bool
		lastHeard time.Time
		want      time.Time
	}{
		"never answered, alive: in doubt from the start":                    {b, 0, time.Time{}, true, minute(5), changed},
		"never answered, down: it was fine while it was heard":              {b, 0, time.Time{}, false, minute(5), minute(5)},
		"confirmed once, then silent: since the confirmation":               {b, 10, minute(2), true, minute(9), minute(2)},
		"confirmed once, then down: since the confirmation":                 {b, 11, minute(2), false, minute(9), minute(2)},
		"said that its kernel was behind, then died: from the start":        {b, 9, minute(2), false, minute(9), changed},
		"said so before the block was made, then died: last sign of life":   {b, 9, minute(-2), false, minute(9), minute(9)},
		"dead before the block was made: since the block":                   {b, 9, minute(-8), false, minute(-3), changed},
		"confirmed the block, not its lifting: since it was lifted":         {lifted, 10, minute(2), true, minute(40), minute(30)},
		"confirmed the lifting, then silent":                                {lifted, 20, minute(31), true, minute(40), minute(31)},
		"lifted while it was down: since it was lifted, not when last seen": {lifted, 10, minute(2), false, minute(3), minute(30)},
	} {
		t.Run(name, func(t *testing.T) {
			tracker := NewTracker(Options{Backend: apitest.New(t), Now: time.Now})
			if c.enforced != 0 {
				tracker.remember("n2", &fsm.Report{Enforced: c.enforced}, c.reported)
			}
			m := fsm.Member{ID: "n2", LastHeard: c.lastHeard, Alive: c.live}
			if got := tracker.unconfirmedSince(c.block, &m, c.live); !got.Equal(c.want) {
				t.Errorf("since %v, want %v", got.Sub(changed), c.want.Sub(changed))
			}
		})
	}
}

// TestADeadNodeMayStillHaveALiftedBlock: gossip last heard the node a minute before the block, which is usual in a large fleet.
func TestADeadNodeMayStillHaveALiftedBlock(t *testing.T) {
	for name, c := range map[string]struct {
		nodes             int
		answered, inDoubt bool
	}{
		"in a small fleet it was dead by then": {3, false, false},
		"it has confirmed the block":           {3, true, true},
		"in a large fleet":                     {100, false, true},
	} {
		tracker, made := NewTracker(Options{Backend: apitest.New(t), Now: time.Now}), time.Now()
		lifted := &fsm.Block{ID: "b1", Index: 20, CreatedAt: made, State: fsm.BlockLifted, LiftedAt: made.Add(time.Hour)}
		var replies []*Reply
		for i := range c.nodes {
			replies = append(replies, &Reply{Member: fsm.Member{ID: fmt.Sprintf("n%03d", i), LastHeard: made.Add(-time.Minute)}})
		}
		if c.answered {
			tracker.remember("n001", &fsm.Report{Enforced: 10}, made)
		}
		if why := tracker.WithoutReceipt("n001", lifted, replies); (why != "") != c.inDoubt {
			t.Errorf("%s: %q", name, why)
		}
	}
}
