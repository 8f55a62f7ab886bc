package sense

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
)

// TestAnOpenIncidentIsShownAsItIs checks that the API asks the node for the course of an incident that goes on, and shows the course in the
// replicated state if the node does not answer.
func TestAnOpenIncidentIsShownAsItIs(t *testing.T) {
	fleet := apitest.New(t, "n2")
	fleet.RunVM("vm-1", "web", "n2", "192.0.2.7")
	w := watch(fleet, "n2", time.Unix(1_700_000_000, 0))
	w.guests["vm-1"] = []string{"tap0"}
	w.has(t, 30, count.Counts{In: count.Direction{Packets: 40_000, UDP: 40_000, Reflected: 40_000, Bytes: 40_000_000}})
	topic, answer := askIncident.By(w.detector.Current)
	fleet.Peers["n2"].Answers = map[string]fsm.Answerer{topic: answer}
	s, err := httpapi.New(api.Options{Backend: fleet, Routes: New().New(testNode()).Routes})
	if err != nil {
		t.Fatal(err)
	}
	seconds := func() int {
		t.Helper()
		req := httptest.NewRequest(http.MethodGet, "/v1/incidents/"+newestFirst(fleet.View(), "")[0].ID, nil)
		req.Header.Set("Authorization", "Bearer "+apitest.Tokens()["look"])
		res := httptest.NewRecorder()
		s.Handler().ServeHTTP(res, req)
		var details Detailed
		if err := json.Unmarshal(res.Body.Bytes(), &details); err != nil || res.Code != http.StatusOK || details.Name != "web" {
			t.Fatalf("%d: %s, %v", res.Code, res.Body, err)
		}
		if details.Course == nil {
			return 0
		}
		return len(details.Course.Values)
	}
	if got := seconds(); got < 28 {
		t.Errorf("after 30 seconds its course has %d", got)
	}
	fleet.Set(func() { fleet.Peers["n2"].Down = true })
	if got := seconds(); got > 15 {
		t.Errorf("while its node is down its course has %d seconds, more than were stored", got)
	}
}
