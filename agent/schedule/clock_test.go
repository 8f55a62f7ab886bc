//test:race timers compete with changes of the state

package schedule

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
)

// TestDurationsAreCountedByAMajority: a block with a duration ends when that time has passed, even if the clock of the leader that accepts
// the request or ends the block is wrong.
func TestDurationsAreCountedByAMajority(t *testing.T) {
	const length = time.Hour
	for name, c := range map[string]struct {
		offsets  map[string]time.Duration
		dead     string // this voter is down while the request is stamped
		maxDelay time.Duration
	}{
		"all right":                        {},
		"leader slow":                      {offsets: map[string]time.Duration{"n1": -10 * time.Minute}},
		"leader fast":                      {offsets: map[string]time.Duration{"n1": 10 * time.Minute}},
		"leader slow, one dead":            {offsets: map[string]time.Duration{"n1": -10 * time.Minute}, dead: "n3"},
		"leader fast, one dead":            {offsets: map[string]time.Duration{"n1": 10 * time.Minute}, dead: "n3", maxDelay: 10 * time.Minute},
		"another slow, the right one dead": {offsets: map[string]time.Duration{"n2": -10 * time.Minute}, dead: "n3"},
		"one slow, one fast":               {offsets: map[string]time.Duration{"n1": -10 * time.Minute, "n2": 10 * time.Minute}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, f *clockFleet, ctx context.Context) {
				f.set(func() { maps.Copy(f.offsets, c.offsets); f.dead[c.dead] = true })
				at, err := f.clock("n1").Stamp(ctx)
				if err != nil {
					t.Fatal(err)
				}
				begin := time.Now()
				f.set(func() { f.stamp = at; f.dead[c.dead] = false })
				b := f.apply(fsm.AddBlock{Target: fsm.Target{Account: "a"}, Duration: length, ConfirmWithin: 2 * length}).Block
				f.run(ctx, "n1")
				time.Sleep(time.Until(begin.Add(length)))
				if got := f.block(b.ID); got.State != fsm.BlockActive {
					t.Fatalf("%s later it is %s: it ended early", length, got.State)
				}
				time.Sleep(c.maxDelay + maxPause + 60*time.Millisecond)
				if got := f.block(b.ID); got.State != fsm.BlockEnded {
					t.Fatalf("it has not ended: %+v", got)
				}
			})
		})
	}
}

// TestStampRemembersWhoIsSilent: the last reading of a voter's clock still counts after the voter has died, so that one fast clock does not
// change the time.
func TestStampRemembersWhoIsSilent(t *testing.T) {
	bubble(t, func(t *testing.T, f *clockFleet, ctx context.Context) {
		f.set(func() { f.offsets["n2"] = time.Hour })
		c := f.clock("n1")
		for range 3 {
			at, err := c.Stamp(ctx)
			if err != nil {
				t.Fatal(err)
			}
			if ahead := time.Until(at); ahead < 0 || ahead > 10*time.Millisecond {
				t.Fatalf("the stamp is %s ahead of two clocks of three", ahead)
			}
			f.set(func() { f.dead["n3"] = true })
			time.Sleep(stampTrust + time.Second)
		}
	})
}

// TestNoStampWithoutAMajority: if no other voter answers the leader, Stamp returns an error.
func TestNoStampWithoutAMajority(t *testing.T) {
	bubble(t, func(t *testing.T, f *clockFleet, ctx context.Context) {
		f.set(func() { f.dead["n2"], f.dead["n3"] = true, true })
		c := f.clock("n1")
		if at, err := c.Stamp(ctx); err == nil {
			t.Fatalf("it stamps %s", at)
		}
		f.set(func() { f.dead["n2"] = false })
		if _, err := c.Stamp(ctx); err != nil {
			t.Fatal(err)
		}
	})
}

// TestOneWrongClockDoesNotMoveTheTime: the time in the state never goes back. A time years ahead would end every token, and make every
// duration end years late. If too few voters answer to decide which clock is right, Stamp returns an error.
func TestOneWrongClockDoesNotMoveTheTime(t *testing.T) {
	for _, wrong := range []string{"n1", "n2"} {
		t.Run(wrong, func(t *testing.T) {
			bubble(t, func(t *testing.T, f *clockFleet, ctx context.Context) {
				f.set(func() { f.offsets[wrong] = 87_600 * time.Hour; f.dead["n3"] = true })
				c := f.clock("n1")
				if at, err := c.Stamp(ctx); err == nil {
					t.Fatalf("the stamp is %s ahead", time.Until(at))
				}
				f.set(func() { f.dead["n3"] = false })
				time.Sleep(stampTrust + time.Second)
				at, err := c.Stamp(ctx)
				if err != nil {
					t.Fatal(err)
				}
				right := time.Now() // virtual time is what n1's clock shows
				if wrong == "n1" {
					right = right.Add(-87_600 * time.Hour)
				}
				if off := at.Sub(right).Abs(); off > 10*time.Millisecond {
					t.Fatalf("the stamp is %s away from two clocks of three", off)
				}
			})
		})
	}
}

// TestTheClockOfANodeIsComparedWithTheMedian: only the node with the wrong clock reports it.
func TestTheClockOfANodeIsComparedWithTheMedian(t *testing.T) {
	bubble(t, func(t *testing.T, f *clockFleet, ctx context.Context) {
		f.set(func() { f.offsets["n3"] = -7 * time.Second })
		for node, want := range map[string]time.Duration{"n1": 0, "n2": 0, "n3": -7 * time.Second} {
			c := f.clock(node)
			if d, known := c.Offset(); known {
				t.Errorf("%s: Offset returns %s before the first measurement", node, d)
			}
			if !c.Measure(ctx, time.Time{}) {
				t.Fatal("no majority")
			}
			if d, known := c.Offset(); !known || (d-want).Abs() > 10*time.Millisecond {
				t.Errorf("%s: its clock is %s ahead (known: %t), want %s", node, d, known, want)
			}
			time.Sleep(offsetTrust + time.Second)
			if d, known := c.Offset(); known {
				t.Errorf("%s: Offset still returns %s, though the last measurement is too old", node, d)
			}
		}
	})
}

func TestANonVoterTakesTheTimeFromTheLeadersReplies(t *testing.T) {
	for _, voter := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			members := func() []fsm.Member {
				return []fsm.Member{{ID: "n1", Voter: true}, {ID: "n2", Self: true, Voter: voter}}
			}
			c := NewClock(members, func(context.Context, string, fsm.Query) (fsm.Report, error) {
				calls++
				return fsm.Report{At: time.Now()}, nil
			})
			// The leader is a minute ahead of this node, and an hour ahead of the fleet.
			c.Follow(time.Now(), &fsm.Report{At: time.Now().Add(time.Minute), ClockOffset: time.Hour, ClockKnown: true})
			c.Refresh(t.Context())
			offset, known := c.Offset()
			if followed := calls == 0 && known && offset == 59*time.Minute; followed == voter {
				t.Errorf("voter: %t; %d calls, offset %s", voter, calls, offset)
			}
			calls = 0
			time.Sleep(followTrust + time.Second)
			c.Refresh(t.Context())
			if offset, _ := c.Offset(); calls != 1 || offset != 0 {
				t.Errorf("without replies: %d calls, offset %s", calls, offset)
			}
		})
	}
}
