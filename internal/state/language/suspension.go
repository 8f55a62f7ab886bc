package language

import (
	"strings"

	"github.com/palisade/palisade/fsm"
)

// Suspension is what visitors of a redirected VM or app read.
type Suspension struct{ Title, Text, Link, Language string }

// SuspensionFor returns the page for a block with a reason, in the language of an account, which may be "". The title, text and link in
// the fleet's settings usually ask for payment, so they apply only to unpaid bills and to reasons that have no text.
func SuspensionFor(view *fsm.View, account, reason string) Suspension {
	const other = "other"
	t := ForAccount(view, account)
	if reason == "traffic" {
		reason = "quota"
	}
	if t.Text("suspension_text_"+reason) == "" {
		reason = other
	}
	page := Suspension{Title: t.Text("suspension_title_" + reason), Text: t.Text("suspension_text_" + reason), Language: t.Tag()}
	if reason != fsm.ReasonUnpaid && reason != other {
		return page
	}
	settings, defaults := view.Settings(), fsm.DefaultSettings()
	if settings.RedirectTitle != defaults.RedirectTitle && settings.RedirectTitle != "" {
		page.Title = settings.RedirectTitle
	}
	if settings.RedirectText != defaults.RedirectText {
		page.Text = settings.RedirectText
	}
	page.Link = settings.RedirectLink
	site, _ := Sites.Get(view, SiteID)
	if page.Link == "" && reason == fsm.ReasonUnpaid && !strings.Contains(site.PayURL, "{account}") { // visitors must not learn the account
		page.Link = site.PayURL
	}
	return page
}
