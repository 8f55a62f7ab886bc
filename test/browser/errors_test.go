package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

// errorAt is a JavaScript expression: a control has the focus, is invalid, and is described by an alert in its field that has a text.
func errorAt(control, text string) string {
	return fmt.Sprintf(`(c => c && c === document.activeElement && c.ariaInvalid === 'true' &&
		(e => e?.role === 'alert' && c.closest('.field').contains(e) && e.innerText.includes(%s))
		(document.getElementById(c.getAttribute('aria-describedby').split(' ')[0])))(document.querySelector(%s))`, quote(text), quote(control))
}

// whyDisabled is a JavaScript expression: the open dialog shows on the screen why its button is disabled.
func whyDisabled(text string) string {
	return says("dialog footer .why-not", text) + ` && (r => r.width > 100 && r.top > 0 && r.bottom < innerHeight)
		(document.querySelector('dialog footer .why-not').getBoundingClientRect())`
}

func TestSlowErrorsAreAtTheirFields(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.login("admin")
	b.visit("/settings")
	b.replace("#s-forget", "soon")
	b.press(kb.Enter)
	b.until("the field has the error", errorAt("#s-forget", "soon")+` && document.querySelectorAll('main [role=alert]').length === 1`)
	b.write("#s-forget", "er")
	b.until("typing removes it", `!document.querySelector('main [role=alert], main [aria-invalid=true]')`)
	b.click("Discard changes")
	b.replace("#s-addr", "99999999999999999999")
	b.press(kb.Enter)
	b.until("a number beyond its type has the field's label", errorAt("#s-addr", ": enter a smaller number"))
	b.click("Discard changes")

	b.size(360, 740, true)
	b.visit("/apps")
	b.click("Run an app")
	b.until("a phone shows why the button is disabled", whyDisabled("Choose a file."))
	b.write("#a-folders", "/data")
	b.replace("#a-backs", "2")
	b.until("the form's own objection is at its field", says(".field:has(#a-backs[aria-invalid=true])", "has one replica"))
	b.click("Cancel")
	b.size(1280, 900, false)
	b.emptyABlockedList(l)
	b.quiet()
}

// emptyABlockedList checks that advice names only what the form has, and that downloads of the list succeed or say that they failed.
func (b *tab) emptyABlockedList(l *rig.Rig) {
	b.t.Helper()
	const entry = "198.51.100.77"
	if _, err := l.Clients["node-1"].PutList(b.t.Context(), "emptied", strings.NewReader(entry), client.ListPut{}); err != nil {
		b.t.Fatal(err)
	}
	block, _ := l.Block(b.t, "node-1", client.Target{List: "emptied"})
	b.t.Cleanup(func() {
		callAPI(b.t, l, "DELETE", "/v1/blocks/"+block.ID, nil)
		callAPI(b.t, l, "DELETE", "/v1/lists/emptied", nil)
	})
	b.visit("/lists/emptied")
	b.until("the page says why the list can't be deleted", `document.querySelector('main .title .why-not')?.checkVisibility()`)
	if got := b.saved("Download"); !strings.Contains(got, entry) {
		b.t.Errorf("the file has %q", got)
	}
	b.js(`(document.querySelector('a[download]').href = '/v1/lists/gone/entries', true)`, new(bool))
	b.click("Download")
	b.until("a refused download is reported", says(".toasts", `The file was not downloaded. There is no list "gone"`))

	b.click("Add or remove")
	b.write("#p-rm", entry+" typo")
	b.click("Save")
	b.until("a wrong entry is named at its field", says(".field:has(#p-rm) [role=alert]", "typo"))
	b.replace("#p-rm", entry)
	b.click("Save")
	b.until("the advice names the checkbox", says("dialog [role=alert]", "with “Save anyway”")+" && !"+says("dialog", "force"))
	b.clickOn("#p-force")
	b.click("Save")
	b.until("the list is emptied", noDialog+" && "+says("main", "The list is empty"))
}
