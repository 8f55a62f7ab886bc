package sense

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
)

// TestWhatIsUsualSurvivesARestart: a flood below the thresholds is an incident right after a restart of the agent, on a VM that never has
// such traffic.
func TestWhatIsUsualSurvivesARestart(t *testing.T) {
	dir := t.TempDir()
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
	var kinds [2]string
	for i := range kinds {
		w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
		w.detector.node.DataDir = dir
		w.guests["vm-1"] = []string{"tap0"}
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan error)
			go func() { ended <- w.detector.keepUsual(ctx) }()
			synctest.Wait()
			before := map[bool]int{true: detect.LearnSteps + 1, false: 5}[i == 0]
			w.has(t, before, website(2))
			if i > 0 {
				w.has(t, 2, count.Counts{In: count.Direction{Packets: 3_000, ICMP: 3_000, Bytes: 300_000}})
				w.has(t, 4, count.Counts{In: count.Direction{Packets: 3_000, ICMP: 3_000, Bytes: 300_000}})
			}
			kinds[i] = w.kinds()
			stop()
			if err := <-ended; err != nil {
				t.Error(err)
			}
		})
	}
	if kinds != [2]string{"", "icmp_flood"} {
		t.Errorf("before and after the restart there was %q", kinds)
	}
	d := newDetector(watch(fleet, "n1", time.Now()).detector.node, nil)
	if d.learn(&usualOf{At: time.Now().Add(-2 * oldUsual), VMs: []handover{{VM: "vm-1", Steps: detect.LearnSteps}}},
		time.Now()); len(d.habits) != 0 {
		t.Errorf("the detector has learned the usual traffic of %d VMs from a file that is too old", len(d.habits))
	}
}

// TestThresholdsOfMany: the thresholds of a VM override those of its account, these override those of its prefix, and the thresholds of the
// fleet come last.
func TestThresholdsOfMany(t *testing.T) {
	fleet := apitest.New(t)
	for i, owner := range []string{"", "", "alice", "alice"} {
		id := "vm-" + string(rune('1'+i))
		fleet.RunVM(id, id, "n1", netip.AddrFrom4([4]byte{192, 0, 2, byte(60 + i)}).String())
		fleet.Apply(fsm.DeclareVM{ID: id, Owner: owner})
	}
	fleet.RunVM("vm-5", "fleet", "n1", "192.0.2.70")
	s, err := httpapi.New(api.Options{Backend: fleet, Version: "test", Routes: routes()})
	if err != nil {
		t.Fatal(err)
	}
	call := func(method, path, body string, out any) int {
		r := httptest.NewRequest(method, path, strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, r)
		if out != nil {
			_ = json.Unmarshal(w.Body.Bytes(), out)
		}
		return w.Code
	}
	for id, body := range map[string]string{
		"fleet": `{"volume_in": 300}`, "prefix:192.0.2.61/26": `{"volume_in": 400}`, "account:alice": `{"volume_in": 500}`,
		"vm-4": `{"volume_in": 600}`, (&thresholdsCmd{VM: "fleet"}).of(): `{"volume_in": 700}`,
	} {
		if code := call(http.MethodPut, "/v1/ceilings/"+url.PathEscape(id), body, nil); code != http.StatusOK {
			t.Errorf("%s: %d", id, code)
		}
	}
	for query, want := range map[string]float64{
		"": 300, "?vm=vm-1": 300 + 100, "?vm=vm-3": 500, "?vm=vm-4": 600, "?vm=fleet": 700, "?account=alice": 500, "?account=bob": 300,
		"?prefix=192.0.2.64/27": 300, "?prefix=192.0.2.32/27": 400, "?prefix=192.0.2.32-192.0.2.63": 400,
	} {
		var got Thresholds
		if code := call(http.MethodGet, "/v1/ceilings"+query, "", &got); code != http.StatusOK || got["volume_in"] != want || got["mail"] != 100 {
			t.Errorf("%s: %d %v, want %v", query, code, got, want)
		}
	}
	for query, want := range map[string]float64{
		"": 300, "vm=vm-3": 0, "vm=vm-4": 600, "vm=fleet": 700, "account=alice": 500, "account=bob": 0, "prefix=192.0.2.0/26": 400,
		"prefix=192.0.2.32/27": 0,
	} {
		var got Thresholds
		if code := call(http.MethodGet, "/v1/ceilings?own=true&"+query, "", &got); got == nil || got["volume_in"] != want || len(got) > 1 {
			t.Errorf("own thresholds of %q: %d %v, want %v", query, code, got, want)
		}
	}
	if code := call(http.MethodPut, "/v1/ceilings/"+url.PathEscape("prefix:alice"), `{"mail": 5}`,
		nil); code != http.StatusUnprocessableEntity {
		t.Errorf("ceilings for the invalid prefix \"alice\" are answered %d, want 422", code)
	}
	w := watch(fleet, "n1", time.Unix(1_700_000_000, 0))
	w.guests["vm-3"] = []string{"tap0"}
	w.has(t, 5, count.Counts{In: count.Direction{Packets: 40_000, UDP: 40_000, Bytes: 56_000_000}}) // 448 Mbit/s
	if got := w.kinds(); got != "" {
		t.Errorf("below the ceiling of its account there is %s", got)
	}
}
