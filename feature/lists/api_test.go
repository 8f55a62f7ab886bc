package lists

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
)

// listsAPI is a server with the routes of lists.
type listsAPI struct{ http.Handler }

func newAPI(t *testing.T, b api.Backend) *listsAPI { return newSmallAPI(t, b, maxContentBytes) }

// newSmallAPI returns a server that accepts lists up to a number of bytes.
func newSmallAPI(t *testing.T, b api.Backend, maxBytes int64) *listsAPI {
	t.Helper()
	s, err := httpapi.New(api.Options{Backend: b, Version: "test", Routes: routes(maxBytes)})
	if err != nil {
		t.Fatal(err)
	}
	return &listsAPI{s.Handler()}
}

// request is one call, with the token "root" and its scope admin unless it has another token.
type request struct {
	method, path, body, token string
	header                    map[string]string
}

func (a *listsAPI) do(t *testing.T, q request) *http.Response {
	t.Helper()
	if q.method == "" {
		q.method = http.MethodGet
	}
	r := httptest.NewRequest(q.method, q.path, strings.NewReader(q.body))
	r.RemoteAddr = "127.0.0.1:4711" // on no list of the tests, because callers can't block their own address
	if q.body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	if q.token == "" {
		q.token = "root"
	}
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()[q.token])
	for k, v := range q.header {
		r.Header.Set(k, v)
	}
	w := httptest.NewRecorder()
	a.ServeHTTP(w, r)
	return w.Result()
}

func decode[T any](t *testing.T, res *http.Response, status int) (out T) {
	t.Helper()
	b, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != status {
		t.Fatalf("status %d, want %d: %v %s", res.StatusCode, status, err, b)
	}
	if err := json.Unmarshal(b, &out); err != nil {
		t.Fatalf("%v: %s", err, b)
	}
	return out
}

// refused sends a request that is refused with a code.
func refused(t *testing.T, a *listsAPI, q request, status int, code wire.Code) wire.Problem {
	t.Helper()
	p := decode[wire.Problem](t, a.do(t, q), status)
	if p.Code != code {
		t.Errorf("%s %s: code %s, want %s: %s", q.method, q.path, p.Code, code, p.Detail)
	}
	return p
}

// add adds a block.
func add(t *testing.T, a *listsAPI, body string) wire.Block {
	t.Helper()
	return decode[wire.Block](t, a.do(t, request{method: http.MethodPost, path: "/v1/blocks", body: body}), http.StatusCreated)
}

func putText(path, body string, header ...string) request {
	q := request{method: "PUT", path: path, body: body, header: map[string]string{"Content-Type": "text/plain"}}
	for i := 0; i < len(header); i += 2 {
		q.header[header[i]] = header[i+1]
	}
	return q
}

func entries(t *testing.T, s *listsAPI, path string) []string {
	t.Helper()
	res := s.do(t, request{method: "GET", path: path})
	b, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK || !strings.HasPrefix(res.Header.Get("Content-Type"), "text/plain") {
		t.Fatalf("%s: %d %s %v", path, res.StatusCode, b, err)
	}
	return strings.Fields(string(b))
}

