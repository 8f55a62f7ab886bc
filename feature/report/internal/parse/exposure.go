package parse

import (
	"regexp"
	"slices"
	"strings"
)

// An exposure is a service that is reachable or vulnerable, but is not said to have done anything. It opens no case. Keywords can't rule
// out a complaint, so a person still reads the mail unless it is Report.Routine.
var (
	exposureWords = regexp.MustCompile(`(?i)\b(?:accessible|exposed|vulnerable|open|offene?|verwundbare)\b[\w ./-]{0,30}\b` +
		`(?:ports?|services?|servers?|resolvers?|dienste?|ssh|rdp|vnc|telnet|ftp|smb|snmp|ntp|dns|ldap|redis|memcached|mongodb|mysql)\b`)
	// scanFile matches the names of Shadowserver's scan results, such as 2027-01-01-scan6_ssh-example-asn.csv.
	scanFile   = regexp.MustCompile(`\b20\d\d-\d\d-\d\d-scan6?_\w+-\S+\.csv`)
	abuseWords = regexp.MustCompile(`(?i)attack|angriff|abus(?:ed|ing|ive)|flood|scann(?:ed|ing)|illegal|fraud|stolen|court|police|` +
		`complaint|relay|proxy|lawyer|takedown|subpoena`)
	compromiseWords = regexp.MustCompile(`(?i)[ck]ompromi|backdoor|webshell|implant|infect|botnet|hacked|ransom`)
	// ticketWords count only in titles, because harmless texts have them too.
	ticketWords = regexp.MustCompile(`(?i)\b(?:abuse|case|ticket|legal|(?:accessible|exposed) on)\b`)
	// scanSubject matches a whole subject that only names a scan, or an empty one.
	scanSubject    = regexp.MustCompile(`(?i)^(?:(?:shadowserver )?(?:ipv[46] )?(?:accessible|exposed|vulnerable|open) \S+ report)?$`)
	certBundSender = regexp.MustCompile(`(?i)@reports\.cert-bund\.de>?\s*$`)
)

func allegesAbuse(text string) bool {
	return abuseWords.MatchString(text) || compromiseWords.MatchString(text) || len(kindsIn(text)) > 0
}

func isExposureTitle(title string) bool {
	return scanFile.MatchString(title) || exposureWords.MatchString(title) && !allegesAbuse(title) && !ticketWords.MatchString(title)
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

// isRoutineScan reports whether a mail has nothing but tables, or tables and the standard text of a known scanner. Forging a scanner's
// address only keeps the forger's own mail from being read.
func (c *content) isRoutineScan(subject, prose string, all *tables) bool {
	if all.rows == 0 || c.enclosed != nil || slices.ContainsFunc(c.attachments, func(a Attachment) bool { return a.Unread != "" }) {
		return false
	}
	headings := map[string]bool{}
	for _, t := range all.headings {
		headings[strings.TrimSpace(t.heading)] = true
	}
	from := c.header.Get("From")
	byScanner := (shadowserverSender.MatchString(from) || certBundSender.MatchString(from)) && !c.header.Has("In-Reply-To")
	for line := range strings.Lines(prose) {
		line = strings.TrimSpace(line)
		if line == "" || headings[line] {
			continue
		}
		if !byScanner || compromiseWords.MatchString(line) {
			return false
		}
	}
	return byScanner && !allegesAbuse(subject) || scanSubject.MatchString(subject)
}
