package parse

import "regexp"

// An exposure is a service that is reachable or vulnerable, but is not said to have done anything. It opens no case, so a report that may
// be about abuse must never match.
var (
	exposureWords = regexp.MustCompile(`(?i)\b(?:accessible|exposed|vulnerable|open|offene?|verwundbare)\b[\w ./-]{0,30}\b` +
		`(?:ports?|services?|servers?|resolvers?|dienste?|ssh|rdp|vnc|telnet|ftp|smb|snmp|ntp|dns|ldap|redis|memcached|mongodb|mysql)\b`)
	// scanFile matches the names of Shadowserver's scan results, such as 2027-01-01-scan6_ssh-example-asn.csv.
	scanFile   = regexp.MustCompile(`\b20\d\d-\d\d-\d\d-scan6?_\w+-\S+\.csv`)
	abuseWords = regexp.MustCompile(`(?i)attack|angriff|abus(?:ed|ing|ive)|flood|scann(?:ed|ing)|illegal|fraud|stolen|court|police|` +
		`complaint|relay|proxy`)
	compromiseWords = regexp.MustCompile(`(?i)[ck]ompromi|backdoor|webshell|implant|infect|botnet|hacked|ransom`)
)

func allegesAbuse(text string) bool {
	return abuseWords.MatchString(text) || compromiseWords.MatchString(text) || len(kindsIn(text)) > 0
}

func isExposureTitle(title string) bool {
	return scanFile.MatchString(title) || exposureWords.MatchString(title) && !allegesAbuse(title)
}

// listsExposure reports whether a row only describes a service. A table with a destination is a traffic log.
func (t *table) listsExposure(row string, kind Kind) bool {
	return t.exposures && t.destination < 0 && t.port < 0 && kind == Other && !compromiseWords.MatchString(row)
}

// markExposures decides whether a plain report is only about exposed services. The text around a table usually warns of possible attacks,
// so there only a complaint about content overrules the title.
func (r *Report) markExposures(rows *tables) {
	exposed := isExposureTitle(r.Subject) && !allegesAbuse(r.Text)
	for i := range r.Mentions {
		r.Mentions[i].Exposed = exposed
	}
	if rows.rows > 0 && (phishingWords.MatchString(r.Text) || copyrightWords.MatchString(r.Text)) {
		for i := range rows.Mentions {
			rows.Mentions[i].Exposed = false
		}
	}
}