func TestAListIsPutAndRead(t *testing.T) {
	f := apitest.New(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	f.Apply(fsm.PutProtected{Prefix: netip.MustParsePrefix("198.51.100.1/32")})
	s := newAPI(t, f)
	text := "# feed\n192.0.2.0/24\n192.0.2.9 ; nested\n198.51.100.0/24\n2001:db8::/32\n"
	proposed := len(f.Proposals())
	dry := decode[wire.ListResult](t, s.do(t, putText("/v1/lists/drop?dry_run=true", text)), 200)
	if !dry.DryRun || dry.List.Name != "drop" || dry.Size != 3 || dry.Merged != 1 || dry.Guarded != 1 || len(f.Proposals()) != proposed ||
		dry.Impact == nil || !slices.Equal(dry.Impact.VMs, []string{"vm-1"}) || !slices.Equal(dry.Impact.Nodes, []string{"n1"}) {
		t.Errorf("dry run: %+v and %d proposals", dry, len(f.Proposals()))
	}
	res := s.do(t, putText("/v1/lists/drop?origin=drop.txt", text))
	etag := res.Header.Get("ETag")
	put := decode[wire.ListResult](t, res, 200)
	if put.Size != 3 || put.Merged != 1 || put.Added != 3 || put.Guarded != 1 || put.List.Size != 3 || put.List.Origin != "drop.txt" ||
		put.List.Actor != "token:root" {
		t.Errorf("put: %+v", put)
	}
	if got := entries(t, s, "/v1/lists/drop/entries"); !slices.Equal(got, []string{"192.0.2.0/24", "198.51.100.0/24", "2001:db8::/32"}) {
		t.Errorf("entries %v", got)
	}
	if got := entries(t, s, "/v1/lists/drop/entries?within=192.0.2.77"); !slices.Equal(got, []string{"192.0.2.0/24"}) {
		t.Errorf("the entry around an address: %v", got)
	}
	if got := entries(t, s, "/v1/lists/drop/entries?within=198.51.0.0/16"); !slices.Equal(got, []string{"198.51.100.0/24"}) {
		t.Errorf("the entries inside a prefix: %v", got)
	}
	for query, want := range map[string][]string{
		"limit=2":                   {"192.0.2.0/24", "198.51.100.0/24"},
		"offset=1&limit=1":          {"198.51.100.0/24"},
		"offset=2":                  {"2001:db8::/32"},
		"offset=3&limit=1":          nil,
		"offset=1&within=0.0.0.0/0": {"198.51.100.0/24"},
	} {
		if got := entries(t, s, "/v1/lists/drop/entries?"+query); !slices.Equal(got, want) {
			t.Errorf("%s returns %v, want %v", query, got, want)
		}
	}

	// The output of a read can be written again, and changes nothing.
	before := f.View().Index()
	repeated := decode[wire.ListResult](t, s.do(t, putText("/v1/lists/drop?origin=drop.txt",
		strings.Join(entries(t, s, "/v1/lists/drop/entries"), "\n"))), 200)
	if f.View().Index() != before || repeated.Added+repeated.Removed != 0 {
		t.Errorf("the same content again: %+v", repeated)
	}

	// JSON is accepted as well, and the revision can be a condition.
	refused(t, s, request{method: "PUT", path: "/v1/lists/drop", body: `{"prefixes":["192.0.2.0/25"]}`,
		header: map[string]string{"If-Match": `"999"`}}, 412, wire.CodeRevision)
	small := decode[wire.ListResult](t,
		s.do(t, request{method: "PUT", path: "/v1/lists/drop", body: `{"prefixes":["192.0.2.0/25","2001:db8::/32"]}`,
			header: map[string]string{"If-Match": etag}}), 200)
	if small.Added != 1 || small.Removed != 2 || small.List.Origin != "drop.txt" {
		t.Errorf("put as JSON: %+v", small)
	}
	if got := entries(t, s, "/v1/lists/drop/entries"); !slices.Equal(got, []string{"192.0.2.0/25", "2001:db8::/32"}) {
		t.Errorf("entries %v", got)
	}
	page := decode[wire.Page[wire.List]](t, s.do(t, request{method: "GET", path: "/v1/lists"}), 200)
	if len(page.Items) != 1 || page.Items[0].Name != "drop" {
		t.Errorf("lists: %+v", page)
	}
}

func TestBadLinesAreTold(t *testing.T) {
	f := apitest.New(t)
	s := newAPI(t, f)
	var text strings.Builder
	text.WriteString("192.0.2.1\nnonsense\n10.0.0.0/7\n")
	for range 200 {
		text.WriteString("192.0.2.3/24\n")
	}
	p := refused(t, s, putText("/v1/lists/drop", text.String()), 422, wire.CodeInvalid)
	if len(p.Errors) != 100 || p.Errors[0].Location != "line 2" || p.Errors[1].Location != "line 3" || !strings.Contains(p.Detail, "202") {
		t.Errorf("problem %q with %d errors: %+v", p.Detail, len(p.Errors), p.Errors[:2])
	}
	if len(f.Proposals()) != 0 {
		t.Error("something was proposed")
	}
	r := decode[wire.ListResult](t, s.do(t, putText("/v1/lists/drop?skip_invalid=true", text.String())), 200)
	if r.Skipped != 202 || r.Size != 1 || len(r.Problems) != 100 || r.Problems[0].Line != 2 {
		t.Errorf("with skip_invalid: %+v", r)
	}
	for body, media := range map[string]string{`{"prefixes":["x"]`: "application/json", `["x"]`: "application/json", "x": "text/csv",
		`{"prefixes":["192.0.2.1"]} {"prefixes":["192.0.2.2"]}`: "application/json"} {
		res := s.do(t, putText("/v1/lists/other", body, "Content-Type", media))
		if res.StatusCode < 400 || res.StatusCode >= 500 {
			t.Errorf("%s %s: %d", media, body, res.StatusCode)
		}
	}
	if _, _, ok := f.View().List("other"); ok {
		t.Error("half a body made a list")
	}
}

func TestAListIsPatched(t *testing.T) {
	f := apitest.New(t)
	s := newAPI(t, f)
	decode[wire.ListResult](t, s.do(t, putText("/v1/lists/drop", "10.0.0.0/24\n10.0.9.0/24\n")), 200)
	refused(t, s, request{method: "PATCH", path: "/v1/lists/none", body: `{"add":["192.0.2.1"]}`}, 404, wire.CodeNotFound)
	refused(t, s, request{method: "PATCH", path: "/v1/lists/drop", body: `{}`}, 422, wire.CodeInvalid)
	p := refused(t, s, request{method: "PATCH", path: "/v1/lists/drop", body: `{"add":["192.0.2.1","x"],"remove":["y"]}`}, 422,
		wire.CodeInvalid)
	if len(p.Errors) != 2 || p.Errors[0].Location != "body.add[1]" || p.Errors[1].Location != "body.remove[0]" {
		t.Errorf("problem %+v", p)
	}
	dry := decode[wire.ListResult](t,
		s.do(t, request{method: "PATCH", path: "/v1/lists/drop?dry_run=true", body: `{"remove":["10.0.0.0/25"]}`}), 200)
	if !dry.DryRun || dry.Size != 2 || dry.Added != 1 || dry.Removed != 1 {
		t.Errorf("dry run: %+v", dry)
	}
	q := request{method: "PATCH", path: "/v1/lists/drop", header: map[string]string{"Idempotency-Key": "k"},
		body: `{"add":["192.0.2.1"],"remove":["10.0.0.0/25"],"owner":"abuse desk"}`}
	r := decode[wire.ListResult](t, s.do(t, q), 200)
	if got := entries(t, s, "/v1/lists/drop/entries"); !slices.Equal(got, []string{"10.0.0.128/25", "10.0.9.0/24", "192.0.2.1"}) {
		t.Errorf("entries %v", got)
	}
	if r.List.Owner != "abuse desk" || r.List.Size != 3 {
		t.Errorf("patched: %+v", r)
	}
	if res := s.do(t, q); res.Header.Get("Idempotency-Replayed") != "true" {
		t.Errorf("the answer to a retry lacks the header Idempotency-Replayed: %d", res.StatusCode)
	}
	refused(t, s, request{method: "PATCH", path: "/v1/lists/drop", body: `{"note":"x"}`, header: map[string]string{"If-Match": `"1"`}}, 412,
		wire.CodeRevision)
}

func TestAListIsHeldAndDeleted(t *testing.T) {
	f := apitest.New(t, "n2")
	s := newAPI(t, f)
	decode[wire.ListResult](t, s.do(t, putText("/v1/lists/drop", "10.0.0.0/24")), 200)
	b := add(t, s, `{"target":{"list":"drop"},"direction":"out"}`)
	if b.Target.List != "drop" {
		t.Errorf("block %+v", b)
	}
	l := decode[wire.List](t, s.do(t, request{method: "GET", path: "/v1/lists/drop"}), 200)
	if !slices.Equal(l.Blocks, []string{b.ID}) {
		t.Errorf("the list is used by the blocks %v", l.Blocks)
	}
	refused(t, s, request{method: "DELETE", path: "/v1/lists/drop"}, 409, wire.CodeConflict)

	// wait=enforced waits for the block on the list.
	f.Set(func() { f.Peers["n2"].Stuck = f.View().Index() })
	r := decode[wire.ListResult](t, s.do(t, putText("/v1/lists/drop?wait=enforced&timeout=200ms", "10.0.1.0/24")), 202)
	var asked []string
	f.Set(func() { asked = f.Peers["n2"].LastAsk.Blocks })
	if !slices.Equal(r.Unconfirmed, []string{"n2"}) || !slices.Equal(asked, []string{b.ID}) {
		t.Errorf("unconfirmed %v, asked for %v", r.Unconfirmed, asked)
	}
	f.Set(func() { f.Peers["n2"].Stuck = 0 })
	if r := decode[wire.ListResult](t, s.do(t, putText("/v1/lists/drop?wait=enforced", "10.0.2.0/24")), 200); len(r.Unconfirmed) > 0 {
		t.Errorf("unconfirmed %v", r.Unconfirmed)
	}
	s.do(t, request{method: "DELETE", path: "/v1/blocks/" + b.ID})
	if res := s.do(t, request{method: "DELETE", path: "/v1/lists/drop"}); res.StatusCode != http.StatusNoContent {
		t.Errorf("delete: %d", res.StatusCode)
	}
	refused(t, s, request{method: "GET", path: "/v1/lists/drop"}, 404, wire.CodeNotFound)
	refused(t, s, request{method: "GET", path: "/v1/lists/drop/entries"}, 404, wire.CodeNotFound)
}

// TestAListIsPutOverWhatTheFleetHas: a node with an old state must compare with the fleet's present content. Otherwise it could answer 200
// for content that was already replaced.
func TestAListIsPutOverWhatTheFleetHas(t *testing.T) {
	f := apitest.New(t)
	s := newAPI(t, f)
	first := decode[wire.ListResult](t, s.do(t, putText("/v1/lists/drop", "192.0.2.1\n192.0.2.2")), 200)
	f.Set(func() {
		f.StrongRead = func(context.Context) (uint64, error) {
			f.StrongRead = nil
			add := fsm.AppendPacked(nil, netip.MustParsePrefix("198.51.100.1/32"))
			return f.Apply(fsm.PatchList{Name: "drop", Add: add}).Index, nil //nolint:contextcheck // somebody else's write
		}
	})
	repeated := decode[wire.ListResult](t, s.do(t, putText("/v1/lists/drop", "192.0.2.1\n192.0.2.2")), 200)
	if got := entries(t, s, "/v1/lists/drop/entries"); repeated.Removed != 1 || repeated.List.Revision == first.List.Revision ||
		len(got) != 2 {
		t.Errorf("the content is %v, the answer %+v", got, repeated)
	}
	f.Set(func() { f.StrongRead = func(context.Context) (uint64, error) { return 0, fsm.ErrUnavailable } })
	if res := s.do(t, putText("/v1/lists/drop", "192.0.2.1\n192.0.2.2")); res.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("without quorum the answer is %d", res.StatusCode)
	}
}

