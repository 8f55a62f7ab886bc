package customer

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// plainSecrets seals nothing.
type plainSecrets struct{}

func (plainSecrets) Seal(_, _ string, secret []byte) ([]byte, error) { return secret, nil }
func (plainSecrets) Open(_, _ string, sealed []byte) ([]byte, error) { return sealed, nil }

// bed is a fleet in which alice has web and db, and bob has shop.
type bed struct {
	*apitest.Fleet
	answers map[string]fsm.Answerer
	t       *testing.T
	api     http.Handler
	site    string
	later   atomic.Int64 // how far the node's clock is ahead
	doubt   atomic.Bool  // the node's state may be old
	history []tenancy.Change
	lines   map[string][]wire.TrafficLine // of the invoice, by account and month
}

func newBed(t *testing.T) *bed {
	b := &bed{Fleet: apitest.New(t), t: t}
	b.Form()
	b.give("web", "alice", "192.0.2.1")
	b.give("db", "alice", "192.0.2.2")
	b.give("shop", "bob", "192.0.2.3")
	now := func() time.Time { return time.Now().Add(time.Duration(b.later.Load())) }
	doubt := func() string {
		if b.doubt.Load() {
			return "it has no leader"
		}
		return ""
	}
	parts := New().New(featuretest.Node(b, feature.Node{Secrets: plainSecrets{}, Now: now, Doubt: doubt}))
	b.answers = parts.Answers
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	feature.Find[feature.CustomerSite](parts.Extras).Customers.Listener, b.site = ln, "http://"+ln.Addr().String()
	server, err := httpapi.New(api.Options{Backend: b, Routes: parts.Routes, TrafficDays: b.trafficDays,
		Customers: feature.Find[feature.CustomerSite](parts.Extras).Customers})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- server.Serve(ctx, nil, nil) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	b.api = server.Handler()
	const site = `{"url":"https://status.example.net/","name":"Example <Hosting>","contact":"help@example.net"}`
	if w := b.call(http.MethodPut, sitePath, site); w.Code != http.StatusOK {
		t.Fatal(w.Body)
	}
	return b
}

func (b *bed) give(vm, owner, address string) {
	b.RunVM(vm, vm, "n1", address)
	b.Apply(fsm.DeclareVM{ID: vm, Owner: owner})
	known, _ := b.View().VM(vm)
	c := tenancy.Of(known)
	c.At, c.Index = b.View().Time(), b.View().Index()
	b.history = append(b.history, c)
	b.Apply(fsmtest.PutObject(tenancy.Object, "1", b.history, 0))
}

func (b *bed) Ask(ctx context.Context, _ string, q fsm.Query) (fsm.Report, error) {
	report := featuretest.Answer(ctx, b.answers, q)
	report.Enforced = b.View().Index()
	return report, nil
}

func (b *bed) call(method, path, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	b.api.ServeHTTP(w, r)
	return w
}

// link returns the path of a new link.
func (b *bed) link(account string) string {
	var link customers.Link
	if err := json.Unmarshal(b.call(http.MethodPost, "/v1/accounts/"+account+"/links", "").Body.Bytes(), &link); err != nil || link.URL == "" {
		b.t.Fatal(link, err)
	}
	return strings.TrimPrefix(link.URL, "https://status.example.net")
}

// visit gets a page, or posts a form to it.
func (b *bed) visit(path, form string) (int, string) {
	b.t.Helper()
	r, _ := http.NewRequestWithContext(b.t.Context(), map[bool]string{true: "GET", false: "POST"}[form == ""], b.site+path,
		strings.NewReader(form))
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		b.t.Fatal(err)
	}
	defer res.Body.Close()
	page, _ := io.ReadAll(res.Body)
	return res.StatusCode, string(page)
}

// shows checks the page of an account. A text that begins with "!" must not be on it.
func (b *bed) shows(account string, texts ...string) {
	b.t.Helper()
	_, page := b.visit(b.link(account), "")
	for _, text := range texts {
		if text, hidden := strings.CutPrefix(text, "!"); strings.Contains(page, text) == hidden {
			b.t.Errorf("%q is wrong on the page of %s:\n%s", text, account, page)
		}
	}
}

func TestALinkEnds(t *testing.T) {
	b := newBed(t)
	alice, bob := b.link("alice"), b.link("bob")
	want := func(what, path string, status int) {
		t.Helper()
		if got, page := b.visit(path, ""); got != status || strings.Contains(page, "192.0.2.") != (status == http.StatusOK) {
			t.Errorf("%s: %d, want %d", what, got, status)
		}
	}
	want("a new link", alice, http.StatusOK)
	want("the signature of another account", bob[:20]+alice[20:], http.StatusNotFound)
	want("the API, even with a token", "/v1/vms", http.StatusNotFound)
	if w := b.call(http.MethodGet, alice, ""); w.Code != http.StatusNotFound {
		t.Errorf("the API's listener answers a link with %d", w.Code)
	}
	b.call(http.MethodDelete, "/v1/accounts/alice/links", "")
	want("a revoked link", alice, http.StatusNotFound)
	want("a link from after the revocation", b.link("alice"), http.StatusOK)
	want("the link of another account", bob, http.StatusOK)
	b.later.Store(int64(14 * 24 * time.Hour))
	want("after 14 days", bob, http.StatusNotFound)
}

