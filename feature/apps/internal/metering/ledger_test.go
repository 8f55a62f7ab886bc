package metering

import (
	"fmt"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

// TestLedgersAreBounded: a host with very many apps fills several objects, and the ledgers of old months are deleted.
func TestLedgersAreBounded(t *testing.T) {
	fleet := apitest.New(t)
	apply := func(ops []fsm.Op) {
		t.Helper()
		for _, r := range fleet.Apply(fsm.Batch{Ops: ops, Atomic: true}).Items {
			if r.Err != nil {
				t.Fatal(r.Err)
			}
		}
	}
	var l state.Ledger
	for i := range 100 {
		l.Entries = append(l.Entries, state.Entry{App: fmt.Sprintf("%040d", i), Account: fmt.Sprintf("%0255d", i),
			Usage: hostapi.Usage{CoreHours: 12345.123456, MemoryHours: 12345.123456, Sent: 1 << 50}})
	}
	for _, month := range []string{"2025-11", "2025-12", "2026-12"} {
		apply(ledgerOps(fleet.View(), ledgerOf{month, "h1"}, l))
	}
	more := ledgerOps(fleet.View(), ledgerOf{"2026-12", "h1"}, state.Ledger{Entries: l.Entries[50:51]})
	if len(more) != 1 {
		t.Errorf("one more entry changes %d objects", len(more))
	}
	apply(more)
	apply(oldLedgers(fleet.View(), time.Date(2026, 12, 31, 0, 0, 0, 0, time.UTC)))
	months, entries := map[string]bool{}, 0
	for o := range state.Ledgers.Objects(fleet.View()) {
		months[o.ID[:7]] = true
		entries++
	}
	if len(months) != 2 || months["2025-11"] || entries != 6 {
		t.Errorf("%d objects are left, of %v", entries, months)
	}
}
