package httpapi

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/audit"
	"github.com/palisade/palisade/internal/state/objects"
)

// answered reads an answer of 200.
func answered(t *testing.T, res *http.Response) []byte {
	t.Helper()
	b, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("%d %s, %v", res.StatusCode, b, err)
	}
	return b
}

func auditPage(t *testing.T, s *Server, query string) (seqs []uint64, next *string) {
	t.Helper()
	var p wire.Page[wire.AuditRecord]
	if err := json.Unmarshal(answered(t, s.do(t, request{path: "/v1/audit?" + query})), &p); err != nil {
		t.Fatal(err)
	}
	for _, r := range p.Items {
		seqs = append(seqs, r.Seq)
	}
	return seqs, p.Next
}

func TestTheAuditOfARequest(t *testing.T) {
	f := newFleet(t)
	s := newServer(t, f)
	s.do(t, request{method: http.MethodPost, path: "/v1/blocks", body: `{"target":{"prefix":"203.0.113.9"},"reason":"abuse"}`})
	s.do(t, request{method: http.MethodPost, path: "/v1/blocks", body: `{"target":{"vm":"nobody"},"note":"why"}`})
	s.do(t, request{method: http.MethodDelete, path: "/v1/blocks/b1"})
	var p wire.Page[wire.AuditRecord]
	if err := json.Unmarshal(answered(t, s.do(t, request{path: "/v1/audit?order=oldest"})), &p); err != nil {
		t.Fatal(err)
	}
	var got []string
	p.Items = slices.DeleteFunc(p.Items, func(r wire.AuditRecord) bool { return r.Action == "token.create" }) // newFleet makes them
	for _, r := range p.Items {
		got = append(got, fmt.Sprintf("%s %s %s %s from %t", r.Actor, r.Action, r.Object, r.Outcome, r.From != ""))
	}
	want := []string{
		"token:root block.add b1 done from true", "token:root block.add  not_found from true", "token:root block.lift b1 done from true",
	}
	if !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	var asked struct {
		Target struct{ VM string }
		Note   string
	}
	if err := json.Unmarshal(p.Items[1].Asked, &asked); err != nil || asked.Target.VM != "nobody" || asked.Note != "why" {
		t.Errorf("asked was recorded as %s: %v", p.Items[1].Asked, err)
	}
	if p.Items[2].Before == nil || p.Items[2].After == nil {
		t.Errorf("a lift without before or after: %+v", p.Items[2])
	}
}

func TestPagesOfTheAudit(t *testing.T) {
	f := newFleet(t)
	s := newServer(t, f)
	for i := range 25 {
		f.Apply(fsm.PutAccount{ID: fmt.Sprintf("acct-%d", i%5), Note: strconv.Itoa(i)})
	}
	first := f.View().AuditHead().Seq - 25 // newFleet may have written records
	walk := func(query string) (all []uint64) {
		cursor := ""
		for {
			seqs, next := auditPage(t, s, query+cursor)
			all = append(all, seqs...)
			if next == nil {
				return all
			}
			cursor = "&cursor=" + *next
		}
	}
	var want []uint64
	for i := range uint64(25) {
		want = append(want, first+i+1)
	}
	after := fmt.Sprintf("after=%d", first)
	for _, limit := range []int{1, 7, 25, 100} {
		q := fmt.Sprintf("%s&limit=%d", after, limit)
		if got := walk(q + "&order=oldest"); !slices.Equal(got, want) {
			t.Errorf("oldest first by %d: %v", limit, got)
		}
		back := slices.Clone(want)
		slices.Reverse(back)
		if got := walk(q + "&order=newest"); !slices.Equal(got, back) {
			t.Errorf("newest first by %d: %v", limit, got)
		}
	}
	for query, n := range map[string]int{
		"object=acct-3": 5, "object=acct-9": 0, "action=account.put": 25, "action=account": 25, "action=accoun": 0,
		"outcome=done": 25, "actor=nobody": 0,
	} {
		for _, order := range []string{"newest", "oldest"} {
			if got := walk(after + "&limit=2&order=" + order + "&" + query); len(got) != n {
				t.Errorf("%s, %s first: %v, want %d", query, order, got, n)
			}
		}
	}
	if res := s.do(t, request{path: "/v1/audit?order=newest&cursor=" +
		api.EncodeCursor("audit-oldest", "3")}); res.StatusCode != http.StatusUnprocessableEntity {
		t.Errorf("a cursor of the other order: %d", res.StatusCode)
	}
}

