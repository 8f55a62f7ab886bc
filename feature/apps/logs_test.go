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
	b := newBed(t)
	now := time.Now().Truncate(time.Second)
	add := func(l *logs, place string, first, last uint64) {
		t.Helper()
		if err := l.add("shop", place, linesFrom(first, last, now), now); err != nil {
			t.Fatal(err)
		}
	}
	add(b.logs, "p1", 1, 3)
	add(newLogs(b.logs.dir), "p1", 2, 5) // the answer to the first report was lost, and the agent was restarted
	add(b.logs, "p2", 1, 2)
	all := *b.logs.answer(context.Background(), linesQuery{App: "shop", Limit: 100})
	if len(all) != 7 || all[0].Place != "p1" || all[0].Number != 1 || all[6].Place != "p2" {
		t.Errorf("the lines are %+v", all)
	}
	if last := *b.logs.answer(context.Background(), linesQuery{App: "shop", Limit: 1}); len(last) != 1 || last[0].Number != 2 {
		t.Errorf("the last line is %+v", last)
	}
	if b.logs.answer(context.Background(), linesQuery{App: "../shop", Limit: 1}) != nil {
		t.Error("a path was taken for an app")
	}
	if err := b.logs.clean(now.Add(2 * keepLogs)); err != nil {
		t.Fatal(err)
	}
	if all := *b.logs.answer(context.Background(), linesQuery{App: "shop", Limit: 100}); len(all) != 0 || len(b.logs.last) != 0 {
		t.Errorf("old lines are kept: %+v, and numbers of lines: %v", all, b.logs.last)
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
	dir := filepath.Join(b.logs.dir, "shop")
	if err := b.logs.add("shop", "quiet", linesFrom(1, 3, now.Add(-time.Hour)), now); err != nil {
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
