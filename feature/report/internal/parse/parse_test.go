package parse

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

func today() time.Time { return time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC) }

func summary(r Report) string {
	var out strings.Builder
	fmt.Fprint(&out, r.Format, " ", r.Kind)
	if r.Port != 0 {
		fmt.Fprint(&out, " port ", r.Port)
	}
	for _, m := range r.Mentions {
		out.WriteString("; " + m.Address.String())
		if !m.First.IsZero() {
			out.WriteString(" " + m.First.UTC().Format(time.DateTime))
		}
		if !m.Last.Equal(m.First) {
			out.WriteString(" to " + m.Last.UTC().Format(time.TimeOnly))
		}
		if m.NoZone {
			out.WriteString(" in some zone")
		}
	}
	return out.String()
}

func multipart(boundary string, parts ...string) string {
	return "From: Abuse Desk <desk@example.net>\nSubject: a report\nContent-Type: multipart/mixed; boundary=" + boundary + "\n\n--" + boundary +
		"\n" + strings.Join(parts, "\n--"+boundary+"\n") + "\n--" + boundary + "--\n"
}

func arf(fields, received string) string {
	return multipart("a", "Content-Type: text/plain\n\nSee below.", "Content-Type: message/feedback-report\n\nFeedback-Type: abuse\n"+fields,
		"Content-Type: message/rfc822\n\n"+received+"\nSubject: pills\n\nBlame 198.51.100.99, 2027-01-01 10:00:00Z")
}

const (
	hop   = " by mx.example.net; Fri, 1 Jan 2027 02:00:00 -0800"
	log   = "Dec 31 23:59:50 web sshd[1]: Failed password for root from 192.0.2.7 port 50522\nJan  1 00:00:10 web sshd[1]: Invalid user a from 192.0.2.7\n"
	json4 = `{"xarf_version":"4.0.0","source_identifier":"2001:db8::7","timestamp":"2027-01-01T11:00:00+01:00","type":"login_attack",` +
		`"destination_port":22,"evidence":[{"payload":"SECRET"}]}`
)

