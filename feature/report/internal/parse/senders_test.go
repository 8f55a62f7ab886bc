package parse

import (
	"testing"
	"time"
)

func csvMail(from, subject, name, rows string) string {
	return "From: " + from + "\nSubject: " + subject + "\nContent-Type: text/csv; name=\"" + name + "\"\n\n" + rows
}

func TestTimesOfLargeSenders(t *testing.T) {
	const (
		rows  = "timestamp,src_ip\n2027-01-01 10:00:00,192.0.2.7"
		dump  = " IP 192.0.2.7.53 > 198.51.100.4.80: UDP"
		whois = "\nnetname: EXAMPLE\ncreated: 2011-03-04T05:06:07Z\nlast-modified: 2020-03-04T05:06:07Z\nRegDate: 2009-01-02\n"
	)
	want := time.Date(2027, 1, 1, 10, 0, 0, 0, time.UTC)
	for _, report := range []string{
		csvMail("Reports <a@shadowserver.org>", "Report", "a.csv", rows),
		csvMail("a@cert.example", "Shadowserver report", "a.csv", rows),
		csvMail("a@cert.example", "Report", "2027-01-01-event4_honeypot_brute_force-x-asn.csv", rows),
		csvMail("a@cert.example", "Shadowserver report", "a.csv", "timestamp (CET),src_ip\n2027-01-01 11:00:00,192.0.2.7"),
		"2027.01.01 11:00:00 CET 192.0.2.7:4711 198.51.100.4:7003 UDP 42 ATTACK:UDP",
		"The timestamps (first column) are UTC.\n2027-01-01 10:00:00" + dump,
		"Time Range (UTC), IP Address, Reason\n2027-01-01 10:00:00, 192.0.2.7, login attempts",
		"You run an open resolver at IP address 192.0.2.7.\n2027-01-01 10:00:00 UTC" + dump,
		"Source IP: 192.0.2.7\nTime: 2027-01-01T10:00:00Z" + whois,
		"Source IP: 192.0.2.7\nCreated: 2027-01-01T10:00:00Z",
	} {
		if m := mustRead(t, report).Mentions[0]; !m.First.Equal(want) || !m.Last.Equal(want) || m.NoZone || m.Victim {
			t.Errorf("%q: %+v", report, m)
		}
	}
	if m := mustRead(t, csvMail("a@notshadowserver.org", "Report", "a.csv", rows)).Mentions[0]; !m.NoZone {
		t.Errorf("another sender's zone was guessed: %+v", m)
	}
	if r := mustRead(t, "Source IP: 192.0.2.7"+whois); !r.Mentions[0].First.IsZero() || !r.EarliestDate.IsZero() {
		t.Errorf("a whois date became the time of the abuse: %+v", r)
	}
	if !mustRead(t, "There was an attack on your open resolver 192.0.2.7").Mentions[0].Victim {
		t.Error("an attacked resolver became the offender")
	}
}
