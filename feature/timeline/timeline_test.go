package timeline

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// bed is a fleet in which things happen.
type bed struct {
	*apitest.Fleet
	api.Past // has only Then and VMsOf
	t        testing.TB
	api      http.Handler
	had      []wire.Tenancy
}

func (b *bed) Then(_ *fsm.View, vm string, at time.Time) (t wire.Tenancy, known bool) {
	i := slices.IndexFunc(b.had, func(t wire.Tenancy) bool {
		return t.VM == vm && !at.Before(t.From) && (t.Until.IsZero() || at.Before(t.Until))
	})
	if i < 0 {
		return t, false
	}
	return b.had[i], true
}

func (b *bed) VMsOf(_ *fsm.View, account string, p netip.Prefix) (vms []string) {
	within := func(address string) bool { own, _ := api.ParsePrefix("", address); return own.Overlaps(p) }
	for _, t := range b.had {
		if account != "" && t.Owner == account || slices.ContainsFunc(t.Addresses, within) {
			vms = append(vms, t.VM)
		}
	}
	return vms
}

func newBed(t testing.TB) *bed {
	t.Helper()
	b := &bed{Fleet: apitest.New(t, "n2"), t: t}
	b.startNode()
	b.Form()
	b.RunVM("vm-1", "web", "n1", "192.0.2.7")
	b.RunVM("vm-2", "db", "n1", "192.0.2.8")
	b.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "acct-1"})
	return b
}

// startNode serves the API from a node with an empty disk, which has only the present state. It does not watch the state.
func (b *bed) startNode() feature.Parts {
	b.t.Helper()
	parts := New().New(featuretest.Node(b.Fleet, feature.Node{DataDir: b.t.TempDir()}))
	s, err := httpapi.New(api.Options{Backend: b, Routes: parts.Routes, Past: b})
	if err != nil {
		b.t.Fatal(err)
	}
	b.api = s.Handler()
	return parts
}

func (b *bed) get(query string, token string) (out wire.Timeline, status int) {
	b.t.Helper()
	r := httptest.NewRequestWithContext(b.t.Context(), http.MethodGet, "/v1/timeline?"+query, nil)
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()[token])
	w := httptest.NewRecorder()
	b.api.ServeHTTP(w, r)
	if w.Code == http.StatusOK {
		if err := json.Unmarshal(w.Body.Bytes(), &out); err != nil {
			b.t.Fatal(err)
		}
	}
	return out, w.Code
}

// summary returns the timeline in short, the oldest first.
func summary(tl wire.Timeline) string {
	var out []string
	for _, m := range tl.Items {
		words := slices.DeleteFunc([]string{m.Type, m.Name, m.Block, m.Incident, m.Before, m.Node}, func(s string) bool { return s == "" })
		out = append([]string{strings.Join(words, " ")}, out...)
	}
	return strings.Join(out, ", ")
}

func (b *bed) incident(id string, i incident.Incident) {
	b.t.Helper()
	data, err := json.Marshal(i)
	if err != nil {
		b.t.Fatal(err)
	}
	b.Apply(fsm.PutObject{Kind: incident.Object, ID: id, Data: string(data)})
}

