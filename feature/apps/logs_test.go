package apps

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/apps/hostapi"
)

func TestLinesOutliveTheirHost(t *testing.T) {
	store := newLogs(t.TempDir())
	now := time.Now().Truncate(time.Second)
	add := func(l *logs, place string, first, last uint64) {
		t.Helper()
		if err := l.add("shop", place, linesFrom(first, last, now), now); err != nil {
			t.Fatal(err)
		}
	}
	add(store, "p1", 1, 3)
	add(newLogs(store.dir), "p1", 2, 5) // the answer to the first report was lost, and the agent was restarted
	add(store, "p2", 1, 2)
	all := *store.answer(context.Background(), linesQuery{App: "shop", Limit: 100})
	if len(all) != 7 || all[0].Place != "p1" || all[0].Number != 1 || all[6].Place != "p2" {
		t.Errorf("the lines are %+v", all)
	}
	if last := *store.answer(context.Background(), linesQuery{App: "shop", Limit: 1}); len(last) != 1 || last[0].Number != 2 {
		t.Errorf("the last line is %+v", last)
	}
	if store.answer(context.Background(), linesQuery{App: "../shop", Limit: 1}) != nil {
		t.Error("a path was taken for an app")
	}
	if err := store.clean(now.Add(2 * keepLogs)); err != nil {
		t.Fatal(err)
	}
	if all := *store.answer(context.Background(), linesQuery{App: "shop", Limit: 100}); len(all) != 0 || len(store.last) != 0 {
		t.Errorf("old lines are kept: %+v, and numbers of lines: %v", all, store.last)
	}
}

func linesFrom(first, last uint64, at time.Time) (lines []hostapi.Line) {
	for n := first; n <= last; n++ {
		lines = append(lines, hostapi.Line{Number: n, Time: at, Text: "hello"})
	}
	return lines
}

// TestTheLastTenMegabytesAreKept lets one copy write 15 MB, while its clock is set back again and again. Page by page, the API must return
// the last 10 MB without a gap, and the older lines of a quiet copy, which an earlier version has stored.
func TestTheLastTenMegabytesAreKept(t *testing.T) {
	b := newBed(t)
	now := time.Now().Truncate(time.Second)
	dir := filepath.Join(b.node.DataDir, "apps", "logs", "shop")
	earlier := now.Add(-time.Hour)
	quiet := []hostapi.Line{{Number: 1, Time: earlier}, {Number: 2, Time: earlier}, {Number: 3, Time: earlier}}
	if err := b.logs.add("shop", "quiet", quiet, now); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(dir, "quiet.log"), filepath.Join(dir, "quiet.log.old")); err != nil {
		t.Fatal(err)
	}
	const written, lineBytes = 7500, 2000
	for first := uint64(1); first < written; first += 100 {
		var lines []hostapi.Line
		for n := first; n < first+100; n++ {
			at := now.Add(-time.Duration(n/700%2) * time.Minute)
			lines = append(lines, hostapi.Line{Number: n, Time: at, Text: fmt.Sprintf("%*d", lineBytes, n)})
		}
		if err := b.logs.add("shop", "busy", lines, now); err != nil {
			t.Fatal(err)
		}
	}
	var all []AppLine
	for cursor := ""; ; {
		page := call[AppLines](b, "GET", "/v1/apps/shop/logs?limit=900"+cursor, nil, 200)
		all = append(page.Items, all...)
		if page.Next == nil {
			break
		}
		cursor = "&cursor=" + *page.Next
	}
	if all[2].Place != "quiet" {
		t.Fatalf("the third line is of the copy %s, want the three lines of the quiet copy first", all[2].Place)
	}
	busy := all[3:]
	if size := len(busy) * lineBytes; size < 10e6 || size > 12e6 {
		t.Errorf("%d bytes of the busy copy are kept, want 10 to 12 MB", size)
	}
	for i, l := range busy {
		if got, want := strings.TrimSpace(l.Text), strconv.Itoa(written-len(busy)+i+1); got != want {
			t.Fatalf("line %s stands in the place of line %s", got, want)
		}
	}
	if p := call[struct{ Detail string }](b, "GET", "/v1/apps/shop/logs?cursor=17", nil, 422); !strings.Contains(p.Detail, "cursor") {
		t.Errorf("a wrong cursor is refused with %q", p.Detail)
	}
}
