package parse

import "testing"

func TestOnlyHarmlessReportsAreExposures(t *testing.T) {
	const from, rows, scan = "a@example.net", "ip,port,tag\n192.0.2.7,22,ssh", "2027-01-01-scan6_ssh-x-asn.csv"
	mail := func(subject, body string) string { return "From: " + from + "\nSubject: " + subject + "\n\n" + body }
	for want, reports := range map[bool][]string{
		true: {
			csvMail(from, "Report", scan, rows),
			csvMail(from, "IPv6 Accessible SSH Report", "a.csv", rows),
			mail("Offene DNS-Resolver in AS64496", "They can be abused for DDoS attacks.\n"+rows),
			mail("Exposed Redis server", "It listens on 192.0.2.7."),
			`{"xarf_version":"4.0.0","category":"vulnerability","type":"open_service","source_identifier":"192.0.2.7"}`,
		},
		false: {
			csvMail(from, "Report", scan, rows+"\n192.0.2.7,443,webshell"),
			csvMail(from, "Report", "scan_log.csv", rows),
			csvMail(from, "Open ports", "a.csv", "src_ip,dst_port\n192.0.2.7,22"),
			mail("Open resolver used for an attack", rows),
			mail("Open resolver", "192.0.2.7 has flooded us."),
			mail("Vulnerable server", "It hosts phishing.\n"+rows),
			mail("Open ports", "We also see brute force from 192.0.2.7.\n"+rows),
			mail("Your ticket is still open", "Source IP: 192.0.2.7"),
		},
	} {
		for _, report := range reports {
			if got := mustRead(t, report).Mentions[0].Exposed; got != want {
				t.Errorf("%q: exposed is %t", report, got)
			}
		}
	}
}
