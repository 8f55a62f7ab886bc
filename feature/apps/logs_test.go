package apps

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
)

// TestTheLastTenMegabytesAreKept lets one copy write 15 MB, while its clock is set back again and again. Page by page, the API must return
// the last 10 MB without a gap, and the older lines of a quiet copy, which an earlier version has stored.
func TestTheLastTenMegabytesAreKept(t *testing.T) {
	b := newBed(t)
	now := time.Now().Truncate(time.Second)
	dir := filepath.Join(b.node.DataDir, "apps", "logs", "shop")
	earlier := now.Add(-time.Hour)
	quiet := []hostapi.Line{{Number: 1, Time: earlier}, {Number: 2, Time: earlier}, {Number: 3, Time: earlier}}
	if err := b.logs.Add("shop", "quiet", "pc", quiet, now); err != nil {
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
		if err := b.logs.Add("shop", "busy", "pc", lines, now); err != nil {
			t.Fatal(err)
		}
	}
	var all []apitypes.AppLine
	for cursor := ""; ; {
		page := call[apitypes.AppLines](b, "GET", "/v1/apps/shop/logs?limit=900"+cursor, nil, 200)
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

func TestOnlyStaffLearnWhichNodesLinesAreMissing(t *testing.T) {
	b := newBed(t)
	b.runShop()
	b.Admit("n2")
	if silent := call[apitypes.AppLines](b, "GET", "/v1/apps/shop/logs", nil, 200).Silent; len(silent) != 1 || silent[0].Node != "n2" {
		t.Errorf("the silent nodes are %v, want n2", silent)
	}
	if answer := b.as("ann", "GET", "/v1/apps/shop/logs", nil, 200); strings.Contains(answer, "n2") {
		t.Errorf("a customer is told %s", answer)
	}
}
