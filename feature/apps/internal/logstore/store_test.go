package logstore

import (
	"context"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
)

func TestLinesOutliveTheirHost(t *testing.T) {
	store := New(t.TempDir())
	now := time.Now().Truncate(time.Second)
	add := func(l *Store, place string, first, last uint64) {
		t.Helper()
		if err := l.Add("shop", place, "host of "+place, linesFrom(first, last, now), now); err != nil {
			t.Fatal(err)
		}
	}
	add(store, "p1", 1, 3)
	add(New(store.dir), "p1", 2, 5) // the answer to the first report was lost, and the agent was restarted
	add(store, "p2", 1, 2)
	all := *store.Answer(context.Background(), Query{App: "shop", Limit: 100})
	if len(all) != 7 || all[0].Place != "p1" || all[0].Number != 1 || all[6].Place != "p2" {
		t.Errorf("the lines are %+v", all)
	}
	for _, line := range all {
		if line.Host != "host of "+line.Place {
			t.Errorf("the line %+v has the wrong host", line)
		}
	}
	if last := *store.Answer(context.Background(), Query{App: "shop", Limit: 1}); len(last) != 1 || last[0].Number != 2 {
		t.Errorf("the last line is %+v", last)
	}
	if store.Answer(context.Background(), Query{App: "../shop", Limit: 1}) != nil {
		t.Error("a path was taken for an app")
	}
	if err := store.Clean(now.Add(2 * keepLogs)); err != nil {
		t.Fatal(err)
	}
	if all := *store.Answer(context.Background(), Query{App: "shop", Limit: 100}); len(all) != 0 || len(store.last) != 0 {
		t.Errorf("old lines are kept: %+v, and numbers of lines: %v", all, store.last)
	}
}

func linesFrom(first, last uint64, at time.Time) (lines []hostapi.Line) {
	for n := first; n <= last; n++ {
		lines = append(lines, hostapi.Line{Number: n, Time: at, Text: "hello"})
	}
	return lines
}