func samples() map[string][2]string {
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(log)
	koi8, _ := charmap.KOI8R.NewEncoder().String("Жалоба: port scan с 192[.]0[.]2[.]7\nDate: 2027-01-01 13:00 +03:00\n")
	const guessed, spam = "plain guessing; 192.0.2.7 2026-12-31 23:59:50 to 00:00:10 in some zone", "arf mail; 192.0.2.7 2027-01-01 10:00:00"
	return map[string][2]string{
		"a log without year and zone": {log, guessed},
		"in UTF-16":                   {utf16, guessed},
		"in an unnamed code page":     {"Gr\xfc\xdfe\n" + strings.ReplaceAll(log, "from ", "from\xa0"), guessed},
		"with its zone":               {"Note: Local timezone is +0100 (CET)\r\n" + log, "plain guessing; 192.0.2.7 2026-12-31 22:59:50 to 23:00:10"},
		"with two zones":              {"timezone: +0100\nall times are in UTC\n" + log, guessed},
		"a firewall, with the victim": {"DoS\n2027-01-01T10:00:00Z SRC=192.0.2.7 DST=203.0.113.1 SPT=1 DPT=80",
			"plain flood port 80; 192.0.2.7 2027-01-01 10:00:00; 203.0.113.1 2027-01-01 10:00:00"},
		"a web server":       {`192.0.2.7:4711 - - [01/Jan/2027:11:00:00 +0100] "GET /"`, "plain other; 192.0.2.7 2027-01-01 10:00:00"},
		"an ambiguous date":  {"192.0.2.7 at 01/02/2027 10:00 UTC", "plain other; 192.0.2.7"},
		"twelve hours":       {"192.0.2.7 at 2027-01-01 10:00 PM", "plain other; 192.0.2.7 2027-01-01 22:00:00 in some zone"},
		"an offset in hours": {"192.0.2.7 at 2027-01-01 10:00 GMT+1", "plain other; 192.0.2.7 2027-01-01 09:00:00"},
		"names of hosts":     {"7.2.0.192.in-addr.arpa host-192.0.2.7.example.net 10:00:00 aa:bb:cc:dd:ee:ff", "plain other"},
		"KOI8-R from a mail server": {"From desk@example.net  Fri Jan  1 10:00:00 2027\nFrom: desk@example.net\nContent-Type: text/plain; charset=koi8-r\n" +
			"Content-Transfer-Encoding: base64\n\n" + base64.StdEncoding.EncodeToString([]byte(koi8)), "plain scan; 192.0.2.7 2027-01-01 10:00:00"},
		"HTML": {"From: a@example.net\nContent-Type: text/html\n\n<script>198.51.100.1</script><tr><td>phishing</td><td>192.0.2.7</td></tr>",
			"plain phishing; 192.0.2.7"},
		"XARF 4":           {json4, "xarf4 guessing port 22; 2001:db8::7 2027-01-01 10:00:00"},
		"XARF 4 in a mail": {multipart("a", "Content-Type: application/json\n\n"+json4), "xarf4 guessing port 22; 2001:db8::7 2027-01-01 10:00:00"},
		"XARF 3": {"\ufeff" + `{"Version":"3","Report":{"ReportType":"PortScan","Date":"2027-01-01T10:00:00Z","SourceIp":"192.0.2.7"}}`,
			"xarf3 scan; 192.0.2.7 2027-01-01 10:00:00"},
		"ARF":                  {arf("Source-IP: 192.0.2.7\nArrival-Date: Fri, 1 Jan 2027 11:00:00 +0100", "X: y"), spam},
		"ARF with a zone name": {arf("Received-Date: Fri, 1 Jan 2027 02:00:00 PST", "Received: from x (x [192.0.2.7])"+hop), spam},
		"ARF, forwarded": {multipart("b", "\nPlease look.",
			"Content-Type: message/rfc822\n\n"+arf("", "Received: from x ([192.0.2.7])"+hop)), spam},
		"a forged greeting":       {arf("", "Received: from 198.51.100.9 (EHLO 198.51.100.9) (192.0.2.7)"+hop), spam},
		"a forged greeting, Exim": {arf("", "Received: from [192.0.2.7] (helo=[198.51.100.9])"+hop), spam},
		"only a greeting":         {arf("", "Received: from [198.51.100.9]"+hop+"\nReceived: from x ([198.51.100.9])"+hop), "arf mail"},
		"forged lines further down": {arf("", "Received: from a ([10.0.0.1])"+hop+"\nReceived: from x ([192.0.2.7])"+hop+
			"\nReceived: from y ([198.51.100.9])"+hop), spam},
	}
}

func TestWhatReportsClaim(t *testing.T) {
	for name, sample := range samples() {
		r, err := Read([]byte(sample[0]), today())
		if err != nil || summary(r) != sample[1] || strings.Contains(r.Text, "SECRET") || strings.Contains(r.Text, "Blame") {
			t.Errorf("%s: %s (%v), with the text %q\nwant %s", name, summary(r), err, r.Text, sample[1])
		}
	}
}

func TestLimits(t *testing.T) {
	for _, report := range []string{" \n", strings.Repeat("x", MaxBytes+1)} {
		if _, err := Read([]byte(report), today()); err == nil {
			t.Errorf("%d bytes were taken", len(report))
		}
	}
	nested := log
	for range 1000 {
		nested = "From: a@example.net\nContent-Type: message/rfc822\n\n" + nested
	}
	for _, report := range []string{nested, strings.Repeat("192.0.2.77 ", 1_000_000)} {
		if r, err := Read([]byte(report), today()); err != nil || len(r.Text) > maxText || len(r.Mentions) > 1 {
			t.Errorf("%d bytes of text, %v, %v", len(r.Text), r.Mentions, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	for _, sample := range samples() {
		f.Add([]byte(sample[0]))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, _ := Read(data, today()); !utf8.ValidString(r.Text + r.Subject + r.Sender) {
			t.Errorf("%+v", r)
		}
	})
}
