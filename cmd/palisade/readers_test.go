package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// readers has the content of testdata/readers.txt: the scopes that may use each route, and those that may read each field of each answer.
// Each scope is one letter, see the function letters.
type readers struct {
	routes map[string]string // "GET /v1/blocks"
	fields map[string]string // "Block.note"
}

func letters() map[fsm.Scope]string {
	return map[fsm.Scope]string{
		fsm.ScopeAdmin: "a", fsm.ScopeOperator: "o", fsm.ScopeAuditor: "u", fsm.ScopeViewer: "v", fsm.ScopeBilling: "b", fsm.ScopeMetrics: "m",
		fsm.ScopeReporter: "r", fsm.ScopeBlocker: "k", fsm.ScopeSupport: "s",
	}
}

func readReaders(t *testing.T) readers {
	t.Helper()
	text, err := os.ReadFile("testdata/readers.txt")
	if err != nil {
		t.Fatal(err)
	}
	out := readers{map[string]string{}, map[string]string{}}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		into, names := out.fields, []string{}
		if strings.HasPrefix(words[2], "/") {
			into, names = out.routes, []string{words[1] + " " + words[2]}
		} else {
			words[0] = strings.Replace(words[0], "v", "vs", 1)
			for _, field := range words[2:] {
				names = append(names, words[1]+"."+field)
			}
		}
		for _, name := range names {
			if _, twice := into[name]; twice {
				t.Errorf("%s has two lines in testdata/readers.txt", name)
			}
			into[name] = words[0]
		}
	}
	return out
}

// document has the parts of the OpenAPI document that the test needs.
type document struct {
	Paths      map[string]map[string]*operation
	Components struct{ Schemas map[string]*schema }
}

type operation struct {
	Responses map[string]struct {
		Content map[string]struct{ Schema *schema }
	}
}

type schema struct {
	Ref                  string `json:"$ref"`
	Type                 any
	OneOf                []*schema
	Items                *schema
	Properties           map[string]*schema
	AdditionalProperties any
}

