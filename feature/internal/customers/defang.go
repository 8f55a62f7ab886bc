package customers

import (
	"net/url"
	"strings"
	"unicode"

	"github.com/palisade/palisade/fsm"
)

// maxURLBytes keeps MaxPages URLs within one chat message.
const maxURLBytes = 300

// PagesOf returns the pages that a case asks the customer to remove, written so that no mail program or chat makes a link of them.
func PagesOf(view *fsm.View, id string) (out []string) {
	pages, _ := KindPages.Get(view, id)
	for _, u := range pages.URLs[:min(len(pages.URLs), MaxPages)] {
		out = append(out, defang(u))
	}
	return out
}

// defang writes a URL as abuse desks do: hxxps[:]//example[.]com. Characters that are markup in chats, or invisible, are percent-encoded.
func defang(address string) string {
	if rest, found := strings.CutPrefix(address, "http"); found && strings.HasPrefix(strings.TrimPrefix(rest, "s"), ":") {
		address = "hxxp" + rest
	}
	var out strings.Builder
	for _, r := range address {
		switch {
		case out.Len() >= maxURLBytes:
			return out.String() + "…"
		case strings.ContainsRune(".:@", r):
			out.WriteString("[" + string(r) + "]")
		case unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("/?#%", r):
			out.WriteRune(r)
		default:
			out.WriteString(url.PathEscape(string(r)))
		}
	}
	return out.String()
}