func TestTheAnswerToAnAttackIsTold(t *testing.T) {
	b := newBed(t)
	const link = `{"vm":"vm-1","away":{"node":"n4"},`
	for _, o := range [][3]string{
		{"answer", "i1", `{"vm":"vm-1","policy":"floods","state":"proposed"}`},
		{"answer", "i1", `{"vm":"vm-1","policy":"floods","state":"acting","taken":1}`},
		{"answer", "i1", `{"vm":"vm-1","policy":"floods","state":"acting","taken":1,"until":"2030-01-01T00:00:00Z"}`},
		{"move", "vm-1", `{"state":"done"}`},
		{"link", "7", link + `"home":{"node":"n1"}}`},
		{"link", "7", link + `"home":{"node":"n1"},"second":{"address":"198.51.100.64"}}`},
		{"move", "vm-1", `{"state":"done","second":"198.51.100.64"}`},
		{"link", "8", link + `"home":{"node":"n2"},"second":{"address":"198.51.100.64"}}`},
		{"link", "8", link + `"home":{"node":"n2"},"second":{"address":"198.51.100.64"},"replaces":"n1"}`},
		{"move", "vm-1", `{"state":"done"}`},
	} {
		b.Apply(fsm.PutObject{Kind: o[0], ID: o[1], Data: o[2]})
	}
	got, _ := b.get("vm=web", "root")
	const want = "vm_new web n1, owner web, policy web i1, policy web i1, second_address web n4, dns web, takeover web n1 n2, dns web"
	if summary(got) != want || got.Items[0].Address != "" || got.Items[2].Address != "198.51.100.64" || got.Items[4].Step != 1 {
		t.Errorf("%s\nwant %s\n%+v", summary(got), want, got.Items)
	}
}

func TestTheNightIsTold(t *testing.T) {
	b := newBed(t)
	began := time.Now().UTC()
	scan := incident.Incident{VM: "vm-1", Name: "web", Owner: "acct-1", Node: "n1", Kind: "scan", Began: began}
	b.incident("i1", scan)
	scan.Peak = 900
	b.incident("i1", scan) // a change between beginning and end is left out
	b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: fsm.ReasonAbuse, Note: "scans"})
	scan.Ended = &began
	b.incident("i1", scan)
	b.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.0/29")}, StartsAt: time.Now().Add(time.Hour)})
	b.Apply(fsm.AddBlock{Target: fsm.Target{Account: "acct-2"}})
	b.Apply(fsm.LiftBlock{ID: "b1"})
	b.Apply(fsm.ObserveVM{ID: "vm-2", Name: "db", Kind: "netns", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 2})

	const all = "node_joined n1, vm_new web n1, vm_new db n1, owner web, incident_began web i1 n1, block_set web b1, incident_ended web i1 n1, block_agreed b2, block_set b3, block_lifted web b1, vm_moved db n1 n2"
	const web = "vm_new web n1, owner web, incident_began web i1 n1, block_set web b1, incident_ended web i1 n1, block_agreed b2, block_lifted web b1"
	for query, want := range map[string]string{
		"": all, "since=12h": all, "vm=web": web, "search=192.0.2.7": web, "search=acct-1": web,
		"account=acct-2":       "block_set b3",
		"address=192.0.2.0/24": web, "search=nobody": "", "actor=nobody": "",
		"since=2h&until=1h": "", "until=" + url.QueryEscape(time.Now().Add(time.Minute).Format(time.RFC3339)): all,
	} {
		got, status := b.get(query, "root")
		if status != http.StatusOK || summary(got) != want {
			t.Errorf("%s: %d %q\nwant %q", query, status, summary(got), want)
		}
	}
	for _, bad := range []string{"since=lately", "until=1h&since=1h", "address=web", "cursor=x"} {
		if _, status := b.get(bad, "root"); status != http.StatusUnprocessableEntity {
			t.Errorf("%s is answered %d", bad, status)
		}
	}

	var pages []wire.Moment
	for cursor := ""; ; {
		page, _ := b.get("limit=4&cursor="+cursor, "root")
		pages = append(pages, page.Items...)
		if page.Next == nil {
			break
		}
		cursor = *page.Next
	}
	if got := summary(wire.Timeline{Items: pages}); got != all {
		t.Errorf("in pages: %q", got)
	}
	if m := pages[len(pages)-6]; m.Note != "scans" || m.Actor == "" {
		t.Errorf("the block is told as %+v", m)
	}
}