func readDocument(t *testing.T) (d document) {
	t.Helper()
	text, err := os.ReadFile("../../docs/openapi.json")
	if err == nil {
		err = json.Unmarshal(text, &d)
	}
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// answered returns the names of all schemas that answers can contain.
func (d *document) answered() map[string]bool {
	found := map[string]bool{}
	var add func(s *schema)
	add = func(s *schema) {
		if s == nil {
			return
		}
		if name := strings.TrimPrefix(s.Ref, "#/components/schemas/"); name != "" {
			if !found[name] {
				found[name] = true
				add(d.Components.Schemas[name])
			}
			return
		}
		for _, one := range slices.Concat(s.OneOf, []*schema{s.Items}, slices.Collect(maps.Values(s.Properties))) {
			add(one)
		}
	}
	for _, path := range d.Paths {
		for _, op := range path {
			for _, r := range op.Responses {
				for _, c := range r.Content {
					add(c.Schema)
				}
			}
		}
	}
	return found
}

// TestEveryFieldHasReaders fails for a route or a field without a line in testdata/readers.txt.
func TestEveryFieldHasReaders(t *testing.T) {
	d, table := readDocument(t), readReaders(t)
	known := map[string]bool{}
	for path, methods := range d.Paths {
		for method := range methods {
			name := strings.ToUpper(method) + " " + path
			if known[name] = true; table.routes[name] == "" {
				t.Errorf("%s has no line in testdata/readers.txt: decide who may use it", name)
			}
		}
	}
	for doc := range d.answered() {
		for field := range d.Components.Schemas[doc].Properties {
			name := doc + "." + field
			if known[name] = true; table.fields[name] == "" {
				t.Errorf("%s has no line in testdata/readers.txt: decide who may read it, and see httpapi/api/hidden.go", name)
			}
		}
	}
	for _, lines := range []map[string]string{table.routes, table.fields} {
		for name := range lines {
			if !known[name] {
				t.Errorf("testdata/readers.txt has %s, which does not exist", name)
			}
		}
	}
}

// Notes that viewers and billing may not read contain secretNote. Phone numbers and lines of nodes' logs, which only operators and admins
// may read, contain operatorsOnly.
const (
	secretNote    = "CANARY"
	operatorsOnly = "4915100000042"
)

// walkedFleet returns a fleet with one object of each kind that the API shows. Notes that only some scopes may read contain secretNote.
func walkedFleet(t *testing.T) (f *apitest.Fleet, tokens map[fsm.Scope]string) {
	f = apitest.New(t, "n2")
	f.Form()
	f.Admit("n2")
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "acct-1", Addresses: []netip.Prefix{netip.MustParsePrefix("198.51.100.7/32")},
		DoNotBlockUntil: time.Now().Add(-time.Hour)})
	f.Apply(fsm.PutAccount{ID: "acct-1", Note: secretNote, DoNotBlockUntil: time.Now().Add(-time.Hour)})
	f.Apply(fsm.DeclareVM{ID: "vm-2"})
	f.Apply(fsm.PutProtected{VM: "vm-2", Note: secretNote})
	f.Apply(fsm.PutProtected{Prefix: netip.MustParsePrefix("198.51.100.0/24"), Note: secretNote})
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: fsm.ReasonUnpaid, Note: "invoice 17"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "acct-1"}, Reason: fsm.ReasonUnpaid, EndsAt: time.Now().Add(time.Hour)})
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: "abuse", Note: secretNote, EndsAt: time.Now().Add(time.Hour)})
	f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "acct-1"}, Reason: "abuse", Note: secretNote})
	f.Apply(fsm.GrantExemption{Subject: fsm.Target{VM: "vm-1"}, From: fsm.Cause{Reason: "legal"}, Duration: time.Hour, Note: secretNote})
	f.Apply(fsm.DescribeList{Name: "feed", Note: new(secretNote)})
	f.Apply(fsm.PutObject{Kind: "incident", ID: "i1", Data: `{"vm":"vm-1","node":"n1","kind":"mail",` +
		`"began":"2026-01-01T00:00:00Z","peak":9,"ceiling":3,` +
		`"log":[{"at":"2026-01-01T00:00:00Z","node":"n1","from":"kernel","text":"CANARY 4915100000042"}]}`})
	f.Apply(fsm.PutObject{Kind: "notify-recipient", ID: "ann", Data: `{"channel":"sms","address":"+4915100000042"}`})
	message := `{"recipient":"ann","state":"failed","answer":"no phone has the number +4915100000042"}`
	f.Apply(fsm.PutObject{Kind: "notify-message", ID: "m1", Data: message})
	f.Apply(fsm.DeleteObject{Kind: "notify-message", ID: "m1"})
	f.Apply(fsm.PutObject{Kind: "answer", ID: "i1",
		Data: `{"vm":"vm-1","kind":"mail","policy":"p1","state":"refused","since":"2026-01-01T00:00:00Z","why":"VM vm-1 can never be blocked (guard: CANARY)"}`})
	f.Apply(fsm.PutObject{Kind: "policy", ID: "p1", Data: `{"on":["mail"],"mode":"tell"}`})
	f.Apply(fsm.PutUser{Name: "ann", Scope: fsm.ScopeViewer,
		Password: "$argon2id$v=19$m=8,t=1,p=1$c2FsdHNhbHRzYWx0$Q+tIyJCYIphOyna2YclveOtS2cfWnBUmWM8li1Sg3JY"})
	f.Apply(fsm.CreateJoinToken{ID: "j1", Hash: [32]byte{1}, TTL: time.Hour})
	tokens = map[fsm.Scope]string{}
	for scope, letter := range letters() {
		tokens[scope] = "token-of-" + letter + "-0123456789"
		f.Apply(fsm.CreateToken{Name: string(scope), Scope: scope, Hash: sha256.Sum256([]byte(tokens[scope]))})
	}
	f.Set(func() {
		f.Peers["n2"].Explains = &fsm.Explanation{Verdict: fsm.VerdictPass, Why: "no hold treats it",
			Guards: []string{"VM vm-2: " + secretNote, "198.51.100.0/24: guard: " + secretNote}}
		f.Peers["n2"].Open = "VM vm-1: its interface 52:54:00:01:02:03 is on a network that this node can't enforce"
	})
	return f, tokens
}

