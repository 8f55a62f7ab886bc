package report

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// bed is a fleet of one node. Since yesterday, vm-N has the address 192.0.2.N and belongs to alice, but vm-3 was sold an hour ago.
// She has had vm-9 for two months.
type bed struct {
	*apitest.Fleet
	answers  map[string]fsm.Answerer
	t        *testing.T
	dir      string
	api      http.Handler
	problems []feature.Problem

	mu    sync.Mutex
	days  []usage.Day                           // of every VM
	rates map[string]func(at time.Time) float64 // connections a minute, by VM; a VM without a rate is not counted
}

func inBed(t *testing.T, test func(t *testing.T, b *bed)) { inBedOfSize(t, 256<<20, test) }

func inBedOfSize(t *testing.T, maxBytes int64, test func(t *testing.T, b *bed)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		b := &bed{Fleet: apitest.New(t), t: t, dir: dir, rates: map[string]func(time.Time) float64{}}
		b.Form()
		var history []tenancy.Change
		change := func(n int, owner, address string, ago time.Duration) {
			id := fmt.Sprint("vm-", n)
			b.RunVM(id, id, "n1", address)
			b.Apply(fsm.DeclareVM{ID: id, Owner: owner})
			history = append(history, tenancy.Change{VM: id, Name: id, Owner: owner, At: time.Now().Add(-ago), Index: uint64(len(history) + 1),
				Addresses: []netip.Prefix{single(netip.MustParseAddr(address))}})
		}
		change(9, "alice", "192.0.2.9", 60*24*time.Hour)
		for n := 1; n <= 3; n++ {
			change(n, "alice", fmt.Sprint("192.0.2.", n), 24*time.Hour)
		}
		change(3, "buyer", "192.0.2.3", time.Hour)
		change(4, "alice", "10.0.0.4", 24*time.Hour)
		b.Apply(fsm.Network{Prefix: netip.MustParsePrefix("10.0.0.0/8")}.Put())
		b.Apply(ownNetwork().Put())
		b.Apply(fsmtest.PutObject(tenancy.Object, "1", history, 0))
		b.Apply(fsmtest.PutObject(tenancy.ProgressObject, tenancy.ProgressID, tenancy.Progress{Since: time.Now().AddDate(0, 0, -7)}, 0))

		reports := newFeature(parseSmallInProcess)
		reports.Config.(*config).MaxBytes = maxBytes
		parts := reports.New(featuretest.Node(b, feature.Node{DataDir: dir}))
		topic, answer := usage.AskActivity.By(b.activity)
		parts.Answers[topic] = answer
		b.answers, b.problems = parts.Answers, parts.Problems
		server, err := httpapi.New(api.Options{Backend: b, Routes: parts.Routes})
		if err != nil {
			t.Fatal(err)
		}
		b.api = server.Handler()
		for _, l := range slices.Concat(parts.Loops, parts.Leading) {
			wait.Background(t, l.Run)
		}
		test(t, b)
	})
}

// ownNetwork is a network of the hoster that has none of the VMs' addresses.
func ownNetwork() fsm.Network {
	return fsm.Network{Prefix: netip.MustParsePrefix("2001:db8:ffff::/48"), Shared: true, Ours: true}
}

// parseSmallInProcess saves the tests hundreds of child processes.
func parseSmallInProcess(ctx context.Context, data []byte, now time.Time) (parse.Report, error) {
	if len(data) < 1<<20 {
		return parse.Read(data, now)
	}
	return parse.ReadIsolated(ctx, data, now)
}

func (b *bed) activity(_ context.Context, spans []usage.Span) *[]usage.Activity {
	b.mu.Lock()
	defer b.mu.Unlock()
	const step = 10 * time.Second
	all := make([]usage.Activity, len(spans))
	for i, span := range spans {
		all[i].Ceiling, all[i].Days = 300.0/60, b.days
		rate := b.rates[span.VM]
		for at := span.From.Truncate(step); rate != nil && at.Before(span.To) && !at.Add(step).After(time.Now()); at = at.Add(step) {
			all[i].Steps = append(all[i].Steps, usage.Step{Begin: at, End: at.Add(step), Count: rate(at) / 6})
		}
	}
	return &all
}

// connects sets the rate of a VM from a time on.
func (b *bed) connects(vm string, from time.Time, perMinute float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	before := b.rates[vm]
	b.rates[vm] = func(at time.Time) float64 {
		if at.Before(from) && before != nil {
			return before(at)
		}
		return perMinute
	}
}

