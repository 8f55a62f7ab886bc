package report

import (
	"net/http"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/state/objects/shared"
)

const (
	exposedRows = "timestamp,ip,port\n1999-12-31T23:00:00Z,192.0.2.1,22\n1999-12-31T23:00:00Z,192.0.2.2,22\n"
	exposedXARF = `{"xarf_version":"4.0.0","category":"vulnerability","type":"open_service","source_identifier":"192.0.2.1"`
	scanName    = "2000-01-01-scan_ssh-example-asn.csv"
)

// waitingAfter delivers a mail, and returns the number of unclear reports that it has added.
func (b *bed) waitingAfter(mail string) int {
	b.t.Helper()
	var before, after reportList
	b.call(http.MethodGet, "/v1/reports?result=unclear", "", &before)
	b.add(mail)
	b.call(http.MethodGet, "/v1/reports?result=unclear", "", &after)
	return after.Total - before.Total
}

func TestAComplaintThatLooksLikeAnExposureReachesAPerson(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		mail := func(subject, body string) string { return "From: a@example.net\nSubject: " + subject + "\n\n" + body }
		for _, complaint := range []string{
			mail("Open abuse case for your server", "Remove the defamatory page on 192.0.2.1 within 24 hours, or our lawyer will call."),
			mail("Personal data exposed on your server", "Remove the page on 192.0.2.1."),
			mail("Open FTP server", "Mes photos sont sur 192.0.2.1, supprimez-les."),
			mail("Vulnerable servers in your network", "These hosts are compromised and brute-forced us.\n"+exposedRows),
			mail("Accessible SSH Report", "Un juge vous ordonne de les couper.\n"+exposedRows),
			mail("Open FTP servers share my photos", exposedRows),
			mailWith("Court order", "", "text/csv", scanName, exposedRows),
			mailWith("Accessible SSH Report", exposedRows, "image/png", "letter.png", "\x89PNG"),
			mailWith("Fwd:", "They broke in.", "message/rfc822", "a.eml", mailWith("Report", "", "text/csv", scanName, exposedRows)),
			mailWith("Report", "It has attacked us.", "application/json", "xarf.json", exposedXARF+"}"),
			exposedXARF + `,"description":"It has attacked us."}`,
			"From: a@shadowserver.org\nSubject: Vulnerable servers\n\nThey have a backdoor.\n" + exposedRows,
		} {
			if n := b.waitingAfter(complaint); n != 1 {
				t.Errorf("%d reports wait, want 1, for %q", n, complaint)
			}
		}
		if r := b.add(mail("Open abuse case for your server", "Source IP: 192.0.2.1\nTime: 1999-12-31T23:00:00Z")); r.Case == "" {
			t.Errorf("a clear complaint got no case: %+v", r)
		}
	})
}

func TestANoticeOfChildAbuseOpensACaseEvenIfItsTypeIsAnExposure(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		r := b.add(exposedXARF + `,"timestamp":"1999-12-31T23:00:00Z","description":"It serves CSAM."}`)
		if !r.Urgent || r.Case == "" {
			t.Errorf("want an urgent report with a case, got %+v", r)
		}
	})
}

func TestRoutineScanResultsWaitForNobody(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		daily := mailWith("[Example] Report", "The report is attached.", "text/csv", scanName, exposedRows)
		for _, notice := range []string{
			strings.Replace(daily, "victim.example", "shadowserver.org", 1),
			"From: reports@reports.cert-bund.de\nSubject: Offene DNS-Resolver in AS64496\n\nThey can be abused for attacks.\n" + exposedRows,
			mailWith("Shadowserver IPv6 Accessible SSH Report", "", "text/csv", "a.csv", exposedRows),
			exposedXARF + "}",
		} {
			if b.waitingAfter(notice) != 0 || shared.Incidents.Count(b.View()) != 0 {
				t.Errorf("a report waits or has a case after %q", notice)
			}
		}
	})
}