// TestALargeListIsUploaded: content that is too large for one op is uploaded in parts. A lost answer does no harm.
func TestALargeListIsUploaded(t *testing.T) {
	f := apitest.New(t)
	s := newAPI(t, f)
	var text strings.Builder
	for i := range 60_000 {
		fmt.Fprintf(&text, "20.%d.%d.%d\n", i>>15, i>>7&255, i<<1&255)
	}
	decode[wire.ListResult](t, s.do(t, putText("/v1/lists/drop", "192.0.2.1")), 200)
	var chunks, lost int
	f.Set(func() {
		f.FailWith = func(c fsm.Command) error {
			if op, ok := c.Op.(fsm.AddListChunk); ok {
				chunks++
				if len(op.Prefixes) > 64<<10 {
					t.Errorf("a part of %d bytes", len(op.Prefixes))
				}
				if lost++; lost == 2 {
					return fsm.ErrUnknown
				}
			}
			return nil
		}
	})
	r := decode[wire.ListResult](t, s.do(t, putText("/v1/lists/drop", text.String())), 200)
	if r.List.Size != 60_000 || chunks < 4 {
		t.Errorf("%d prefixes in %d parts", r.List.Size, chunks)
	}
	if got := entries(t, s, "/v1/lists/drop/entries"); len(got) != 60_000 {
		t.Errorf("%d entries", len(got))
	}
	f.Set(func() { f.FailWith = func(fsm.Command) error { return fsm.ErrUnavailable } })
	refused(t, newSmallAPI(t, f, 1000), putText("/v1/lists/drop", text.String()), 413, wire.CodeTooLarge)
}