func (b *bed) Ask(ctx context.Context, _ string, q fsm.Query) (fsm.Report, error) {
	return featuretest.Answer(ctx, b.answers, q), nil
}

func (b *bed) call(method, path, body string, out any) int {
	b.t.Helper()
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	b.api.ServeHTTP(w, r)
	if err := json.Unmarshal(w.Body.Bytes(), &out); err != nil {
		b.t.Fatalf("%s %s: %v: %s", method, path, err, w.Body)
	}
	return w.Code
}

func (b *bed) add(text string) record.AbuseReport {
	b.t.Helper()
	var taken takenReport
	if code := b.call(http.MethodPost, "/v1/reports", text, &taken); code != http.StatusOK {
		b.t.Fatalf("%d for %q", code, text)
	}
	return *taken.Report
}

func (b *bed) caseOf(r record.AbuseReport) incident.Incident {
	synctest.Wait()
	i, _ := fsmtest.GetObject[incident.Incident](b.View(), incident.Object, r.Case)
	return i
}

func logLine(address string, ago time.Duration) string {
	return fmt.Sprintf("%s sshd[1]: Failed password for root from %s\n", time.Now().Add(-ago).UTC().Format(time.RFC3339), address)
}

func TestWhatAReportComesTo(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		b.connects("vm-1", time.Time{}, 842)
		b.connects("vm-2", time.Time{}, 2) // its admin
		b.connects("vm-3", time.Time{}, 842)
		b.connects("vm-3", time.Now().Add(-time.Hour), 0)
		const ago = 10 * time.Minute
		for _, c := range []struct{ text, want string }{
			{logLine("192.0.2.1", ago), "confirmed vm-1 alice case: 4210 connections to SSH and RDP in five minutes"},
			{logLine("192.0.2.2", ago), "not_seen vm-2 alice case: 10 connections"},
			{logLine("192.0.2.1", ago) + "to our host 10.0.0.4", "confirmed vm-1"},
			{logLine("192.0.2.3", 2*time.Hour), "former_owner vm-3 alice : "},
			{logLine("192.0.2.3", 58*time.Minute), "not_seen vm-3 buyer case: 0 connections"},
			{logLine("192.0.2.3", time.Hour+30*time.Second), "unclear   : several VMs or owners"},
			{logLine("192.0.2.3", 2*time.Hour) + logLine("192.0.2.3", ago), "unclear   : several VMs or owners"},
			{logLine("192.0.2.1", 48*time.Hour), "not_ours   : no VM had the address at that time"},
			{logLine("192.0.2.1", 48*time.Hour) + logLine("192.0.2.1", ago), "unclear   : a VM had the address only for a part"},
			{logLine("192.0.2.1", 30*24*time.Hour), "unclear   : the history of addresses"},
			{logLine("192.0.2.1", -time.Hour), "unclear   : its time is in the future"},
			{logLine("192.0.2.2", ago) + logLine("192.0.2.2", -time.Hour), "unclear   : its time is in the future"},
			{"Source IP: 198.51.100.7", "not_ours"},
			{logLine("198.51.100.7", ago), "unclear   : it names none of our addresses"},
			{"Source IP: 10.0.0.4", "not_ours"},
			{logLine("192.0.2.1", ago) + logLine("192.0.2.2", ago), "unclear   : it names several of our addresses"},
			{"Dec 31 23:50:00 sshd[1]: Failed password for root from 192.0.2.1", "not_measurable vm-1 alice case"},
			{"brute force from 192.0.2.1", "unclear   : it names no time"},
			{"please stop it", "unclear   : it names no address"},
			{"phishing at 192.0.2.1 on 1999-12-31T23:50:00Z", "not_measurable vm-1 alice case"},
		} {
			r := b.add(c.text)
			if got := fmt.Sprintf("%s %s %s %s: %s", r.Result, r.VM, r.Owner, "case"[:min(4, len(r.Case))], r.Why); !strings.HasPrefix(got, c.want) {
				t.Errorf("%q:\n%s, want\n%s", c.text, got, c.want)
			}
		}
		if n := len(slices.Collect(b.View().Objects(incident.Object))); n != 4 {
			t.Errorf("%d cases, want one for each VM and kind", n)
		}
	})
}