func TestTheExportIsTheChain(t *testing.T) {
	f := newFleet(t)
	s := newServer(t, f)
	for i := range 5 {
		f.Apply(fsm.PutAccount{ID: "a", Note: strconv.Itoa(i)})
	}
	lines := bytes.Split(bytes.TrimSuffix(answered(t, s.do(t, request{path: "/v1/audit/export"})), []byte("\n")), []byte("\n"))
	head := f.View().AuditHead() // with the record of the export itself
	if last := lines[len(lines)-1]; !bytes.Contains(last, []byte(`"actor":"token:root"`)) ||
		!bytes.Contains(last, []byte(`"object":"download/audit"`)) {
		t.Errorf("the export does not end with its own record: %s", last)
	}
	var chain fsm.AuditChain
	for _, line := range lines {
		if err := chain.Next(line); err != nil {
			t.Fatal(err)
		}
	}
	if chain != head || sha256.Sum256(lines[len(lines)-1]) != head.Head {
		t.Errorf("the export ends at %d, the state at %d", chain.Seq, head.Seq)
	}
	part := answered(t, s.do(t, request{path: fmt.Sprintf("/v1/audit/export?from=%d&to=%d", head.Seq-3, head.Seq-1)}))
	if want := append(bytes.Join(lines[len(lines)-4:len(lines)-1], []byte("\n")), '\n'); !bytes.Equal(part, want) {
		t.Errorf("a part is\n%s\nwant\n%s", part, want)
	}
	var c wire.AuditCheck
	if err := json.Unmarshal(answered(t, s.do(t, request{path: "/v1/audit/verify"})), &c); err != nil {
		t.Fatal(err)
	}
	head = f.View().AuditHead()
	if !c.OK || c.Head != hex.EncodeToString(head.Head[:]) || c.Last != head.Seq || c.Node != "n1" {
		t.Errorf("verify: %+v", c)
	}
}

// failingAudit has a broken chain and a broken disk.
type failingAudit struct{ api.StateAudit }

func (failingAudit) Verify(context.Context) (api.AuditCheck, error) {
	return api.AuditCheck{Problem: "record 3 was changed", Gaps: [][2]uint64{{5, 7}}}, nil
}

func (a failingAudit) Read(ctx context.Context, after uint64, yield func([]byte) bool) error {
	return errors.Join(a.StateAudit.Read(ctx, after, yield), errors.New("input/output error"))
}

func TestABrokenAudit(t *testing.T) {
	f := newFleet(t)
	s := newServer(t, f, func(o *api.Options) { o.Audit = failingAudit{api.StateAudit{Backend: f}} })
	f.Apply(fsm.PutAccount{ID: "a", Note: "1"})
	var c wire.AuditCheck
	if err := json.Unmarshal(answered(t, s.do(t, request{path: "/v1/audit/verify"})), &c); err != nil {
		t.Fatal(err)
	}
	if c.OK || c.Problem == "" || len(c.Gaps) != 1 || c.Gaps[0] != (wire.AuditGap{First: 5, Last: 7}) {
		t.Errorf("verify: %+v", c)
	}
	if res := s.do(t, request{path: "/v1/audit"}); res.StatusCode != http.StatusInternalServerError {
		t.Errorf("a page from a broken disk: %d", res.StatusCode)
	}
	// If an export fails on the way, the connection is cut, so that nobody takes a part of the audit for all of it.
	web := httptest.NewServer(s.Handler())
	defer web.Close()
	api, err := client.New(client.Options{URL: web.URL, Token: adminToken})
	if err != nil {
		t.Fatal(err)
	}
	var got bytes.Buffer
	if err := api.ExportAudit(t.Context(), 0, 0, &got); err == nil {
		t.Errorf("half of an audit was taken for all of it: %q", got.Bytes())
	}
}