func TestThePageSaysWhatIsRestricted(t *testing.T) {
	b := newBed(t)
	b.shows("alice", "All your VMs and apps are online.", "Example &lt;Hosting&gt;", "!shop", "!<script")
	b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}, Reason: "abuse", Note: "STAFF", PublicNote: "<i>Ticket 7</i>"})
	b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "db"}, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Bits: 1e6}}, Reason: "troublemaker"})
	b.Apply(fsm.AddBlock{Target: fsm.Target{Account: "alice"}, Reason: "unpaid", StartsAt: time.Now().Add(time.Hour)})
	b.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true},
		Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}}})
	b.shows("alice", "web is cut off from the network.", "&lt;i&gt;Ticket 7", "What is planned", "an invoice is still unpaid",
		"Traffic is limited to 1 Mbit/s.", "A restriction is planned.",
		"outgoing mail is blocked (TCP 25)", "!STAFF", "!troublemaker")
	b.shows("bob", `class="good">shop is online.`, "!restricted", "This applies to all our customers.", "!Ticket", "!invoice", "!web")
}

func TestTheHeadlineHasTheToneOfTheWorstNews(t *testing.T) {
	b := newBed(t)
	b.shows("bob", `<h1 class="good"`)
	b.Apply(fsmtest.PutObject(incident.Object, "i1", incident.Incident{VM: "shop", Owner: "bob", Kind: "mail", Began: time.Now()}, 0))
	b.shows("bob", `<h1 class="warn"`, "shop is online.", "<button")
	b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "shop"}})
	b.shows("bob", `<h1 class="bad"`, "<button")
}

func TestThePageKeepsTheSecretsOfOthers(t *testing.T) {
	b := newBed(t)
	b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}, Reason: "unpaid", PublicNote: "ALICE owes"})
	b.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.1/32")}, Reason: "legal", PublicNote: "ALICE is sued"})
	for id, i := range map[string]incident.Incident{
		"measured": {VM: "web", Owner: "alice", Kind: "mail", Peak: 4711},
		"forged":   {VM: "db", Owner: "alice", Kind: "report_scan", Case: &incident.Case{Check: incident.NotSeen}},
		"police":   {VM: "db", Owner: "alice", Kind: "report_child_abuse", Case: &incident.Case{ConfirmedBy: "user:ann"}},
	} {
		b.Apply(fsmtest.PutObject(incident.Object, id, i, 0))
	}
	b.shows("alice", "ALICE owes", "ALICE is sued", "4711", "!scan", "!child", "!complaint")
	b.give("twin", "carol", "192.0.2.1")
	b.shows("carol", "twin (192.0.2.1)", "!ALICE", "!invoice", "!legal")
	b.Later(time.Second)
	b.give("web", "bob", "192.0.2.1")
	b.shows("bob", "web is cut off", "!ALICE", "!invoice", "!legal", "!4711")
	b.shows("alice", "db is online", "4711", "!I have fixed it")
}

func TestIHaveFixedIt(t *testing.T) {
	b := newBed(t)
	abuse := b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}, Reason: "abuse"}).Block.ID
	unpaid := b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}, Reason: "unpaid"}).Block.ID
	alice, bob := b.link("alice"), b.link("bob")
	before := len(b.Proposals())
	b.visit(bob, "fixed="+abuse)
	b.visit(alice, "fixed="+unpaid)
	for range 3 {
		if status, page := b.visit(alice, "fixed="+abuse); status != http.StatusOK || !strings.Contains(page, "You told us") {
			t.Errorf("%d %s", status, page)
		}
	}
	fixed, _ := fsmtest.GetObject[customers.Fixed](b.View(), customers.KindFixed.Name(), abuse)
	if n := len(b.Proposals()) - before; n != 1 || fixed.Account != "alice" || fixed.VM != "web" {
		t.Errorf("%d entries in the log, and %+v", n, fixed)
	}
}