// TestAHeldListIsWidenedByForce: only an admin can use force.
func TestAHeldListIsWidenedByForce(t *testing.T) {
	s := newAPI(t, apitest.New(t))
	put := func(query, text, token string) request {
		q := putText("/v1/lists/drop"+query, text)
		q.token = token
		return q
	}
	patch := func(query, token string) request {
		return request{method: "PATCH", path: "/v1/lists/drop" + query, body: `{"add":["10.0.0.0/12"]}`, token: token}
	}
	decode[wire.ListResult](t, s.do(t, put("", "192.0.2.0/24", "staff")), 200)
	add(t, s, `{"target":{"list":"drop"}}`)
	for what, q := range map[string]func(query, token string) request{
		"put":   func(query, token string) request { return put(query, "198.18.0.0/15", token) },
		"patch": patch,
	} {
		if p := refused(t, s, q("", "root"), 409, wire.CodeTooMany); !strings.Contains(p.Detail, "force") {
			t.Errorf("%s: %s", what, p.Detail)
		}
		if p := refused(t, s, q("?force=true", "staff"), 403, wire.CodeForbidden); p.Errors[0].Location != "query.force" {
			t.Errorf("%s: %+v", what, p)
		}
		if r := decode[wire.ListResult](t, s.do(t, q("?dry_run=true", "staff")), 200); !strings.Contains(r.Refused, "65536 addresses") {
			t.Errorf("a dry run of %s says %q", what, r.Refused)
		}
	}
	if l := decode[wire.List](t, s.do(t, request{method: "GET", path: "/v1/lists/drop"}), 200); l.Size != 1 {
		t.Fatalf("refused writes left %+v", l)
	}
	decode[wire.ListResult](t, s.do(t, patch("?force=true", "root")), 200)
	decode[wire.ListResult](t, s.do(t, put("?force=true", "192.0.2.0/24", "root")), 200) // removes most of its addresses
	decode[wire.ListResult](t, s.do(t, put("?force=true", "198.18.0.0/15", "root")), 200)
}