// ask sends a request without a body. An event stream is read until the event of the last change.
func ask(t *testing.T, s *httpapi.Server, method, path, token string) *httptest.ResponseRecorder {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	r := httptest.NewRequestWithContext(ctx, method, path, http.NoBody)
	r.Header.Set("Authorization", "Bearer "+token)
	w := &untilLast{httptest.NewRecorder(), cancel}
	s.Handler().ServeHTTP(w, r)
	return w.ResponseRecorder
}

// untilLast ends a request as soon as its answer contains the VM "last".
type untilLast struct {
	*httptest.ResponseRecorder
	end context.CancelFunc
}

func (w *untilLast) Write(b []byte) (int, error) {
	n, err := w.ResponseRecorder.Write(b)
	if bytes.Contains(w.Body.Bytes(), []byte(`"id":"last"`)) {
		w.end()
	}
	return n, err
}

// TestWhoReadsWhat sends requests to all routes with all scopes. A scope that may not use a route is told which scopes may. An answer has
// exactly those fields of an admin's answer that its reader may read.
func TestWhoReadsWhat(t *testing.T) {
	f, tokens := walkedFleet(t)
	bundle := func(_ context.Context, w io.Writer, _, _ time.Duration) error {
		_, err := io.WriteString(w, operatorsOnly)
		return err
	}
	s, err := httpapi.New(withFeatures(t, api.Options{Backend: f, AskTimeout: time.Second, DebugBundle: bundle}))
	if err != nil {
		t.Fatal(err)
	}
	f.Apply(fsm.DeclareVM{ID: "last"})
	d, table := readDocument(t), readReaders(t)
	for route, who := range table.routes {
		method, path, _ := strings.Cut(route, " ")
		if who == "key" {
			for scope, token := range tokens {
				if res := ask(t, s, method, sample(path), token); res.Code != http.StatusUnauthorized {
					t.Errorf("%s with scope %s: %d %s", route, scope, res.Code, res.Body)
				}
			}
			continue
		}
		if who == "-" || who == "root" || strings.HasPrefix(path, "/v1/login") {
			continue
		}
		seen := map[fsm.Scope]map[string]bool{}
		for scope, letter := range letters() {
			check := fmt.Sprintf("%s with scope %s", route, scope)
			if !strings.Contains(who, letter) {
				res := ask(t, s, method, sample(path), tokens[scope])
				var p wire.Problem
				if err := json.Unmarshal(res.Body.Bytes(), &p); err != nil || res.Code != http.StatusForbidden {
					t.Errorf("%s: %d %s", check, res.Code, res.Body)
				}
				for other, l := range letters() {
					_, enough, _ := strings.Cut(p.Detail, "needs ")
					if strings.Contains(enough, `"`+string(other)+`"`) != strings.Contains(who, l) {
						t.Errorf("%s: the refusal says %q, but testdata/readers.txt has the scopes %s", check, p.Detail, who)
					}
				}
				continue
			}
			if method != http.MethodGet { // an unknown parameter is refused only after the scope was checked
				if res := ask(t, s, method, sample(path)+"?no-such-parameter=1", tokens[scope]); res.Code == http.StatusForbidden || res.Code < 400 {
					t.Errorf("%s: %d %s", check, res.Code, res.Body)
				}
				continue
			}
			res := ask(t, s, method, sample(path)+query(path), tokens[scope])
			if res.Code == http.StatusForbidden || res.Code == http.StatusUnauthorized {
				t.Errorf("%s: %d %s", check, res.Code, res.Body)
			}
			if text := res.Body.String(); letter == "v" || letter == "b" {
				if strings.Contains(text, secretNote) || hardwareAddress().MatchString(text) {
					t.Errorf("%s: the answer has a note or a hardware address: %s", check, text)
				}
			}
			if text := res.Body.String(); strings.Contains(text, operatorsOnly) && letter != "a" && letter != "o" {
				t.Errorf("%s: the answer has a phone number or a line of a log: %s", check, text)
			}
			seen[scope] = d.fieldsOf(t, method, path, res)
			for field := range seen[scope] {
				if !strings.Contains(table.fields[field], letter) {
					t.Errorf("%s: the answer has %s, which is for %s", check, field, table.fields[field])
				}
			}
		}
		for scope, letter := range letters() {
			for field := range seen[fsm.ScopeAdmin] {
				ofStaff := scope == fsm.ScopeBilling && (path == "/v1/exemptions" || strings.HasPrefix(field, "Exemption")) // it reads only its own
				if seen[scope] != nil && !seen[scope][field] && !ofStaff && strings.Contains(table.fields[field], letter) {
					t.Errorf("%s with scope %s: %s is missing, which an admin is given", route, scope, field)
				}
			}
		}
	}
}

