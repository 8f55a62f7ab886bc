package browser

import (
	"context"
	"testing"

	"github.com/palisade/palisade/httpapi/client"
)

// TestSlowContactData enters a customer's name, finds it elsewhere on the page, and erases it.
func TestSlowContactData(t *testing.T) {
	l := lab(t)
	t.Cleanup(func() { // other tests use the fleet, too
		if err := l.Call(context.WithoutCancel(t.Context()), "node-1", "PUT", "/v1/accounts/c-77", map[string]any{}, nil); err != nil {
			t.Error(err)
		}
	})
	l.Block(t, "node-1", client.Target{Account: "c-77"})
	b := open(t, l, "node-1")
	b.login("operator")
	b.visit("/accounts/c-77")
	b.click("Change contact data")
	b.write("#contact-name", "<b>Quux</b> GmbH")
	b.write("#contact-email", "office@example.net")
	b.click("Save")
	b.until("the title has the name", says("h1", "<b>Quux</b> GmbH"))
	b.until("the address is shown", says("[data-contact]", "office@example.net"))
	b.size(360, 740, true)
	b.fits("the account", 360)
	b.size(1440, 900, false)

	b.visit("/blacklist?search=quux")
	b.until("the block has the name", says(`main a[href="/accounts/c-77"]`, "Quux"))
	b.press("b")
	b.write("#block-target", "quux")
	b.until("the account is offered, but not selected", says("#target-hits [role=option][aria-selected=false]", "c-77"))
	b.click("Cancel")

	b.visit("/accounts/c-77")
	b.click("Erase")
	b.confirm("Erase")
	b.until("the name is gone", `!document.querySelector('main').innerText.includes('Quux')`)
	b.quiet()

	b.click("Edit")
	b.write("#a-note", "mine")
	callAPI(t, l, "PUT", "/v1/accounts/c-77", map[string]string{"note": "a colleague's"})
	b.click("Save")
	b.until("the first note is refused", `document.querySelector('dialog[open] .notice.bad')`)
}
