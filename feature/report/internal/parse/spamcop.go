package parse

import (
	"regexp"
	"strings"
	"time"
)

// SpamCop reports a site that spam links to in a paragraph of its text, also in ARF, whose Source-IP remains the sender of the spam:
//
//	Spamvertised web site: URL
//	https://www.spamcop.net/w3m?i=ID
//	URL is ADDRESS; TIME
//
// The spammer has written the URL, the subject after SpamCop's id, and the pasted mail. So none of them is searched for addresses.
var (
	siteParagraph  = regexp.MustCompile(`(?m)^[> ]*Spamvertised web site:.*(?:\n[> ]*[^>\s].*)*`)
	siteAddress    = regexp.MustCompile(`(?s).*\sis\s+(\S+);(.*)`)                   // the last one, which follows the URL
	spamCopSubject = regexp.MustCompile(`(?s)\[SpamCop \((?:([\da-f.:]+)\) id:)?.*`) // its group is the sender of the spam
)

const pastedSpam = "[ Offending message ]"

// ownWords returns a subject without what filters and spammers have written.
func ownWords(subject string) string {
	return spamCopSubject.ReplaceAllString(withoutFilterTags(subject), "[SpamCop ($1)]")
}

// cutSites returns a text without SpamCop's paragraphs about advertised sites, and without the spam that it pastes.
func cutSites(text string) (rest string, paragraphs []string) {
	text, _, _ = strings.Cut(text, pastedSpam)
	return siteParagraph.ReplaceAllString(text, "Advertised in spam"), siteParagraph.FindAllString(text, -1)
}

// addSites adds the sites that SpamCop's paragraphs name, one for each address.
func (r *Report) addSites(paragraphs []string, now time.Time) {
	var sites Report
	for _, paragraph := range paragraphs {
		match := siteAddress.FindStringSubmatch(paragraph)
		if match == nil || len(addressesIn(match[1])) != 1 {
			r.UnresolvedSite = true
			continue
		}
		m := Mention{Address: addressesIn(match[1])[0]}
		if at, timed := stampIn(match[2], now, zone{}); timed {
			m.add(at)
		}
		sites.merge(m)
	}
	r.Sites, r.Cut = append(r.Sites, sites.Mentions...), r.Cut || sites.Cut
}
