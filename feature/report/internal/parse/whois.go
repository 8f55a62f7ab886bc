package parse

import "regexp"

var (
	whoisRecord = regexp.MustCompile(`(?im)^[> \t]*(?:inet6?num|netrange|netname|aut-num|route6?|nic-hdl|mnt-by|orgname|registrar|` +
		`domain name|nserver):`)
	whoisDate = regexp.MustCompile(`(?im)^[> \t]*(?:created|changed|last[ -](?:modified|updated?)|regdate|updated|registered|expires|` +
		`paid-till|free-date|(?:creation|updated|registration|[a-z ]{0,30}expir\w+) date|last update of whois database)(?: on)?:.*`)
)

// withoutWhoisDates removes the dates of the whois records that a report quotes. They say when a network or domain was registered, not when
// the abuse happened.
func withoutWhoisDates(text string) string {
	if !whoisRecord.MatchString(text) {
		return text
	}
	return whoisDate.ReplaceAllStringFunc(text, func(line string) string {
		if len(addressesIn(line)) > 0 {
			return line
		}
		return ""
	})
}