// TestABrokenFileDoesNotOpenABlock: a blocked list refuses new content and patches that would remove most of its entries, unless an admin
// uses force.
func TestABrokenFileDoesNotOpenABlock(t *testing.T) {
	f := apitest.New(t)
	s := newAPI(t, f)
	var feed strings.Builder
	for i := range 100 {
		fmt.Fprintf(&feed, "192.0.2.%d\n", i)
	}
	put := func(query, text string) request { return putText("/v1/lists/drop"+query, text) }
	const page = "<html>\n<body>\nplease log in\n</body>\n"
	decode[wire.ListResult](t, s.do(t, put("", feed.String())), 200)

	// A text that is not a list never becomes an empty list, and the answer does not suggest to leave out bad lines.
	if p := refused(t, s, put("", page), 422, wire.CodeInvalid); strings.Contains(p.Detail, "skip") || len(p.Errors) != 4 {
		t.Errorf("an error page: %s", p.Detail)
	}
	refused(t, s, put("?skip_invalid=true", page), 409, wire.CodeConflict)

	add(t, s, `{"target":{"list":"drop"}}`)
	remove := request{method: "PATCH", path: "/v1/lists/drop", body: `{"remove":["192.0.2.0/25"]}`}
	for what, q := range map[string]request{
		"nothing":              put("", ""),
		"comments":             put("", "# moved\n"),
		"a cut download":       put("", "192.0.2.0\n192.0.2.1\n"),
		"an error page":        put("?skip_invalid=true", page+"192.0.2.1\n"),
		"a patch":              remove,
		"JSON without entries": {method: "PUT", path: "/v1/lists/drop", body: `{"prefixes":[]}`},
	} {
		p := refused(t, s, q, 409, wire.CodeConflict)
		if !strings.Contains(p.Detail, "block b1 uses the list") || !strings.Contains(p.Detail, "force=true") {
			t.Errorf("%s: %s", what, p.Detail)
		}
		dry := q
		dry.path += "?"
		if strings.Contains(q.path, "?") {
			dry.path = q.path + "&"
		}
		dry.path += "dry_run=true"
		if r := decode[wire.ListResult](t, s.do(t, dry), 200); !strings.Contains(r.Refused, "b1") {
			t.Errorf("a dry run of %s says %q", what, r.Refused)
		}
	}
	if l := decode[wire.List](t, s.do(t, request{method: "GET", path: "/v1/lists/drop"}), 200); l.Size != 100 {
		t.Fatalf("refused writes left %d entries", l.Size)
	}
	remove.path += "?force=true"
	decode[wire.ListResult](t, s.do(t, remove), 200)
	decode[wire.ListResult](t, s.do(t, put("", feed.String())), 200)
	if r := decode[wire.ListResult](t, s.do(t, put("?force=true", "")), 200); r.Size != 0 {
		t.Errorf("with force the list has %d entries", r.Size)
	}
}

