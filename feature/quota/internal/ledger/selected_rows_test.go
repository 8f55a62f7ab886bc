package ledger

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/state"
)

func TestTheRowsOfOneQuotaAreThoseAmongAllRows(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	someTime := func() time.Time { return time.UnixMilli(int64(random.IntN(5))) }
	someID := func() string { return strconv.Itoa(random.IntN(4)) }
	for range 300 {
		e := &Extract{}
		for range 4 {
			page := extractPage{sums: &sums{BookedUntil: map[string]time.Time{someID(): someTime()}}, open: random.IntN(4) == 0}
			if random.IntN(4) > 0 {
				page.Opened = someTime()
			}
			for range 8 {
				page.Rows = append(page.Rows, Row{RowKey: state.RowKey{VM: someID(), Owner: someID(), From: someTime().UnixMilli()}})
			}
			page.end = page.lastBooking()
			e.pages = append(e.pages, page)
		}
		q, since := state.Quota{VMs: []string{someID()}, Account: someID()}, someTime()
		want := slices.DeleteFunc(recountRows(e, since), func(r Row) bool { return !q.Has(r.VM, r.Owner) })
		if got := e.rowsWhere(since, q.Has); !slices.Equal(got, want) {
			t.Fatalf("the rows are %v, want %v", got, want)
		}
	}
}
