package sense

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
)

// remembering is a simulated node that also keeps the past.
type remembering struct {
	*node
	past *past
}

// seconds simulates n seconds. In each, the guest behind tap0 sends the given number of bytes.
func (r *remembering) seconds(n int, each uint64) {
	for range n {
		counts := r.counts["tap0"]
		r.counts["tap0"] = reading{whole: true, Counts: count.Counts{Out: detect.Plus(counts.Out, count.Direction{Packets: 1, Bytes: each,
			MailNew: 1})}}
		r.pass(nil)
		if r.end.Truncate(fineStep).Equal(r.end) {
			r.past.add(r.end, r.during(r.end))
		}
	}
}

func newRemembering(begin time.Time) *remembering {
	n := newNode()
	n.end = begin
	return &remembering{node: n, past: newPast(n.sampler)}
}

// sent returns how many bytes a second the guest has sent in each of the last steps. length is the length of a step.
func (r *remembering) sent(t *testing.T, length time.Duration, last int) string {
	t.Helper()
	a := r.past.Answer(t.Context(), pastQuery{VM: "a", Step: length})
	var out strings.Builder
	for _, v := range a.Columns[bytesOut][max(0, len(a.Columns[bytesOut])-last):] {
		if v == nil {
			out.WriteString(" ?")
		} else {
			fmt.Fprint(&out, " ", *v)
		}
	}
	return out.String()
}

func TestThePastOfAGuest(t *testing.T) {
	r := newRemembering(time.Unix(1_700_000_000, 0).Truncate(coarseStep))
	r.guests["a"] = []string{"tap0"}
	r.seconds(1, 0) // the first reading only shows where the counters begin
	r.seconds(9, 100)
	r.seconds(10, 200)
	r.seconds(280, 50)
	if got := r.sent(t, fineStep, 100)[:12]; got != " 90 200 50 5" {
		t.Errorf("an hour in fine steps begins with %s", got)
	}
	if got := r.sent(t, coarseStep, 9); got != " 56.333" {
		t.Errorf("a day in coarse steps: %s", got)
	}
	if got := r.sent(t, step, 3); got != " 50 50 50" {
		t.Errorf("the last seconds: %s", got)
	}
	delete(r.guests, "a") // it migrates, and returns 20 minutes later
	r.seconds(20*60, 0)
	r.guests["a"] = []string{"tap0"}
	r.seconds(300, 70)
	if got := r.sent(t, coarseStep, 9); got != " 56.333 ? ? ? ? 70" {
		t.Errorf("a day with an absence: %s", got)
	}
	delete(r.guests, "a")
	for at := r.end; at.Before(r.end.Add(coarseSpan)); {
		at = at.Add(fineStep)
		r.past.add(at, nil)
	}
	if len(r.past.of) != 0 {
		t.Error("a guest that left a day ago is still kept")
	}
}

// TestThePastOfAGuestThatMigrated checks that the route joins what two nodes know.
func TestThePastOfAGuestThatMigrated(t *testing.T) {
	now := time.Now().Truncate(fineStep)
	from, to := newRemembering(now.Add(-10*time.Minute)), newRemembering(now.Add(-5*time.Minute))
	from.guests["vm-a"], to.guests["vm-a"] = []string{"tap0"}, []string{"tap0"}
	from.seconds(300, 1000)
	to.seconds(300, 3000)
	f := apitest.New(t, "n2")
	for id, n := range map[string]*remembering{"n1": from, "n2": to} {
		topic, answer := askPast.By(n.past.Answer)
		f.Peers[id].Answers = map[string]fsm.Answerer{topic: answer}
	}
	f.Apply(fsm.DeclareVM{ID: "vm-a", Name: "web"})
	s, err := httpapi.New(api.Options{Backend: f, Routes: New().New(testNode()).Routes})
	if err != nil {
		t.Fatal(err)
	}
	ask := func(query string, code int) (out PastTraffic) {
		t.Helper()
		req := httptest.NewRequest(http.MethodGet, "/v1/vms/web/traffic"+query, nil)
		req.Header.Set("Authorization", "Bearer "+apitest.Tokens()["look"])
		res := httptest.NewRecorder()
		s.Handler().ServeHTTP(res, req)
		if res.Code != code {
			t.Fatalf("%s: %d, want %d: %s", query, res.Code, code, res.Body)
		}
		if err := json.Unmarshal(res.Body.Bytes(), &out); err != nil && code == http.StatusOK {
			t.Fatal(err)
		}
		return out
	}
	got := ask("?since=20m", http.StatusOK)
	at := func(ago time.Duration) string {
		i := int(now.Add(-ago).Sub(got.From) / fineStep)
		if got.Out.Bytes[i] == nil {
			return "unknown"
		}
		return fmt.Sprintf("%.0f bytes, %.0f mails", *got.Out.Bytes[i], *got.Mail[i])
	}
	if got.Step != 10 || got.Points != 120 || len(got.In.Connections) != 120 {
		t.Errorf("%d steps of %d s", got.Points, got.Step)
	}
	if a, b, c := at(15*time.Minute), at(7*time.Minute), at(3*time.Minute); a != "unknown" || b != "1000 bytes, 60 mails" ||
		c != "3000 bytes, 60 mails" {
		t.Errorf("before: %s; on the first node: %s; on the second: %s", a, b, c)
	}
	for _, wrong := range []string{"?since=0", "?since=25h", "?since=soon"} {
		ask(wrong, http.StatusUnprocessableEntity)
	}
}
