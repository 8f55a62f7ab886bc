package audit

import (
	"testing"

	"github.com/palisade/palisade/httpapi/wire"
)

func TestOnlyTheSettingsOfASyncAreByPeople(t *testing.T) {
	t.Parallel()
	const run, trusted = `{"data":"{\"actor\":\"unix:0\"}"}`, `{"data":"{\"actor\":\"unix:0\",\"trusts_names\":true}"}`
	for _, c := range []struct {
		actor, object, before, after string
		byPeople                     bool
	}{
		{"unix:0", "sync/a", run, run, false}, {"unix:0", "sync/a", trusted, trusted, false}, {"unix:0", "sync-lines/a", run, run, false},
		{"unix:0", "sync/a", run, trusted, true}, {"user:ann", "sync/a", run, run, true}, {"unix:0", "quota/a", run, run, true},
		{"policy:spam", "quota/a", run, run, false},
	} {
		r := wire.AuditRecord{Actor: c.actor, Action: "object.put", Object: c.object, Before: []byte(c.before), After: []byte(c.after)}
		if isByPeople(recordLine(t, r)) != c.byPeople {
			t.Errorf("%+v", c)
		}
	}
}