func hardwareAddress() *regexp.Regexp { return regexp.MustCompile(`52:54:00:[0-9a-f:]{8}`) }

// sample fills in the parameters of a path.
func sample(path string) string {
	for _, p := range [][2]string{
		{"/vms/{id}", "/vms/vm-1"}, {"/blocks/{id}", "/blocks/b1"}, {"/accounts/{id}", "/accounts/acct-1"}, {"/nodes/{id}", "/nodes/n1"},
		{"/incidents/{id}", "/incidents/i1"},
		{"/lists/{name}", "/lists/feed"}, {"/users/{name}", "/users/ann"}, {"{prefix}", "192.0.2.0/24"},
	} {
		path = strings.ReplaceAll(path, p[0], p[1])
	}
	return regexp.MustCompile(`{\w+}`).ReplaceAllString(path, "x1")
}

// query returns parameters with which a route returns more fields.
func query(path string) string {
	return map[string]string{
		"/v1/time":   "?text=1d",
		"/v1/blocks": "?state=all", "/v1/search": "?q=1", "/v1/explain": "?src=192.0.2.7", "/v1/guards": "?all=true",
		"/v1/events": "?live=true&from=0",
	}[path]
}

// fieldsOf returns the names of the fields that are not empty in the documents of an answer: "Block.note".
func (d *document) fieldsOf(t *testing.T, method, path string, res *httptest.ResponseRecorder) map[string]bool {
	t.Helper()
	found := map[string]bool{}
	for media, c := range d.Paths[path][strings.ToLower(method)].Responses[strconv.Itoa(res.Code)].Content {
		var documents []string
		switch media {
		case "application/json":
			documents = []string{res.Body.String()}
		case "application/jsonl":
			documents = strings.Split(strings.TrimSpace(res.Body.String()), "\n")
		case "text/event-stream":
			for line := range strings.Lines(res.Body.String()) {
				if data, found := strings.CutPrefix(line, "data: "); found {
					documents = append(documents, data)
				}
			}
		}
		for _, text := range documents {
			var v any
			if err := json.Unmarshal([]byte(text), &v); err != nil {
				t.Fatalf("%s: %v: %s", path, err, text)
			}
			if event, _ := v.(map[string]any); event["type"] == wire.EventStanding {
				d.walk("", &schema{Ref: "#/components/schemas/Standing"}, v, found)
				continue
			}
			d.walk("", c.Schema, v, found)
		}
	}
	return found
}

// walk adds the fields of a part of a document to found, and reports whether that part is not empty.
func (d *document) walk(of string, s *schema, v any, found map[string]bool) bool {
	if s == nil {
		return true
	}
	if len(s.OneOf) > 0 {
		s = s.OneOf[0] // the first schema is that of the answer, the second that of a preview
	}
	if s.Ref != "" {
		of = strings.TrimPrefix(s.Ref, "#/components/schemas/")
		s = d.Components.Schemas[of]
	}
	some := false
	switch v := v.(type) {
	case map[string]any:
		for name, value := range v {
			if d.walk(of, s.Properties[name], value, found) {
				some = true
				if s.Properties[name] != nil {
					found[of+"."+name] = true
				}
			}
		}
	case []any:
		for _, value := range v {
			some = d.walk(of, s.Items, value, found) || some
		}
	default:
		some = v != nil && v != "" && v != false && v != 0.0
	}
	return some
}
