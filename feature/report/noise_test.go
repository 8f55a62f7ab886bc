package report

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

const (
	smallStore = 64 * diskBlock
	phishing   = "phishing at 192.0.2.1, 1999-12-31T23:00:00Z"
)

// deliver submits a mail as the mail server does, and reports whether it was accepted rather than deferred.
func (b *bed) deliver(mail string) bool {
	b.t.Helper()
	const secret = "reporter-secret-0123456789"
	if _, known := b.View().Token("mailbox"); !known {
		b.Apply(fsm.CreateToken{Name: "mailbox", Scope: fsm.ScopeReporter, Hash: sha256.Sum256([]byte(secret))})
	}
	r, w := httptest.NewRequest(http.MethodPost, "/v1/reports", strings.NewReader(mail)), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+secret)
	b.api.ServeHTTP(w, r)
	if w.Code != http.StatusOK && w.Code != http.StatusServiceUnavailable {
		b.t.Fatalf("%d: %s", w.Code, w.Body)
	}
	return w.Code == http.StatusOK
}

// flood delivers a mail, with # replaced by a number, until one is deferred. It returns that one, and those before it.
func (b *bed) flood(template string) (deferred string, accepted []string) {
	b.t.Helper()
	for n := range 100 {
		mail := strings.ReplaceAll(template, "#", fmt.Sprint(n, "x"))
		if !b.deliver(mail) {
			return mail, accepted
		}
		accepted = append(accepted, mail)
	}
	b.t.Fatal("no mail was deferred")
	return "", nil
}

func (b *bed) refusedProblem() string {
	for _, p := range b.problems {
		if p.Code == "reports_refused" && p.Severity == fsm.Critical {
			return p.Look(time.Now())
		}
	}
	return ""
}

func (b *bed) hasOriginal(r record.AbuseReport) bool {
	code, _ := b.as("root", http.MethodGet, "/v1/reports/"+r.ID+"/original")
	return code == http.StatusOK
}

func withPDF(domain string, size int) string {
	return strings.Replace(mailWith("a letter", "See the file.", "application/pdf", "a.pdf", "%PDF-"+strings.Repeat("x", size)),
		"victim.example", domain, 1)
}

func TestASenderGetsOnlyItsShare(t *testing.T) {
	inBedOfSize(t, smallStore, func(t *testing.T, b *bed) {
		deferred, accepted := b.flood(withPDF("#.ads.example", 3000))
		if !b.deliver(withPDF("court.example", 3000)) {
			t.Error("another sender's letter was deferred")
		}
		if !strings.Contains(b.refusedProblem(), "deferred") {
			t.Error("deferring a mail raised no problem")
		}
		for _, mail := range accepted {
			b.call(http.MethodPost, "/v1/reports/"+idOf([]byte(mail))+"/dismiss", "", nil)
		}
		if !b.deliver(deferred) || b.refusedProblem() != "" {
			t.Errorf("after the sender's mails were dismissed: %s", b.refusedProblem())
		}
	})
}

func TestManySendersLeaveTheReserves(t *testing.T) {
	inBedOfSize(t, smallStore, func(t *testing.T, b *bed) {
		b.flood(withPDF("ads#.example", 6000))
		if _, accepted := b.flood("From: a@small#.example\n\nHello"); len(accepted) == 0 {
			t.Error("large mails left no room for small ones")
		}
		if _, accepted := b.flood("From: a@hotline#.example\n\nWe found CSAM"); len(accepted) < 2 {
			t.Errorf("ordinary mail left room for %d urgent notices", len(accepted))
		}
		if !b.deliver("From: a@ads0x.example\n\n" + phishing) {
			t.Error("a clear report was deferred")
		}
		b.add("a letter that staff have pasted")
		b.add("a notice of CSAM that staff have pasted")
	})
}

func TestUrgentWordsTakeNoRoomFromOtherReports(t *testing.T) {
	inBedOfSize(t, smallStore, func(t *testing.T, b *bed) {
		b.flood("From: a@ads#.example\n\nWe found CSAM")
		if !b.deliver(withPDF("court.example", 3000)) || !b.deliver(withPDF("police.example", 3000)) {
			t.Error("a letter was deferred")
		}
	})
}

