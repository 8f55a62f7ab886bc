package browser

import (
	"testing"

	"github.com/chromedp/chromedp/kb"
)

// replace types a text over the content of a field.
func (b *tab) replace(selector, text string) {
	b.t.Helper()
	b.until(selector+" is selected", `(f => (f?.select(), f))(document.querySelector(`+quote(selector)+`))`)
	b.write(selector, text)
}

func TestSlowSettingsAreSavedBySection(t *testing.T) {
	l := lab(t)
	original, err := l.Clients["node-1"].Settings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { callAPI(t, l, "PUT", "/v1/settings", original.SettingsRequest) })
	b := open(t, l, "node-1")
	b.login("admin")
	b.click("Settings")
	b.replace("#s-title", "mine")
	b.replace("#s-share", "70")
	theirs := original.SettingsRequest
	theirs.Redirect.Text, theirs.BillingGrace = "theirs", "3d"
	callAPI(t, l, "PUT", "/v1/settings", theirs)
	b.until("an untouched section follows a colleague's change", hasValue("#s-grace", "3d"))
	b.press(kb.Enter)
	b.until("Enter saves", says("body", "Settings saved"))
	b.click("Save")
	b.until("the section that both have changed is refused", says("[data-section=suspension] [role=alert]", "Somebody else"))
	now, err := l.Clients["node-1"].Settings(t.Context())
	if err != nil || now.MinListShare != 70 || now.Redirect != theirs.Redirect {
		t.Errorf("the settings are %+v, %v", now, err)
	}

	b.js(`(history.back(), true)`, new(bool))
	b.confirm("Keep editing")
	b.until("the draft stays", hasValue("#s-title", "mine")+` && location.pathname === '/settings' && !document.querySelector('dialog')`)
	b.click("Nodes")
	b.confirm("Discard and leave")
	b.until("the next page is shown", says("h1", "Nodes"))
	b.quiet()
}