// TestAChangedRecordIsAProblem: a broken chain is a result of the check, not an error of it.
func TestAChangedRecordIsAProblem(t *testing.T) {
	f := newFleet(t)
	for _, note := range []string{"1", "2", "3"} {
		f.Apply(fsm.PutAccount{ID: "a", Note: note})
	}
	all, _ := f.View().AuditSince(0)
	var lines [][]byte
	for line := range all {
		lines = append(lines, bytes.Clone(line))
	}
	if c := api.CheckLines(slices.Values(lines)); c.Problem != "" || c.Records != uint64(len(lines)) {
		t.Errorf("unchanged: %+v", c)
	}
	i := len(lines) - 2
	lines[i] = bytes.Replace(lines[i], []byte("node:"), []byte("node;"), 1)
	if c := api.CheckLines(slices.Values(lines)); !strings.Contains(c.Problem, "was changed") || c.Records != uint64(len(lines)-1) {
		t.Errorf("changed: %+v", c)
	}
}

var _ = objects.Declare(objects.Spec[string]{Name: "secret", Access: objects.Access{Private: true}})

// TestAnAuditorVerifiesWhatHeMayNotRead exports the audit with the tokens of an admin and an auditor.
func TestAnAuditorVerifiesWhatHeMayNotRead(t *testing.T) {
	f := newFleet(t)
	s, err := New(api.Options{Backend: f})
	if err != nil {
		t.Fatal(err)
	}
	f.Apply(fsm.PutObject{Kind: "secret", ID: "a", Data: "canary"})
	f.Apply(fsm.PutObject{Kind: "open", ID: "a", Data: "for all"})
	auditor := tokenWith(f, fsm.ScopeAuditor)
	for token, whole := range map[string]bool{"": true, auditor: false} {
		text := answered(t, s.do(t, request{path: "/v1/audit/export", token: token}))
		sum, err := audit.Check(bytes.NewReader(text))
		has := func(part string) bool { return bytes.Contains(text, []byte(part)) }
		if err != nil || sum.Records < 2 || (sum.LeftOut == 0) != whole || has("canary") != whole || !has("for all") {
			t.Errorf("token %q: %+v, %v:\n%s", token, sum, err, text)
		}
		var p wire.Page[wire.AuditRecord]
		err = json.Unmarshal(answered(t, s.do(t, request{path: "/v1/audit?object=secret/a", token: token})), &p)
		if err != nil || len(p.Items) != 1 || (p.Items[0].LeftOut == nil) != whole {
			t.Errorf("token %q: %+v, %v", token, p.Items, err)
		}
	}
}

func TestTheAuditIsSearchedAsPeopleSpeak(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	f.RunVM("vm-10", "db", "n1", "192.0.2.8")
	s := newServer(t, f)
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Note: "Ticket 4711"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-10"}})
	for search, want := range map[string]string{"web": "b1", "192.0.2.7": "b1", "ticket+4711": "b1", "db": "b2", "VM-10": "b2", "nobody": ""} {
		page := decode[wire.Page[wire.AuditRecord]](t, s.do(t, request{path: "/v1/audit?action=block.add&search=" + search}), 200)
		var found []string
		for _, r := range page.Items {
			found = append(found, r.Object)
		}
		if got := strings.Join(found, " "); got != want {
			t.Errorf("%s finds %q, want %q", search, got, want)
		}
	}
	all := decode[wire.Page[wire.AuditRecord]](t, s.do(t, request{path: "/v1/audit"}), 200).Items
	byHash := decode[wire.Page[wire.AuditRecord]](t, s.do(t, request{path: "/v1/audit?search=" + all[0].Prev[:8]}), 200)
	if len(byHash.Items) > 0 {
		t.Errorf("a part of a hash finds %v", byHash.Items)
	}
}

func TestTheExportEscapesControlCharactersAndStillVerifies(t *testing.T) {
	s := newServer(t, newFleet(t))
	const note = `\u009b2J \u202e \u2028 \\u009b \\\u0085 é`
	s.do(t, request{method: "PUT", path: "/v1/accounts/a", body: `{"note":"` + note + `"}`})
	export := answered(t, s.do(t, request{path: "/v1/audit/export"}))
	if !bytes.Contains(export, []byte(note)) {
		t.Errorf("the export lacks the escaped note: %q", export)
	}
	if _, err := audit.Check(bytes.NewReader(export)); err != nil {
		t.Error(err)
	}
	if _, err := audit.Check(bytes.NewReader(bytes.Replace(export, []byte(`\u202e`), []byte(`\u202d`), 1))); err == nil {
		t.Error("a changed character is not noticed")
	}
}
