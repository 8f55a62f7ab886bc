package quota

import (
	"encoding/json"
	"os"
	"reflect"
	"testing"

	"github.com/palisade/palisade/feature/quota/internal/archive"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
)

// The files in testdata/format-10 must never be regenerated. In them, ann's VM old is reinstalled as web, gets a larger plan and is sold.
func TestStatementsOfFormat10KeepTheirMeaning(t *testing.T) {
	withHoster(t, fsm.Format, func(h *hoster) {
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