func TestOneCauseHasOneCardAndOneButton(t *testing.T) {
	b := newBed(t)
	now := time.Now().UTC().Truncate(time.Second)
	closed := fsm.AddBlock{Target: fsm.Target{VM: "web"}, Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}}, Reason: "abuse", EndsAt: now.Add(time.Hour)}
	blocks := map[string][]string{}
	answer := func(id string, trialFrom time.Time) {
		a := shared.Response{State: "acting", Blocks: blocks[id], Until: closed.EndsAt, TrialFrom: trialFrom}
		b.Apply(fsmtest.PutObject(shared.ResponseName, id, a, 0))
	}
	for kind, c := range map[string]*incident.Case{"mail": nil, "report_mail": {Check: incident.Confirmed, To: now}} {
		i := incident.Incident{VM: "web", Owner: "alice", Kind: kind, Case: c, Began: now, Peak: 240}
		b.Apply(fsmtest.PutObject(incident.Object, kind, i, 0))
		closed.Note = kind
		blocks[kind] = []string{b.Apply(closed).Block.ID}
		answer(kind, now)
	}
	b.Apply(fsmtest.PutObject(customers.KindPages.Name(), "report_mail", customers.Pages{URLs: []string{"https://shop.example/form"}}, 0))
	_, page := b.visit(b.link("alice"), "")
	for _, once := range []string{"<article", "<button", "Outgoing mail is blocked", "because it sent spam", "lifts the restriction",
		"hxxps[:]//shop[.]example/form", `href="mailto:help@example.net"`} {
		if n := strings.Count(page, once); n != 1 {
			t.Errorf("%q is %d times on the page:\n%s", once, n, page)
		}
	}
	answer("mail", time.Time{})
	b.shows("alice", "<button", "!lifts", "!Until", "automatically", "until the incident is over")
	answer("mail", now)
	b.Apply(fsm.AddBlock{Target: closed.Target, Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 6, First: 22, Last: 22}}}})
	b.shows("alice", "lifts the restriction")
	b.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{Kind: fsm.Ports, Ports: closed.Ports}})
	b.shows("alice", "stays in force", "!lifts")
	b.visit(b.link("alice"), "fixed=mail")
	for id := range blocks {
		if _, said := b.View().Object(customers.KindFixed.Name(), id); !said {
			t.Errorf("the button has left out %s", id)
		}
	}
	b.shows("alice", "You told us", "!<button")
	for id := range blocks {
		b.Apply(shared.Responses.Put(id, shared.Response{State: "acting", Blocks: blocks[id], By: "user:ann"}, nil))
	}
	b.shows("alice", "because it sent spam", "!automatically")
}

func TestThePagePromisesATrialOnlyWhileThePolicyIsInCharge(t *testing.T) {
	const lifts, watches, tells = "lifts the restriction for a trial", "We will watch the VM", "This tells our staff."
	b := newBed(t)
	now := time.Now().UTC().Truncate(time.Second)
	b.Apply(fsmtest.PutObject(incident.Object, "i1", incident.Incident{VM: "web", Owner: "alice", Kind: "mail", Began: now}, 0))
	for state, hint := range map[string]string{"acting": watches, "over": watches, "stopped": tells} {
		b.Apply(fsmtest.PutObject(shared.ResponseName, "i1", shared.Response{State: state, OnTrial: true}, 0))
		b.shows("alice", hint)
	}
	block := b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}, Reason: "abuse", EndsAt: now.Add(time.Hour)}).Block
	for state, hint := range map[string]string{"acting": lifts, "over": lifts, "stopped": tells} {
		a := shared.Response{State: state, Blocks: []string{block.ID}, Until: block.EndsAt, TrialFrom: now}
		b.Apply(fsmtest.PutObject(shared.ResponseName, "i1", a, 0))
		b.shows("alice", hint)
	}
}

// The click is stored before the leader lifts the blocks, so the page that follows it can still show them.
func TestThePageReloadsUntilTheTrialBegins(t *testing.T) {
	const reloads = `http-equiv="refresh"`
	b := newBed(t)
	now := time.Now().UTC().Truncate(time.Second)
	b.Apply(fsmtest.PutObject(incident.Object, "i1", incident.Incident{VM: "web", Owner: "alice", Kind: "mail", Began: now}, 0))
	block := b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}, Reason: "abuse", EndsAt: now.Add(time.Hour)}).Block
	respond := func(trialFrom time.Time, onTrial bool) {
		a := shared.Response{State: "acting", Blocks: []string{block.ID}, Until: block.EndsAt, TrialFrom: trialFrom, OnTrial: onTrial}
		b.Apply(fsmtest.PutObject(shared.ResponseName, "i1", a, 0))
	}
	respond(now, false)
	b.shows("alice", "<button", "!"+reloads)
	if _, page := b.visit(b.link("alice"), "fixed=i1"); !strings.Contains(page, reloads) {
		t.Errorf("the page after the click stays as it is:\n%s", page)
	}
	respond(now, true)
	b.shows("alice", "!"+reloads)
	respond(now.Add(time.Hour), false) // the abuse has returned
	b.shows("alice", "!"+reloads)
	respond(time.Time{}, false) // the policy has no trials
	b.shows("alice", "!"+reloads)
	respond(now, false)
	b.later.Store(int64(maxReloadTime + time.Second))
	b.shows("alice", "You told us", "!"+reloads)
}

func TestAVagueReportShowsItsPeriod(t *testing.T) {
	b, now := newBed(t), time.Now().UTC()
	c := &incident.Case{ConfirmedBy: "root", From: now.AddDate(0, 0, -7), To: now}
	b.Apply(fsmtest.PutObject(incident.Object, "c", incident.Incident{VM: "web", Owner: "alice", Kind: "report_mail", Case: c, Began: now}, 0))
	b.shows("alice", stamp(c.From)+" – "+stamp(c.To))
	c.From, c.To = now, now.Add(4*time.Minute)
	b.Apply(fsmtest.PutObject(incident.Object, "c", incident.Incident{VM: "web", Owner: "alice", Kind: "report_mail", Case: c, Began: now}, 0))
	b.shows("alice", "Reported for</dt><dd>"+stamp(now))
}