// TestAPatchThatWasDoneIsNotRefused: a retry gets the first answer, whatever has happened to the list since.
func TestAPatchThatWasDoneIsNotRefused(t *testing.T) {
	s := newAPI(t, apitest.New(t))
	decode[wire.ListResult](t, s.do(t, putText("/v1/lists/drop", "192.0.2.1\n192.0.2.2")), 200)
	b := add(t, s, `{"target":{"list":"drop"}}`)
	patch := request{method: "PATCH", path: "/v1/lists/drop", body: `{"remove":["192.0.2.1"]}`,
		header: map[string]string{"Idempotency-Key": "k"}}
	decode[wire.ListResult](t, s.do(t, patch), 200)
	decode[wire.ListResult](t, s.do(t, putText("/v1/lists/drop", "192.0.2.1")), 200)
	retry := func(since string) {
		t.Helper()
		if res := s.do(t, patch); res.StatusCode != http.StatusOK || res.Header.Get("Idempotency-Replayed") != "true" {
			t.Errorf("%s: the retry is answered %d", since, res.StatusCode)
		}
	}
	retry("the list was replaced")
	s.do(t, request{method: "DELETE", path: "/v1/blocks/" + b.ID})
	if res := s.do(t, request{method: "DELETE", path: "/v1/lists/drop"}); res.StatusCode != http.StatusNoContent {
		t.Fatalf("delete: %d", res.StatusCode)
	}
	retry("the list was deleted")
}

// TestAContentIsComparedWithWhatItReplaces: a write is refused if it would remove most of a blocked list, even if another writer has added
// the entries after the first comparison.
func TestAContentIsComparedWithWhatItReplaces(t *testing.T) {
	f := apitest.New(t)
	s := newAPI(t, f)
	decode[wire.ListResult](t, s.do(t, putText("/v1/lists/drop", "192.0.2.1")), 200)
	add(t, s, `{"target":{"list":"drop"}}`)
	for _, origin := range []string{"", "?origin=other"} { // the first content is written by a patch, the second by an upload
		slow := newAPI(t, &overtaken{Fleet: f, by: fsm.PatchList{Name: "drop", Add: slices.Concat(
			fsm.AppendPacked(nil, netip.MustParsePrefix("198.51.100.1/32")), fsm.AppendPacked(nil, netip.MustParsePrefix("198.51.100.3/32")))}})
		refused(t, slow, putText("/v1/lists/drop"+origin, "192.0.2.2"), 409, wire.CodeConflict)
		if got := entries(t, s, "/v1/lists/drop/entries"); len(got) != 3 {
			t.Errorf("%q: the list has %v", origin, got)
		}
		decode[wire.ListResult](t, s.do(t, putText("/v1/lists/drop?force=true", "192.0.2.1")), 200)
	}
}

// TestTwoCreateAList: a writer sees no list. Before he creates it, a faster writer creates and blocks it. The slower writer's content is
// then refused if it is much smaller than that of the faster one. Otherwise it replaces that content.
func TestTwoCreateAList(t *testing.T) {
	const large = "192.0.2.1\n192.0.2.3\n192.0.2.5\n192.0.2.7\n"
	for name, c := range map[string]struct {
		first, second string
		refused       bool
	}{
		"the second is empty":   {large, "", true},
		"the second is smaller": {large, "192.0.2.1\n", true},
		"the first is empty":    {"", large, false},
		"the first is smaller":  {"192.0.2.1\n", large, false},
	} {
		f := apitest.New(t)
		faster := newAPI(t, f)
		s := newAPI(t, &overtaken{Fleet: f, then: func() {
			decode[wire.ListResult](t, faster.do(t, putText("/v1/lists/drop", c.first)), 200)
			add(t, faster, `{"target":{"list":"drop"}}`)
		}})
		put := putText("/v1/lists/drop", c.second)
		if c.refused {
			refused(t, s, put, 409, wire.CodeConflict)
		} else {
			decode[wire.ListResult](t, s.do(t, put), 200)
		}
		if got := entries(t, s, "/v1/lists/drop/entries"); len(got) != 4 {
			t.Errorf("%s: the list has %v", name, got)
		}
	}
}

