package sense

import (
	"maps"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
)

func TestOpenIncidentsAreCounted(t *testing.T) {
	f := apitest.New(t)
	c := newIncidentCollector(f.View)
	expect := func(changes map[string]string, want map[incidentLabels]int) {
		t.Helper()
		for id, data := range changes {
			f.Apply(fsm.PutObject{Kind: incident.Object, ID: id, Data: data})
		}
		got := c.count()
		maps.DeleteFunc(got, func(_ incidentLabels, n int) bool { return n == 0 })
		if !maps.Equal(got, want) {
			t.Errorf("counted %v, want %v", got, want)
		}
	}
	expect(map[string]string{
		"a": `{"kind":"syn_flood"}`, "b": `{"kind":"syn_flood"}`, "c": `{"kind":"quota_used"}`, "d": `{"kind":"report_mail"}`,
	}, map[incidentLabels]int{{"syn_flood", "attack"}: 2, {"quota_used", "quota"}: 1, {"report_mail", "unconfirmed"}: 1})
	expect(map[string]string{
		"a": `{"kind":"syn_flood","ended":"2026-01-01T00:00:00Z"}`, "d": `{"kind":"report_mail","case":{"check":"confirmed"}}`,
	}, map[incidentLabels]int{{"syn_flood", "attack"}: 1, {"quota_used", "quota"}: 1, {"report_mail", "abuse"}: 1})
}
