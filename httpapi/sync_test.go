package httpapi

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// syncing sends lists for the reason unpaid as the actor token:staff, and reads the answers.
type syncing struct {
	*testing.T
	f *apitest.Fleet
	s *Server
}

func newSyncing(t *testing.T) *syncing {
	f := newFleet(t)
	for i, name := range []string{"web", "mail", "shop", "db"} {
		f.RunVM(fmt.Sprintf("vm-%d", i+1), name, "n1", fmt.Sprintf("198.51.100.%d", i+1))
	}
	return &syncing{t, f, newServer(t, f)}
}

func (s *syncing) send(status int, query string, lines ...string) *http.Response {
	s.Helper()
	res := s.s.do(s, request{
		method: "PUT", path: "/v1/sync/unpaid?" + query, body: strings.Join(lines, "\n"), token: operatorToken,
		header: map[string]string{"Content-Type": "text/plain"},
	})
	if res.StatusCode != status {
		s.Fatalf("%q: %+v", lines, decode[wire.Problem](s, res, res.StatusCode))
	}
	return res
}

func (s *syncing) put(query string, lines ...string) wire.SyncResult {
	s.Helper()
	return decode[wire.SyncResult](s, s.send(200, query, lines...), 200)
}

// blocked returns the targets of the open blocks, in their order.
func (s *syncing) blocked() string {
	var all []string
	for b := range s.f.View().Blocks("") {
		if !b.State.Over() {
			all = append(all, b.Target.String())
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func (s *syncing) want(blocked string) {
	s.Helper()
	if got := s.blocked(); got != blocked {
		s.Errorf("blocked are %q, want %q", got, blocked)
	}
}

// One log entry blocks the targets that are new on the list, and lifts the blocks on those that are no longer there. Blocks of others and
// for other reasons stay.
func TestSync(t *testing.T) {
	s := newSyncing(t)
	s.f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-4"}, Reason: "unpaid"}) // of another caller
	for _, body := range []string{`{"target":{"vm":"db"},"reason":"abuse"}`, `{"target":{"vm":"mail"},"reason":"unpaid"}`} {
		decode[wire.Block](t, s.s.do(t, request{method: "POST", path: "/v1/blocks", body: body, token: operatorToken}), 201)
	}
	s.f.Apply(fsm.DeclareVM{ID: "vm-9", Owner: "acct-42"})
	r := s.put("", "\ufeffweb\r", "# a comment", "", `"198.51.100.3"`, "acct-42", "web", "mail")
	if r.Blocked != 3 || r.Kept != 1 || r.Lifted+r.Changed+r.Refused != 0 {
		t.Errorf("%+v", r)
	}
	if r.Results[1].Line != 4 || r.Results[1].Block.Target.VM != "vm-3" {
		t.Errorf("the address became %+v", r.Results[1])
	}
	s.want("account acct-42 vm-1 vm-2 vm-3 vm-4 vm-4") //nolint:dupword // two blocks of one VM
	before := len(s.f.Proposals())
	if r = s.put("", "web", "198.51.100.3", "mail", "acct-42"); r.Kept != 4 || len(s.f.Proposals()) != before {
		t.Errorf("the same again: %+v with %d writes", r, len(s.f.Proposals())-before)
	}
	if r = s.put("", "web", "db", "acct-42"); r.Blocked != 1 || r.Lifted != 2 || r.Results[0].Block.Index != r.Results[2].Block.Index {
		t.Errorf("%+v", r)
	}
	s.want("account acct-42 vm-1 vm-4 vm-4 vm-4") //nolint:dupword // two blocks of one VM
}

// The log refuses entries of more than 4 MiB, so long notes need several entries.
func TestSyncWithALongNote(t *testing.T) {
	s := newSyncing(t)
	s.f.Apply(shared.BillingRates.Put(api.BillingLimit, shared.BillingRate{AccountsPerHour: 9999}, nil))
	var lines []string
	for i := range 1500 {
		lines = append(lines, fmt.Sprintf("198.18.%d.%d", i>>8, i&255))
	}
	if r := s.put("names=prefix&note="+strings.Repeat("n", 4096), lines...); r.Blocked != len(lines) {
		t.Errorf("%d of %d lines are blocked, %d refused", r.Blocked, len(lines), r.Refused)
	}
}

func TestBulkWithLongNotes(t *testing.T) {
	s := newSyncing(t)
	var body strings.Builder
	for i := range 1500 {
		fmt.Fprintf(&body, `{"target":{"prefix":"198.18.%d.%d"},"reason":"abuse","note":%q}`+"\n", i>>8, i&255, strings.Repeat("n", 4096))
	}
	res := s.s.do(t, request{method: "POST", path: "/v1/blocks/bulk", body: body.String(),
		header: map[string]string{"Content-Type": "application/jsonl"}})
	if answer, err := io.ReadAll(res.Body); err != nil || strings.Count(string(answer), `"status":201`) != 1500 {
		t.Errorf("not all of 1500 blocks were added: %.300s, %v", answer, err)
	}
}

// An atomic request must be one log entry. If that is too large, the request is refused as a whole, and the answer says why.
func TestAnEntryThatIsTooLarge(t *testing.T) {
	s := newSyncing(t)
	var body strings.Builder
	for i := range 1500 {
		fmt.Fprintf(&body, `{"target":{"prefix":"198.18.%d.%d"},"reason":"abuse","note":%q}`+"\n", i>>8, i&255, strings.Repeat("n", 4096))
	}
	res := s.s.do(t, request{method: "POST", path: "/v1/blocks/bulk?atomic=true", body: body.String(),
		header: map[string]string{"Content-Type": "application/jsonl"}})
	if p := decode[wire.Problem](t, res, 422); !strings.Contains(p.Detail, "too large") {
		t.Errorf("%+v", p)
	}
	s.want("")
}

// A file that is empty or cut off frees nobody.
func TestSyncLiftsAtMostHalf(t *testing.T) {
	s := newSyncing(t)
	s.put("", "web", "mail", "shop", "db")
	for _, lines := range [][]string{{""}, {"web"}} {
		p := decode[wire.Problem](t, s.send(409, "allow_lifting=2", lines...), 409)
		if p.Code != wire.CodeTooMany || !strings.Contains(p.Detail, "of the 4 blocks") {
			t.Errorf("%q: %+v", lines, p)
		}
	}
	if r := s.put("dry_run=true", "web"); r.Problem == nil || r.Lifted != 3 {
		t.Errorf("dry run: %+v", r)
	}
	s.want("vm-1 vm-2 vm-3 vm-4")
	s.put("", "web", "mail")
	s.put("allow_lifting=2", "")
	s.want("")
}

// Blocks that a refused line may mean stay as they are, and the other lines take effect.
func TestSyncRefusesSingleLines(t *testing.T) {
	s := newSyncing(t)
	s.put("", "web", "mail", "shop")
	s.f.RunVM("vm-5", "mail", "n1", "198.51.100.5") // now two VMs have the name
	s.f.Apply(fsm.DeclareVM{ID: "vm-6", Owner: "shop"})
	s.f.Apply(fsm.PutProtected{VM: "vm-4"})
	r := s.put("", "web", "mail", "shop", "db", "nobody", "203.0.113.400")
	var codes []string
	for _, one := range r.Results {
		codes = append(codes, fmt.Sprintf("%d:%s", one.Line, one.Problem.Code))
	}
	const want = "2:ambiguous_name 3:invalid 4:guard_conflict 5:vm_not_found 6:vm_not_found"
	if got := strings.Join(codes, " "); got != want || r.Refused != 5 || r.Kept != 1 {
		t.Errorf("%s: %+v", got, r)
	}
	s.want("vm-1 vm-2 vm-3")
}

// The kind, the note and the end in the request apply to all its blocks. For another kind, a new block replaces the old one, which is
// lifted only if the new one is not refused.
func TestSyncChangesWhatIsBlocked(t *testing.T) {
	s := newSyncing(t)
	s.put("", "web", "mail")
	body := `{"target":{"vm":"shop"},"reason":"unpaid","starts_at":"2090-01-01T00:00:00Z"}`
	decode[wire.Block](t, s.s.do(t, request{method: "POST", path: "/v1/blocks", body: body, token: operatorToken}), 201)
	if r := s.put("note="+url.QueryEscape("invoice 17")+"&ends_at=2091-01-01T00:00:00Z", "web", "mail", "shop"); r.Changed != 3 {
		t.Errorf("%+v", r)
	}
	s.f.Apply(fsm.DeclareVM{ID: "vm-2", DoNotBlockUntil: time.Now().Add(time.Hour)})
	if r := s.put("kind=redirect", "web", "mail", "shop"); r.Blocked != 2 || r.Lifted != 2 || r.Refused != 1 {
		t.Errorf("%+v", r)
	}
	var got []string
	for b := range s.f.View().Blocks("") {
		if !b.State.Over() {
			got = append(got, fmt.Sprintf("%s %s %s %q", b.Target, b.Kind, b.State, b.Note))
		}
	}
	if text := strings.Join(got, ", "); text != `vm-2 drop active "invoice 17", vm-1 redirect active "", vm-3 redirect active ""` {
		t.Error(text)
	}
}

// A name means the VM that has it now. The block on the VM that had it before stays in case that VM comes back, and does not count in the
// limit of lifted blocks.
func TestSyncFollowsAReinstalledVM(t *testing.T) {
	s := newSyncing(t)
	s.put("", "web")
	s.f.Apply(fsm.ObserveVM{ID: "vm-1", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
	s.f.RunVM("vm-7", "web", "n1", "198.51.100.1")
	if r := s.put("", "web"); r.Blocked != 1 || r.Lifted != 0 {
		t.Errorf("%+v", r)
	}
	s.want("vm-1 vm-7")
	s.put("allow_lifting=1", "")
	s.want("")
}

// TestALateListNamesItsOwnLimit: lists have more time than other bodies.
func TestALateListNamesItsOwnLimit(t *testing.T) {
	r := httptest.NewRequest(http.MethodPut, "/v1/sync/unpaid", iotest.ErrReader(os.ErrDeadlineExceeded))
	r.Header.Set("Authorization", "Bearer "+adminToken)
	r.Header.Set("Content-Type", "text/plain")
	w := httptest.NewRecorder()
	newServer(t, newFleet(t)).Handler().ServeHTTP(w, r)
	limit := api.Readable(api.BulkReadTimeout.String())
	if p := decode[wire.Problem](t, w.Result(), http.StatusRequestTimeout); !strings.Contains(p.Detail, limit) {
		t.Errorf("%+v", p)
	}
}

// Billing may block VMs and accounts for unpaid alone, and files in other encodings are refused as they are elsewhere.
func TestSyncRefusesTheWhole(t *testing.T) {
	s := newSyncing(t)
	for _, c := range []struct {
		query, body string
		status      int
		says        string
	}{
		{"", "PK\x03\x04rest", 415, "save it as CSV"},
		{"", "web\n\xc8\xe2\xe0\xed\n", 415, "line 2 is not UTF-8"},
		{"", "w\x00e\x00b\x00\n\x00", 415, "UTF-16 with a byte-order mark"},
		{"duration=x", "web", 422, "query.duration"},
		{"duration=2d&ends_at=2090-01-01T00:00:00Z", "web", 422, "give one of them"},
		{"kind=limit", "web", 422, "query.kind"},
	} {
		if p := decode[wire.Problem](t, s.send(c.status, c.query, c.body), c.status); !strings.Contains(p.Detail, c.says) {
			t.Errorf("%q: %+v", c.body, p)
		}
	}
	s.want("")
}
