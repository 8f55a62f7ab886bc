package parse

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"io"
	"strings"
	"testing"
)

func mustRead(t *testing.T, report string) Report {
	t.Helper()
	r, err := Read([]byte(report), today())
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func zipped(content string) string {
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	w, _ := archive.Create("hosts.csv")
	_, _ = io.WriteString(w, content)
	_ = archive.Close()
	return out.String()
}

func gzipped(content string) string {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = io.WriteString(w, content)
	_ = w.Close()
	return out.String()
}

func attached(content string) string {
	return multipart("a", "\nSee the file.", "Content-Type: application/octet-stream; name=hosts\nContent-Transfer-Encoding: base64\n\n"+
		base64.StdEncoding.EncodeToString([]byte(content)))
}

func TestZones(t *testing.T) {
	for written, want := range map[string]string{
		"10:00 GMT +0300":       "07:00:00",
		"10:00 UTC +3":          "07:00:00",
		"10:00:00-07:00":        "17:00:00",
		"10:00:00-10:15 UTC":    "10:00:00 to 10:15:00",
		"02:00:00-07:00 PDT":    "09:00:00",
		"10:00 CEST":            "08:00:00",
		"10:00-10:05 UTC":       "10:00:00 to 10:05:00",
		"09:00-10:00":           "09:00:00 to 10:00:00 in some zone",
		"10:00\nTime (UTC)":     "10:00:00",
		"10:00 IST\nTime (UTC)": "10:00:00 in some zone",
	} {
		if got := summary(mustRead(t, "192.0.2.7 at 2027-01-01 "+written)); got != "plain other; 192.0.2.7 2027-01-01 "+want {
			t.Errorf("%q: %s, want %s", written, got, want)
		}
	}
}

func TestTables(t *testing.T) {
	const rows = "Time (UTC),ip,banner\n2027-01-01 10:00,192.0.2.7,\"forged\n2027-01-01 10:00,192.0.2.9,x\"\n"
	for i, report := range []string{
		rows, strings.ReplaceAll(rows, ",", ";"), zipped(rows), attached(rows), attached(gzipped(rows)), attached(zipped(gzipped(rows))),
	} {
		r := mustRead(t, report)
		if summary(r) != "plain other; 192.0.2.7 2027-01-01 10:00:00" || len(r.Mentions[0].Rows) != len(rows) || r.Cut || r.Incomplete {
			t.Errorf("%d: %+v", i, r)
		}
	}
	for _, m := range mustRead(t, strings.TrimSuffix(rows, "\"\n")).Mentions {
		if m.InField {
			t.Errorf("a line in a cell that is not closed is taken for a row: %+v", m)
		}
	}
	for name, content := range map[string]string{
		"nesting": zipped(zipped(zipped(rows))),
		"size":    gzipped(strings.Repeat(",", maxUnpacked+1)),
		"cells":   "ip,port\n" + strings.Repeat(",", 2*maxText),
		"rows":    "ip,port\n" + strings.Repeat("192.0.2.7,1\n", maxRows+1),
	} {
		if r := mustRead(t, attached(content)); !r.Cut || r.Attachments[0].Unread != tooLarge {
			t.Errorf("%s: cut %t, %+v", name, r.Cut, r.Attachments)
		}
	}
}

func TestOddRowsStayRows(t *testing.T) {
	for _, cells := range []string{
		"my \"bot\",\"GET /\n\"\"x\"\"\n2027-01-01 10:00,192.0.2.9,a,b\nend\"",
		`"A \"B\", C",GET`,
		`"a, b\",GET`,
		"bot,\x16\x03\x01\x00",
	} {
		table := "Time (UTC),ip,agent,request\n2027-01-01 10:00,192.0.2.7," + cells + "\n"
		for _, report := range []string{table, strings.Replace(attached(table), "name=hosts", "name=hosts.csv", 1)} {
			if r := mustRead(t, report); summary(r) != "plain other; 192.0.2.7 2027-01-01 10:00:00" || !r.Mentions[0].InField {
				t.Errorf("%q: %+v", cells, r)
			}
		}
	}
}

func TestALogMayBeginWithZeroBytes(t *testing.T) {
	if got, want := summary(mustRead(t, "\x00\x00\n"+log)), summary(mustRead(t, log)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestChildAbuse(t *testing.T) {
	for report, want := range map[string]bool{
		"From: a@example.net\nSubject: CSAM\n\nhttp://192.0.2.7/x":             true,
		`{"xarf_version":"4.0.0","type":"csem","url":"http://192.0.2.7/x"}`:    true,
		"Hello,\nwe found child sexual abuse material.\n\nRegards,\nA hotline": true,
		log + "-- \nWe fight CSAM.":                                            false,
		log + "Mit freundlichen Gr\xfc\xdfen\nWe fight CSAM.":                  false,
		log + "Reports about CSAM go to the hotline.":                          false,
		log + "We handle spam, phishing and CSAM.":                             false,
	} {
		if r := mustRead(t, report); (r.Kind == ChildAbuse) != want || r.NamesChildAbuse || r.Text == "" {
			t.Errorf("%q: %+v", report, r)
		}
	}
	for _, file := range []string{
		"data:image/png;base64,QUJD", strings.Repeat("QUJD", 19) + "\nQUJD", "begin 644 a.jpg\n#QUJD\nend", "Content-Type: image/png\n\nQUJD",
	} {
		r := mustRead(t, "CSAM at http://192.0.2.7/x\n"+file)
		if strings.Contains(r.Text, "QUJD") || !strings.Contains(r.Text, "http://192.0.2.7/x") || len(r.Attachments) != 1 {
			t.Errorf("%q: %+v", file, r)
		}
	}
}

func TestPages(t *testing.T) {
	for body, want := range map[string]string{
		"See hxxps://me:pw@shop[.]example/a/bob@example.net?id=7#x":                                  "https://shop.example/a/",
		"Infringing URLs:\n1. http://a.example/1\n2. http://a.example/2\nOriginal: http://b.example": "http://a.example/1 http://a.example/2",
		"The original work\nURL: http://b.example/":                                                  "",
		"URL: https://tickets.example.net/7\nRead https://help.example/":                             "",
	} {
		if r := mustRead(t, "From: a@example.net\nSubject: DMCA\n\n"+body); strings.Join(r.Pages, " ") != want {
			t.Errorf("%q: %q, want %q", body, r.Pages, want)
		}
	}
}

func TestKindComesFromTheReport(t *testing.T) {
	for report, want := range map[string]Kind{
		"We fight spam.\nReport-Type: login-attack\nSource: 192.0.2.7":                                                Guessing,
		"We fight spam.\nReport-Type: regbot\nSource: 192.0.2.7":                                                      Other,
		multipart("a", "\nThis is spam.", "Content-Type: message/rfc822\n\nFrom: a@b.example\n\nCheap DDoS, no CSAM"): Mail,
	} {
		if r := mustRead(t, report); r.Kind != want {
			t.Errorf("%q: %s, want %s", report, r.Kind, want)
		}
	}
}

func TestNoticesInOtherForms(t *testing.T) {
	const enclosed, notice = "Content-Type: message/rfc822\n\n", "From: a@example.net\nSubject: CSAM notice\n\nSee the site."
	for _, report := range []string{
		multipart("a", "\nPlease look.", enclosed+notice),
		multipart("a", "\nIt is about 192.0.2.7.", enclosed+notice),
		multipart("a", "\nHello\nRegards,\nBob", enclosed+"From: a@example.net\n\nReport-Type: abuse\nWe found CSAM."),
		multipart("a", "\nPlease look.", "Content-Type: application/octet-stream; name=a.eml\n\n"+notice),
		multipart("a", "\nSee the HTML.", "Content-Type: text/html\n\n<p>We found CSAM."),
		"Report of child sexual abuse material on 192.0.2.7, from our hotline.",
		"Hello\nRegards,\nBob\n\n-----Original Message-----\nChild sexual abuse on your site",
		"We found child\n  pornography",
		notice + "\nReport-Type: abuse",
	} {
		if r := mustRead(t, report); r.Kind != ChildAbuse || !children.MatchString(r.Subject+" "+r.Text) {
			t.Errorf("%q: %+v", report, r)
		}
	}
	for _, report := range []string{
		strings.NewReplacer("a report", "FW: no CSAM", "pills", "no CSAM").Replace(arf("", "X: y")),
		multipart("a", "\n"+log, "Content-Type: text/html\n\n<p>Hello<p> Regards, <p>We fight CSAM."),
	} {
		if mustRead(t, report).Kind == ChildAbuse {
			t.Errorf("%q is taken for a notice", report)
		}
	}
}

func TestPagesRevealNobodyElse(t *testing.T) {
	for body, want := range map[string]string{
		"hxxp://a.example/x/for-Bob/y":                              "http://a.example/x/",
		"hxxp://a.example/x/ZXZlQGIuZXhhbXBsZQ":                     "http://a.example/x/",
		"hxxp://a.example 192.0.2.7\nhxxp://b.example 198.51.100.9": "",
	} {
		if r := mustRead(t, "From: bob@example.net\nSubject: phishing\n\n"+body); strings.Join(r.Pages, " ") != want {
			t.Errorf("%q: %q, want %q", body, r.Pages, want)
		}
	}
}