// TestWhatAnAnswerIsAbout: an account includes incidents of all its VMs together. A name that two VMs have is refused where one VM is
// wanted, and a search for it finds both.
func TestWhatAnAnswerIsAbout(t *testing.T) {
	b := newBed(t)
	b.incident("i1", incident.Incident{Owner: "acct-1", Kind: incident.TrafficMonth, Began: time.Now()})
	b.RunVM("vm-3", "mail", "n2", "192.0.2.9")
	b.RunVM("vm-4", "db", "n1", "192.0.2.10")
	b.Admit("n2")
	b.Apply(fsm.RetireNode{ID: "n2", Force: true})
	b.Apply(fsm.DeclareVM{ID: "vm-3", Owner: "acct-3"})
	for query, want := range map[string]string{
		"account=acct-1": "vm_new web n1, owner web, incident_began account acct-1 i1",
		"search=db":      "vm_new db n1, vm_new db n1",
		"vm=mail":        "vm_new mail n2, vm_lost mail n2, owner mail",
		"vm=forgotten":   "",
	} {
		if got, status := b.get(query, "root"); status != http.StatusOK || summary(got) != want {
			t.Errorf("%s: %d %q\nwant %q", query, status, summary(got), want)
		}
	}
	if _, status := b.get("vm=db", "root"); status != http.StatusConflict {
		t.Errorf("a name of two VMs is answered %d", status)
	}
}

// TestWhatHappenedIsOfWhoeverHadTheVM: the buyer of a VM does not see what happened to it before he bought it. A search for an address
// finds what happened to a VM while that had the address.
func TestWhatHappenedIsOfWhoeverHadTheVM(t *testing.T) {
	b := newBed(t)
	b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: fsm.ReasonAbuse})
	sold := time.Now()
	b.Apply(fsm.LiftBlock{ID: "b1"})
	b.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "buyer"})
	b.had = []wire.Tenancy{
		{VM: "vm-1", Name: "shop", Owner: "acct-1", Addresses: []string{"198.51.100.7"}, Until: sold},
		{VM: "vm-1", Name: "web", Owner: "buyer", Addresses: []string{"192.0.2.7"}, From: sold},
	}
	const before, after = "vm_new shop n1, owner shop, block_set shop b1", "block_lifted web b1, owner web"
	for query, want := range map[string]string{
		"account=acct-1": before + ", owner web", "account=buyer": after, "address=198.51.100.7": before, "address=192.0.2.7": after,
		"vm=vm-1": before + ", " + after,
	} {
		if got, status := b.get(query, "root"); status != http.StatusOK || summary(got) != want {
			t.Errorf("%s: %d %q\nwant %q", query, status, summary(got), want)
		}
	}
}

// lines is an audit in which one line can stand for many records.
type lines []string

func (l lines) Read(_ context.Context, after uint64, yield func([]byte) bool) error {
	for _, line := range l {
		if before, err := fsm.AuditFrom([]byte(line)); err != nil || before.Seq >= after && !yield([]byte(line)) {
			return err
		}
	}
	return nil
}

func (lines) Verify(context.Context) (api.AuditCheck, error) { return api.AuditCheck{}, nil }

// TestShortenedRecordsDoNotEndTheTimeline: the audit replaces old records of nodes by one line. The timeline still shows what people did
// before that.
func TestShortenedRecordsDoNotEndTheTimeline(t *testing.T) {
	const more = `,"time":"2026-12-21T12:00:00Z","action":"block.add","object":"b1","after":{"kind":"drop"},"outcome":"done"}`
	record := func(seq int, rest string) string { return fmt.Sprintf(`{"seq":%d,"prev":"%064d"%s`, seq, 0, rest) }
	w := walk{index: new(index), view: newBed(t).View(), until: time.Now(), limit: 10, audit: lines{
		record(1, more), record(2, `,"left_out":{"records":20000},"time":"2026-12-21T12:00:00Z","action":"audit.shorten"}`), record(20_002, more),
	}}
	next, err := w.back(t.Context(), 20_002)
	if err != nil || next != 0 || len(w.items) != 2 || !w.incomplete {
		t.Errorf("%d moments, the next page begins at %d: %v", len(w.items), next, err)
	}
}
