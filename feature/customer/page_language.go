package customer

import (
	"cmp"
	"net/http"
	"slices"

	bcp47 "golang.org/x/text/language"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// chooseLanguage takes the visitor's choice, else the language of the account's mails, else the browser's. account is "" if the link is
// not valid; then the browser comes before the hoster's default.
func (d *document) chooseLanguage(view *fsm.View, r *http.Request, account string) {
	tags := language.Tags(view)
	chosen, _ := language.ParseTag(r.URL.Query().Get("lang")) // a wrong one is ignored
	if account != "" {
		chosen = cmp.Or(chosen, shared.ProfileOf(view, account).Language, d.Site.Language)
	}
	d.Texts = language.For(view, cmp.Or(chosen, browserLanguage(r, tags), d.Site.Language))
	for _, tag := range tags {
		if tag != d.Tag() {
			d.OtherLanguages = append(d.OtherLanguages, language.For(view, tag))
		}
	}
}

// browserLanguage returns the first of the browser's languages that has texts, or "".
func browserLanguage(r *http.Request, tags []string) string {
	accepted, _, _ := bcp47.ParseAcceptLanguage(r.Header.Get("Accept-Language"))
	for _, a := range accepted {
		tag, _ := language.ParseTag(a.String())
		if base, _ := a.Base(); slices.Contains(tags, tag) || slices.Contains(tags, base.String()) {
			return tag
		}
	}
	return ""
}
