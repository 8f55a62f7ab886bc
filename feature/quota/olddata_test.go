package quota

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"testing"

	"github.com/palisade/palisade/feature/owners"
	"github.com/palisade/palisade/feature/quota/internal/archive"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/feature/quota/internal/statements"
	"github.com/palisade/palisade/fsm"
)

// The files in testdata/format-10 must never be regenerated. In them, ann's VM old is reinstalled as web, gets a larger plan and is sold.
func TestStatementsOfFormat10KeepTheirMeaning(t *testing.T) {
	withHoster(t, func(h *hoster) {
		read := func(name string, v any) []byte {
			data, err := os.ReadFile("testdata/format-10/" + name)
			h.must(err)
			h.must(json.Unmarshal(data, v))
			return data
		}
		h.create("old", "ann")
		h.send("old", 31) // one byte more than the statements have
		h.goTo("2027-04-03")
		var objects map[string]map[string]json.RawMessage
		read("objects.json", &objects)
		for kind, byID := range objects {
			for id, data := range byID {
				h.Apply(fsm.PutObject{Kind: kind, ID: id, Data: string(state.Encoded(data))})
			}
		}
		var file struct {
			Content struct{ Statements []map[string]any }
		}
		own, err := h.leader.api.archive.Store.Own()
		h.must(err)
		for _, b := range archive.Batches(h.View(), "2027-03") {
			h.must(own.Put(b.File, read("batch.json", &file)))
		}
		h.setQuota("account:ann", state.QuotaTerms{Bytes: 100})
		h.wantStatements(
			"1: ann/ 03-01..04-01 30 of 100+0, bill 0", "2: ann/web 03-01..04-01 30 of 25+4, bill 1", "3: bob/web 03-01..03-28 0 of 25+0, bill 0",
			"4: ann/ 03-01..04-01 31 of 100+0, bill 0", "5: ann/web 03-01..04-01 31 of 25+4, bill 1",
		)
		var served []map[string]any
		h.must(json.Unmarshal(state.Encoded(h.statements()), &served)) // the API writes times with nine decimals
		for i, stored := range file.Content.Statements {
			delete(stored, "shares")
			for field, want := range stored {
				if got := served[i][field]; !reflect.DeepEqual(got, want) {
					h.t.Errorf("%s of statement %d is %v, and was %v", field, i+1, got, want)
				}
			}
		}
	})
}

// stopJournals makes the leader record no journals until the next election, as before format 10.
func (h *hoster) stopJournals() {
	h.resign()
	h.resign = h.background(owners.New().New(h.leader.judge.node).Leading[0].Run)
}

// markQuotasAsOld gives all quotas the form in which they were stored before format 10.
func (h *hoster) markQuotasAsOld() {
	for o := range state.KindQuota.Objects(h.View()) {
		q, _ := state.Load(h.View(), o.ID)
		q.Journaled = false
		h.Apply(state.KindQuota.Replace(o.ID, *q, o))
	}
}

// The history needs several commands, and the statements several files.
func TestManyQuotasAreAdoptedAndClosed(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.stopJournals()
		const count = max(state.OpsPerCommit, statements.RatedAtOnce) + 10
		for i := range count {
			vm := fmt.Sprint("vm", i)
			h.create(vm, fmt.Sprint("c", i/3))
			h.setQuota("vm:"+vm, state.QuotaTerms{Bytes: 20})
		}
		h.markQuotasAsOld()
		h.elect(h.leader)
		h.goTo("2027-04-03")
		h.closePeriods()
		lines := getAll[statements.InvoiceLine](h, invoicePath+"?month=2027-03")
		got := []int{state.KindJournal.Count(h.View()), len(h.statements()), len(lines), int(lines[len(lines)-1].Statement)}
		if slices.Min(got) != count || slices.Max(got) != count {
			h.t.Errorf("journals, statements, lines and the last number are %d", got)
		}
	})
}
