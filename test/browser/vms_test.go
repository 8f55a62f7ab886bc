package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/httpapi/client"
)

// TestSlowACustomerCallsAtNight searches for the address that a customer names. The VM's page must say which block cuts it off, who added
// the block and why, and lift it with two clicks. Then two VMs are blocked together from the table.
func TestSlowACustomerCallsAtNight(t *testing.T) {
	l := lab(t)
	var made client.Block
	body := map[string]any{"target": map[string]string{"vm": "guest3"}, "reason": "abuse", "note": "report 4712"}
	if err := l.Call(t.Context(), "node-1", "POST", "/v1/blocks", body, &made); err != nil {
		t.Fatal(err)
	}
	b := open(t, l, "node-2")
	b.login("operator")
	b.job("to say why a server is down", 0, func() {
		b.press("/")
		b.write("#search", address(t, l, "guest3"))
		b.until("the VM is found", says("#search-hits [role=option][aria-selected=true]", "guest3"))
		b.press(kb.Enter)
		b.until("the page says that it is cut off", `document.querySelector('h1 [data-restriction=full]')`)
		for _, what := range []string{"for abuse", "report 4712", "by init"} {
			b.until("the page says "+what, says("[data-verdict]", what))
		}
	})
	b.job("to unblock it", 2, func() {
		b.click("Unblock " + made.ID)
		b.confirm("Unblock")
		b.until("it is out of every kernel", `document.querySelector('dialog [data-receipts=complete][data-over]')`)
	})
	b.click("Close")

	b.job("to block two VMs of the table", 5, func() {
		b.click("VMs")
		b.tick("Select guest1")
		b.tick("Select guest4")
		b.click("Block 2")
		b.until("both are in the dialog", `document.querySelector('dialog [data-chosen="2"]')`)
		b.click("Block 2 now")
		b.until("both are blocked", `document.querySelector('dialog [data-several="2"]')`)
	})
	b.click("Close")
	row := `[...document.querySelectorAll('.scroller .r')].some(e => e.innerText.includes(%s) && e.querySelector('[data-restriction=full]'))`
	b.until("the table says so", fmt.Sprintf(row, quote("guest1"))+" && "+fmt.Sprintf(row, quote("guest4")))
	b.quiet()
}