func TestAPersonDecides(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		r, spam := b.add("<b>phishing</b> at http://bank.example.org"), b.add("buy watches")
		assign := "/v1/reports/" + r.ID + "/assign"
		if code := b.call(http.MethodPost, assign, `{"address":"192.0.2.1","at":"2001-01-01T00:00:00Z"}`, nil); code != http.StatusConflict {
			t.Errorf("a time in the future: %d", code)
		}
		b.call(http.MethodPost, assign, `{"address":"192.0.2.1","at":"1999-12-31T23:00:00Z"}`, &r)
		if i := b.caseOf(r); i.Kind != "report_phishing" || i.Founded() {
			t.Fatalf("%+v has the case %+v", r, i)
		}
		b.call(http.MethodPost, "/v1/incidents/"+r.Case+"/confirm", "", nil)
		b.call(http.MethodPost, "/v1/reports/"+spam.ID+"/dismiss", "", nil)
		var waiting reportList
		if b.call(http.MethodGet, "/v1/reports?result=unclear", "", &waiting); waiting.Total != 0 {
			t.Errorf("these still wait: %+v", waiting)
		}
		if code := b.call(http.MethodPost, "/v1/reports/"+r.ID+"/dismiss", "", nil); code != http.StatusConflict {
			t.Errorf("%d for dismissing a report whose case goes on", code)
		}
		time.Sleep(3 * time.Hour)
		if i := b.caseOf(r); !i.Founded() || i.Ended != nil {
			t.Errorf("a case that can't be measured must wait for a person: %+v", i)
		}
		b.call(http.MethodPost, "/v1/incidents/"+r.Case+"/close", "", nil)
		if i := b.caseOf(r); i.Ended == nil || i.Case.ClosedBy != "token:root" {
			t.Errorf("%+v", i)
		}
	})
}

func TestACaseIsClosedWhenItIsQuiet(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		b.connects("vm-1", time.Time{}, 0)
		b.add(logLine("192.0.2.1", time.Hour)) // forged
		b.connects("vm-1", time.Now(), 1000)
		r := b.add(logLine("192.0.2.1", 0))
		time.Sleep(2 * time.Hour)
		if i := b.caseOf(r); r.Result != "not_seen" || i.Case.Check != incident.Confirmed || i.Ended != nil {
			t.Fatalf("a report that came with the first connection is %s, and its case %+v", r.Result, i.Case)
		}
		if b.call(http.MethodGet, "/v1/reports/"+r.ID, "", &r); r.Result != "confirmed" {
			t.Errorf("the report that its case confirms is %s", r.Result)
		}
		b.connects("vm-1", time.Now(), 0)
		b.Apply(fsmtest.PutObject(customers.KindFixed.Name(), r.Case, customers.Fixed{At: time.Now()}, 0))
		time.Sleep(30 * time.Minute)
		if i := b.caseOf(r); !i.Case.Returned.IsZero() {
			t.Error("the abuse from before the trial counts against it")
		}
		b.connects("vm-1", time.Now(), 1000)
		time.Sleep(30 * time.Second)
		if i := b.caseOf(r); i.Case.Returned.IsZero() {
			t.Error("nobody has seen the abuse return")
		}
		b.mu.Lock()
		delete(b.rates, "vm-1")
		b.mu.Unlock()
		time.Sleep(2 * time.Hour)
		b.connects("vm-1", time.Time{}, 2)
		time.Sleep(59 * time.Minute)
		if b.caseOf(r).Ended != nil {
			t.Error("a VM that was not counted was taken for quiet")
		}
		time.Sleep(2 * time.Minute)
		if b.caseOf(r).Ended == nil {
			t.Error("the case is open after a quiet hour")
		}
		if late := b.add(logLine("192.0.2.1", 5*time.Hour)); late.Case != r.Case {
			t.Errorf("a late report has opened the case %s", late.Case)
		}
	})
}

func TestASaleEndsTheCase(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		b.connects("vm-1", time.Time{}, 1000)
		r := b.add(logLine("192.0.2.1", 10*time.Minute))
		b.ApplyAsStaff(fsm.DeclareVM{ID: "vm-1", Owner: "buyer"})
		time.Sleep(time.Minute)
		if i := b.caseOf(r); i.Ended == nil || i.Owner != "alice" {
			t.Errorf("%+v", i)
		}
		if code := b.call(http.MethodPost, "/v1/reports", logLine("192.0.2.1", 0), nil); code != http.StatusServiceUnavailable {
			t.Errorf("%d for a report while the history lacks the sale", code)
		}
	})
}

