package listhistory

import (
	"net/netip"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

var visitor, stranger = parse("203.0.113.7/32"), parse("203.0.113.8/32")

// began returns a node that has seen the visitor enter the list feed, and the time of that.
func began(t *testing.T) (*fleet, *node, time.Time) {
	f := newFleet(t, formedState(t))
	n := f.newNode(t.TempDir())
	f.put("feed", setOf(visitor...))
	n.follow()
	return f, n, f.now
}

// expectGaps compares the gaps after since with pairs of minutes after since.
func expectGaps(t *testing.T, n *node, since time.Time, want ...int) {
	t.Helper()
	var got []int
	for _, gap := range n.history("feed", since, visitor...).Gaps(Period{since, n.fleet.now}) {
		got = append(got, int(gap.From.Sub(since).Minutes()), int(gap.Until.Sub(since).Minutes()))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the gaps are %v, want %v", got, want)
	}
}

func (n *node) restart() {
	n.start()
	close(n.ready)
}

func TestGapsAreAsShortAsTheNodeCanKnow(t *testing.T) {
	idle := fsm.AbortList{Upload: "none"}
	for name, c := range map[string]struct {
		fault   func(*node)
		changes int // from the minute 2 on
		want    []int
	}{
		"a restart with one change":    {(*node).restart, 1, nil},
		"a restart with three changes": {(*node).restart, 3, []int{2, 4}},
		"a snapshot without changes":   {func(n *node) { n.compacted = true }, 0, nil},
		"a snapshot with a change":     {func(n *node) { n.compacted = true }, 1, []int{1, 2}},
		"a restart without events":     {func(n *node) { n.restart(); n.compacted = true }, 1, []int{0, 2}},
		"the same after a checkpoint":  {func(n *node) { n.advance(t.Context(), true); n.restart(); n.compacted = true }, 1, []int{1, 2}},
		"a full disk":                  {func(n *node) { n.diskFull = true }, 2, []int{1, 5}},
		"a failed append":              {func(n *node) { n.tails["feed"].file = "no/such" }, 1, []int{1, 4}},
	} {
		t.Run(name, func(t *testing.T) {
			f, n, since := began(t)
			f.apply(idle)
			n.follow()
			c.fault(n)
			for i := range c.changes {
				f.put("feed", setOf(netip.PrefixFrom(allAddresses()[i], 32)))
			}
			f.apply(idle)
			n.follow()
			n.diskFull, n.compacted = false, false
			f.put("feed", setOf(stranger...))
			expectGaps(t, n, since, c.want...)
		})
	}
}

func TestATornRecordLosesOnlyItself(t *testing.T) {
	f, n, since := began(t)
	f.put("feed", setOf(stranger...))
	n.follow()
	paths, size := n.files()
	check(t, os.Truncate(paths[0], size-3))
	n.restart()
	n.follow()
	f.put("feed", setOf(visitor...))
	n.follow()
	n.restart()
	f.put("feed", setOf(stranger...))
	expectGaps(t, n, since)
}

func TestAReplayIsNotRecorded(t *testing.T) {
	f, n, since := began(t)
	old := f.store.View()
	f.put("feed", setOf(stranger...))
	f.apply(fsm.AbortList{Upload: "none"})
	n.advance(t.Context(), true)
	_, before := n.files()
	n.start()
	n.replaying = old
	changes := n.history("feed", since, visitor...).Changes(visitor, Period{since, f.now})
	if _, after := n.files(); after != before || len(changes) != 2 || changes[1].Kind != Left {
		t.Errorf("the files have grown from %d to %d bytes, and the changes are %+v", before, after, changes)
	}
}

func TestARestoredListCountsFromTheRestore(t *testing.T) {
	f, n, since := began(t)
	backup := f.store.View()
	f.put("feed", setOf(stranger...))
	n.follow()
	f.restore(backup, 2)
	f.apply(fsm.AbortList{Upload: "none"})
	n.restart()
	expectGaps(t, n, since, 1, 2)
	expectGaps(t, f.newNode(t.TempDir()), since, 0, 2)
}

func TestTheFilesOfAnotherFleetAreDeleted(t *testing.T) {
	_, n, _ := began(t)
	n.fleet.store = fsm.NewStore()
	n.restart()
	n.follow()
	if paths, _ := n.files(); len(paths) > 0 {
		t.Errorf("%v are left", paths)
	}
}

func TestChangesByAClockThatWasAheadAreDatedAtTheReset(t *testing.T) {
	f, n, since := began(t)
	f.now = since.Add(3 * time.Hour)
	f.put("feed", setOf(stranger...))
	n.follow()
	f.now = since
	f.apply(fsm.ResetTime{})
	f.put("feed", setOf(visitor...))
	f.apply(fsm.AbortList{Upload: "none"})
	changes := n.history("feed", since, visitor...).Changes(visitor, Period{since, f.now})
	if len(changes) != 3 || changes[1].At.Sub(since) != time.Minute || changes[2].At.Sub(since) != 2*time.Minute {
		t.Errorf("the changes are %+v", changes)
	}
}

// numbered returns n addresses, of which every round has other ones.
func numbered(round, n int) (all []netip.Prefix) {
	for i := range n {
		all = append(all, netip.PrefixFrom(netip.AddrFrom4([4]byte{100, byte(round), byte(i >> 8), byte(i)}), 32))
	}
	return all
}

func TestAWeekIsKeptAndLittleMore(t *testing.T) {
	f, n, since := began(t)
	f.put("deleted", setOf(visitor...))
	n.follow()
	f.apply(fsm.DeleteList{Name: "deleted"})
	for round := range 40 {
		n.follow()
		f.now = f.now.Add(12 * time.Hour)
		f.put("feed", setOf(numbered(round, 1)...))
	}
	expectGaps(t, n, f.now.Add(-Retention))
	if kept := f.now.Sub(n.history("feed", since, visitor...).Spans[0].From); kept > 10*24*time.Hour {
		t.Errorf("%s are kept", kept)
	}
	if byList, err := n.segments(); len(byList) != 1 || err != nil {
		t.Errorf("the segments are %v: %v", byList, err)
	}
}

func TestTheLargestListLosesItsHistoryFirst(t *testing.T) {
	f, n, since := began(t)
	n.maxBytes = 2 << 20
	f.put("feed", setOf(stranger...))
	for round := range 16 {
		n.follow()
		f.put("restless", setOf(numbered(round, 20_000)...))
	}
	expectGaps(t, n, since)
	gaps := n.history("restless", since, visitor...).Gaps(Period{since, f.now})
	if _, size := n.files(); size > n.maxBytes || len(gaps) != 1 || gaps[0].Until.Sub(since) < 5*time.Minute {
		t.Errorf("the files have %d bytes, and the gaps are %v", size, gaps)
	}
}

func TestLargeQuestionsAreCutShort(t *testing.T) {
	f, n, since := began(t)
	for round := range 30 {
		f.put("feed", setOf(numbered(round, maxEntries)...))
		n.follow()
	}
	wide := parse("100.0.0.0/8")
	if h := n.history("feed", since, wide...); !h.TooMany || len(h.Spans) != maxWeight/(maxEntries+1) {
		t.Errorf("many changes give %d spans, too many: %t", len(h.Spans), h.TooMany)
	}
	f.put("feed", setOf(numbered(0, maxEntries+1)...))
	if h := n.history("feed", since, wide...); !h.TooMany || len(h.Spans) > 0 {
		t.Errorf("too many entries give %d spans, too many: %t", len(h.Spans), h.TooMany)
	}
	if h := n.history("feed", since, numbered(99, maxAddresses+1)...); !h.TooMany || len(h.Spans) != 1 || !h.Spans[0].From.Equal(f.now) {
		t.Errorf("too many addresses give %+v, want only the present content", h)
	}
}

func TestANodeThatMayLagClaimsNothingAfterItsState(t *testing.T) {
	f, n, since := began(t)
	now := f.now.Add(time.Hour)
	for doubt, want := range map[string]bool{"": true, "no contact with a leader": false} {
		n.doubt = doubt
		if _, known := n.Read(t.Context(), Question{[]string{"feed"}, visitor, since}, now)["feed"].At(now); known != want {
			t.Errorf("with the doubt %q, the present is known: %t", doubt, known)
		}
	}
}

func TestAFilterUsesAListFromTheChangeThatNamesIt(t *testing.T) {
	f, n, since := began(t)
	f.apply(fsm.AddBlock{Target: fsm.Target{ToAccount: "ann"}, Terms: fsm.Terms{From: &fsm.Senders{Prefixes: stranger}}})
	n.follow()
	f.apply(fsm.PatchBlock{ID: "b1", From: &fsm.Senders{List: "feed"}})
	changed := f.now
	n.follow()
	for _, op := range []fsm.Op{fsm.AbortList{Upload: "none"}, fsm.LiftBlock{ID: "b1"}, fsm.AbortList{Upload: "none"}} {
		f.apply(op)
		n.restart()
		if uses := n.Uses(t.Context(), Period{since, f.now})["feed"]; len(uses) != 1 || !uses[0].From.Equal(changed) {
			t.Errorf("after %T, the uses are %+v", op, uses)
		}
	}
}

func TestAUseOutlivesItsBlocksTermsAndARestart(t *testing.T) {
	f, n, since := began(t)
	f.apply(fsm.AddBlock{Target: fsm.Target{ToAccount: "ann"}, Terms: fsm.Terms{From: &fsm.Senders{List: "feed"}}})
	f.apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}, StartsAt: f.now.Add(30 * 24 * time.Hour)})
	n.follow()
	f.apply(fsm.PatchBlock{ID: "b1", From: &fsm.Senders{Prefixes: stranger}})
	n.follow()
	n.restart()
	if uses := n.Uses(t.Context(), Period{since, f.now})["feed"]; len(uses) != 1 || !uses[0].Until.Equal(f.now) {
		t.Errorf("the uses are %+v", uses)
	}
	f.now = f.now.Add(Retention)
	f.put("feed", setOf(stranger...))
	if uses := n.Uses(t.Context(), Period{since, f.now}); len(uses) > 0 {
		t.Errorf("after a week, the uses are %+v", uses)
	}
}

func TestRunRecordsEachChangeAndACheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, n, since := began(t)
		wait.Background(t, n.Run)
		for round := range 3 {
			f.put("feed", setOf(numbered(round, 1)...))
			synctest.Wait()
		}
		expectGaps(t, n, since)
		f.apply(fsm.AbortList{Upload: "none"})
		_, before := n.files()
		time.Sleep(checkpointEvery + time.Second)
		_, after := n.files()
		time.Sleep(3 * checkpointEvery)
		if _, idle := n.files(); after <= before || idle != after {
			t.Errorf("the files had %d bytes, %d after a checkpoint, and %d after idle hours", before, after, idle)
		}
	})
}