// overtaken is a fleet in which another writer's op is applied just before the first change of a list's content.
type overtaken struct {
	*apitest.Fleet

	by   fsm.Op
	then func() // called at the same time, if it is not nil
}

func (o *overtaken) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	switch c.Op.(type) {
	case fsm.PatchList, fsm.CommitList:
		if o.by != nil {
			o.Apply(o.by) //nolint:contextcheck // it is another caller's write
			o.by = nil
		}
		if then := o.then; then != nil {
			o.then = nil
			then()
		}
	}
	return o.Fleet.Propose(ctx, c)
}

// TestScopesOfListRoutes: each route refuses every token of a lower scope than its own, and no token at all.
func TestScopesOfListRoutes(t *testing.T) {
	f := apitest.New(t)
	f.Apply(fsm.DescribeList{Name: "feed"})
	s := newAPI(t, f)
	scopes := []string{"none", "prom", "look", "staff", "root"} // tokens, from the lowest scope to the highest
	for _, c := range []struct {
		request

		lowest string
	}{
		{request{path: "/v1/lists"}, "look"},
		{request{path: "/v1/lists/feed"}, "look"},
		{request{path: "/v1/lists/feed/entries"}, "look"},
		{putText("/v1/lists/feed", "192.0.2.0/24"), "staff"},
		{request{method: "PATCH", path: "/v1/lists/feed", body: `{"add":["192.0.2.0/24"]}`}, "staff"},
		{request{method: "PUT", path: "/v1/lists/feed/source", body: `{"url":"https://lists.example/drop.txt","interval":"1h"}`}, "root"},
		{request{method: "DELETE", path: "/v1/lists/feed/source"}, "root"},
		{request{method: "DELETE", path: "/v1/lists/feed"}, "staff"},
	} {
		for i, token := range scopes {
			allowed := i >= slices.Index(scopes, c.lowest)
			if allowed && c.method == http.MethodDelete && token != "root" {
				continue // or the tokens after this one would have nothing to delete
			}
			c.token = token
			res := s.do(t, c.request)
			if denied := res.StatusCode == http.StatusForbidden || res.StatusCode == http.StatusUnauthorized; denied == allowed {
				t.Errorf("%s %s by %q is answered %d", c.method, c.path, token, res.StatusCode)
			}
		}
	}
}

// TestAListDoesNotCutOffWhoAdministers: if the address of an office were put on a blocked list by mistake, the admins there could not undo
// that.
func TestAListDoesNotCutOffWhoAdministers(t *testing.T) {
	f := apitest.New(t)
	a := newAPI(t, f)
	put := func(query, body string) request {
		return request{method: http.MethodPut, path: "/v1/lists/feed" + query, body: body,
			header: map[string]string{"Content-Type": "text/plain"}}
	}
	patch := request{method: http.MethodPatch, path: "/v1/lists/feed", body: `{"add":["203.0.113.0/24"]}`}
	decode[wire.ListResult](t, a.do(t, put("", "192.0.2.1\n192.0.2.2\n")), 200)
	if res, err := f.Propose(t.Context(),
		fsm.Command{Actor: "token:staff", From: "203.0.113.9", Op: fsm.TouchToken{Name: "staff"}}); err != nil || res.Err != nil {
		t.Fatal(err, res.Err)
	}
	f.Apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}})
	const office = "192.0.2.1\n192.0.2.2\n203.0.113.9\n"
	for _, q := range []request{put("", office), patch} {
		if p := refused(t, a, q, 409, wire.CodeTooMany); !strings.Contains(p.Detail, "token:staff administers the fleet from 203.0.113.9") {
			t.Errorf("%s: refused with %q", q.method, p.Detail)
		}
	}
	if dry := decode[wire.ListResult](t, a.do(t, put("?dry_run=true", office)), 200); !strings.Contains(dry.Refused, "203.0.113.9") {
		t.Errorf("a dry run says %q", dry.Refused)
	}
	decode[wire.ListResult](t, a.do(t, put("?force=true", office)), 200)
	decode[wire.ListResult](t, a.do(t, patch), 200) // the office's address is on the list already
}