func TestTheSellersConnectionsConfirmNothing(t *testing.T) {
	sale := time.Date(2026, 1, 31, 12, 3, 0, 0, time.UTC)
	at := func(minutes int) time.Time { return sale.Add(time.Duration(minutes) * time.Minute) }
	counts := []usage.Activity{{Ceiling: 5, Steps: []usage.Step{{Begin: at(-3), End: at(2), Count: 4000}, {Begin: at(2), End: at(7)}}}}
	known := evidence{view: apitest.New(t).View(), now: at(90), span: usage.Span{Kind: "mail", From: sale, To: at(4)}, answers: counts}
	known.notBefore = sale
	if m := known.measure(baseline{}); m.Check != incident.NotMeasurable || m.Count != 0 || !strings.Contains(m.Why, partlyCounted) {
		t.Errorf("%+v", m)
	}
}

func TestReportsStayOutOfTheLog(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		b.connects("vm-1", time.Time{}, 1000)
		before, taken := len(b.Proposals()), 0
		for i := range 250 {
			mail := fmt.Sprintf("From: bot%d@stranger.example\n\n%sCANARY", i, logLine("192.0.2.1", 10*time.Minute))
			if b.call(http.MethodPost, "/v1/reports", mail, nil) == http.StatusOK {
				taken++
			}
		}
		b.add("From: other@victim.example\nSubject: CSAM\n\nSECRET " + logLine("192.0.2.1", 10*time.Minute))
		written := fmt.Sprint(b.Proposals()[before:])
		const want = 2 + 201 // the cases, and an audit record for each accepted mail
		if n := len(b.Proposals()) - before; taken != 200 || n != want || strings.Contains(written, "CANARY") || strings.Contains(written,
			"stranger") {
			t.Errorf("%d reports of one sender were taken, with %d entries in the log: %s", taken, n, written)
		}
		files, _ := filepath.Glob(filepath.Join(b.dir, "reports/[^.]*"))
		for _, name := range files {
			if data, _ := os.ReadFile(name); strings.Contains(string(data), "SECRET") {
				t.Errorf("operators can read the text of a notice of child abuse: %s", data)
			}
		}
		b.ApplyAsStaff(fsm.DeclareVM{ID: "vm-1", Owner: "buyer"}) // ends the cases, which would be watched for days
		b.call(http.MethodPatch, settingsPath, `{"keep_days":2}`, nil)
		time.Sleep(50 * time.Hour)
		if left, _ := filepath.Glob(filepath.Join(b.dir, "reports/*.json")); len(files) != 201 || len(left) != 1 { // the notice
			t.Errorf("%d of %d files are left after their time", len(left), len(files))
		}
	})
}

func TestForgedReportsLeaveRoomForConfirmedOnes(t *testing.T) {
	f := apitest.New(t)
	all := &cases{node: featuretest.Node(f, feature.Node{})}
	file := func(n int, check incident.Check) string {
		id := fmt.Sprint("vm-", n)
		f.RunVM(id, id, "n1")
		return all.File(t.Context(), filing{VM: id, Kind: "report_mail", Measurement: measurement{Check: check}}).Case
	}
	for n := range maxUnfounded {
		file(n, incident.NotSeen)
	}
	if forged, confirmed := file(-1, incident.NotSeen), file(-2, incident.Confirmed); forged != "" || confirmed == "" {
		t.Errorf("the cases are %q and %q", forged, confirmed)
	}
}

func TestAFullStoreKeepsWhatWaits(t *testing.T) {
	node := new(featuretest.Node(apitest.New(t), feature.Node{DataDir: t.TempDir()}))
	s := newStore(node, 10*diskBlock)
	own, _ := s.files.Own()
	add := func(n int, result string) error {
		r := &record.AbuseReport{ID: strconv.Itoa(n), Received: time.Unix(int64(n), 0), Finding: record.Finding{Result: result}}
		return s.add(own, &record.WholeReport{AbuseReport: *r, Text: "text"})
	}
	for n := range 30 {
		if err := add(n, []string{record.Unclear, record.NotOurs}[min(n%6, 1)]); err != nil {
			t.Errorf("report %d: %v", n, err)
		}
	}
	again := newStore(node, s.limit)
	own, _ = again.files.Own()
	again.countWaiting()
	if r, err := again.whole(own, "0"); err != nil || r == nil || r.Text != "text" || again.waiting.Load() != 5 {
		t.Errorf("after a restart %d wait, and the first is %+v, %v", again.waiting.Load(), r, err)
	}
	registry := prometheus.NewRegistry()
	again.registerMetrics(registry)
	if all, err := registry.Gather(); err != nil || all[0].GetMetric()[0].GetGauge().GetValue() != 5 {
		t.Errorf("the metrics are %v, %v", all, err)
	}
	if r, _ := again.whole(own, "../reports/0"); r != nil {
		t.Error("an id can name a file")
	}
}