func TestNoiseEvictsNoEvidence(t *testing.T) {
	inBedOfSize(t, 16*diskBlock, func(t *testing.T, b *bed) {
		evidence, waiting := b.add(phishing), b.add("a letter")
		for _, noise := range []struct {
			text    string
			problem bool
		}{{"Source IP: 198.51.100.7", false}, {logLine("192.0.2.2", time.Hour), true}} {
			for n := range 17 {
				b.add(fmt.Sprintf("From: a@noise%d.example\n\n%s", n, noise.text))
			}
			if !b.hasOriginal(evidence) || !b.hasOriginal(waiting) {
				t.Errorf("%q has evicted a report that is needed", noise.text)
			}
			if got := b.refusedProblem(); strings.Contains(got, "dropped") != noise.problem {
				t.Errorf("after %q the problem is %q", noise.text, got)
			}
		}
		if b.deliver("Source IP: 198.51.100.7\n" + strings.Repeat("noise ", 2000)) {
			t.Error("a report about a foreign address has evicted those of open cases")
		}
	})
}

func TestAnExposedServiceOpensNoCase(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		rows := "timestamp,ip,port\n1999-12-31 23:00:00,192.0.2.1,22\n1999-12-31 23:00:00,192.0.2.3,22\n" // the second was just being sold
		r := b.add(mailWith("Shadowserver Accessible SSH Report", "", "text/csv", "scan_ssh.csv", rows))
		var exposed reportList
		b.call(http.MethodGet, "/v1/reports?result=exposed", "", &exposed)
		if n := shared.Incidents.Count(b.View()); n != 0 || exposed.Total != 2 || r.VM != "vm-1" {
			t.Errorf("%d cases, and %+v", n, exposed)
		}
	})
}

func TestAReportWithoutACaseWaitsForStaff(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		for n := range maxUnfounded {
			i := incident.Incident{VM: "vm-2", Owner: "alice", Kind: "report_other", Case: &incident.Case{LastReport: time.Now()}}
			b.Apply(shared.Incidents.Put(fmt.Sprint(n, "-r"), i, nil))
		}
		r := b.add(phishing)
		if !waits(&r) || r.VM != "vm-1" || !strings.Contains(b.refusedProblem(), "without a case") {
			t.Errorf("%+v, with the problem %q", r, b.refusedProblem())
		}
		if b.add("CSAM at 192.0.2.1, 1999-12-31T23:00:00Z").Case == "" {
			t.Error("an urgent notice got no case")
		}
		b.call(http.MethodPost, "/v1/reports/"+r.ID+"/assign", `{"address":"192.0.2.1","at":"1999-12-31T23:00:00Z"}`, &r)
		if r.Case == "" || b.refusedProblem() != "" {
			t.Errorf("after staff assigned it: %+v, with the problem %q", r, b.refusedProblem())
		}
	})
}

func TestASenderOpensOnlyItsShareOfCases(t *testing.T) {
	f := apitest.New(t)
	all := &cases{node: featuretest.Node(f, feature.Node{})}
	for kind, share := range map[string]int{"report_other": 100, "report_child_abuse": 20} {
		for n := range share + 1 {
			id := fmt.Sprint("vm-", n)
			f.RunVM(id, id, "n1")
			if opened := all.File(t.Context(), filing{VM: id, Kind: kind, Sender: "a.example"}).Case != ""; opened != (n < share) {
				t.Fatalf("%s %d: opened is %t", kind, n, opened)
			}
		}
		if all.File(t.Context(), filing{VM: fmt.Sprint("vm-", share), Kind: kind, Sender: "b.example"}).Case == "" {
			t.Errorf("%s: another sender got no case", kind)
		}
	}
}

func TestLargeMailsLeaveTheirDomainRoomForSmallOnes(t *testing.T) {
	inBedOfSize(t, 2<<20, func(t *testing.T, b *bed) {
		b.flood(withPDF("#.provider.example", 64<<10))
		b.flood(withPDF("ads#.example", 64<<10))
		if !b.deliver("From: a@provider.example\n\nPhishing at hxxp://login.example/") {
			t.Error("a short complaint was deferred")
		}
		b.flood(withPDF("#.provider.example", 20<<10))
		if !b.deliver(withPDF("court.example", 20<<10)) {
			t.Error("one sender's small mails have filled the pool")
		}
	})
}

func TestNoiseIsEvictedBeforeADismissedReport(t *testing.T) {
	inBedOfSize(t, 16*diskBlock, func(t *testing.T, b *bed) {
		order := b.add("a court order")
		b.call(http.MethodPost, "/v1/reports/"+order.ID+"/dismiss", "", nil)
		for n := range 17 {
			b.add(fmt.Sprint("Source IP: 198.51.100.", n+1))
		}
		if !b.hasOriginal(order) {
			t.Error("it was evicted")
		}
	})
}
