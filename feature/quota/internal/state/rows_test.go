package state

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestARowFinderSeesChangesOfQuotasAndJournals(t *testing.T) {
	fleet, id := apitest.New(t), AccountID("ann")
	fleet.Apply(fsm.DeclareVM{ID: "web", Owner: "ann"})
	now := time.Date(2026, time.November, 10, 20, 0, 0, 0, time.UTC)
	var finder RowFinder
	expect := func(hour int) {
		t.Helper()
		if got := finder.RowOf(fleet.View(), "web", now).Start().UTC(); got.Hour() != hour {
			t.Errorf("the row begins at %v, want %d o'clock", got, hour)
		}
	}
	expect(0)
	terms := QuotaTerms{Bytes: 1, Zone: "Asia/Tokyo"}
	fleet.Apply(KindQuota.Put(id, Quota{Account: "ann", QuotaTerms: terms}, nil))
	expect(15)
	ended := now.Add(-time.Hour)
	entries := []JournalEntry{{Event: eventBegin, Account: "ann", Terms: &terms}, {Event: EventRemoved, At: ended, Since: ended}}
	for _, op := range putJournal(fleet.View(), id, entries) {
		fleet.Apply(op)
	}
	expect(19)
}
