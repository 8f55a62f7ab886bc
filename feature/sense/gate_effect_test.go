package sense

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// shown returns the only incident as the API lists it, and its details.
func (w *watched) shown(t *testing.T) (Listed, Detailed) {
	t.Helper()
	server, err := httpapi.New(api.Options{Backend: answering{w.fleet, w.detector}, Version: "test", Routes: routes()})
	if err != nil {
		t.Fatal(err)
	}
	get := func(path string, into any) {
		asking := scene{t: t, api: server.Handler()}
		if err := json.Unmarshal([]byte(asking.request("staff", "GET "+path, http.StatusOK)), into); err != nil {
			t.Fatal(err)
		}
	}
	var list Incidents
	var details Detailed
	get("/v1/incidents", &list)
	get("/v1/incidents/"+list.Items[0].ID, &details)
	return list.Items[0], details
}

func TestOnlyDroppedPacketsHoldAFloodBack(t *testing.T) {
	syns := func(n uint64) count.Counts { return count.Counts{In: count.Direction{Packets: n, TCPNew: n}} }
	w := watchOneVM(t)
	w.has(t, 5, syns(4_000))
	w.fleet.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Gate}})
	for _, c := range []struct {
		passed, dropped uint64
		word, text      string
	}{
		{4_000, 0, "gate drops nothing", "the gate drops nothing: of 4000"},
		{3_000, 1_000, "gate, in part", "1000 are dropped and 3000 pass"},
		{500, 3_500, "gate", "held back"},
		{5_000, 95_000, "gate", "held back"},
		{10, 0, "gate", "the flood has paused"},
	} {
		w.discards(feature.Discarded{Kind: fsm.Gate, Direction: fsm.In, Packets: c.dropped, Sampled: true, SYNFloodShare: 1})
		w.has(t, 5, syns(c.passed))
		row, details := w.shown(t)
		if text := details.text(""); row.blockedText() != c.word || !strings.Contains(text, c.text) || details.PeakMayBeLow {
			t.Errorf("%+v: the list says %q, and the details\n%s", c, row.blockedText(), text)
		}
	}
	clear(w.detector.discarded)
	if row, details := w.shown(t); row.blockedText() != "gate, not certain" || !strings.Contains(details.text(""), "does not say") {
		t.Errorf("without counts: %+v", row.GateEffect)
	}
}

func TestAnIncidentShowsItsTrialAndDoubtsItsPeak(t *testing.T) {
	s := newScene(t)
	s.cutOffAtOnce("scan", abuses["scan"])
	s.send(2, byDestination{ownServer: abuses["scan"]})
	s.fleet.Apply(fsm.LiftBlock{ID: "b1"})
	for state, want := range map[string]string{"acting": "no, on trial", "stopped": "no"} {
		stored, _ := shared.Responses.Object(s.fleet.View(), s.latest().ID)
		s.fleet.Apply(shared.Responses.Put(stored.ID, shared.Response{State: state, OnTrial: true}, stored))
		if row, details := s.shown(t); row.blockedText() != want || !details.PeakMayBeLow {
			t.Errorf("%s: the list says %q, and the details\n%s", state, row.blockedText(), details.text(incident.KindOf("scan").Name))
		}
	}
}
