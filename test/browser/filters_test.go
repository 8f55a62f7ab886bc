package browser

import (
	"reflect"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

func TestSlowAddressesAreKeptFromOneVM(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.login("operator")
	b.visit("/vms/" + id(t, l, "guest1"))
	b.click("Keep addresses out")
	b.write("#filter-addresses", "203.0.113.300")
	b.click("Save")
	b.until("a wrong address is named", says("dialog [role=alert]", "203.0.113.300"))
	b.replace("#filter-addresses", "203.0.113.7 "+longAddress)
	b.checkLayout("filters-dialog")
	b.click("Save")
	b.until("the block is listed", noDialog+" && "+says("[data-filters]", "no packets from 203.0.113.7"))

	b.click("Open ports only to addresses")
	b.write("#filter-addresses", "192.0.2.0/24")
	b.write("#filter-ports", "tcp/22"+kb.Enter)
	b.until("the VM has both, and is online", noDialog+" && "+says("[data-filters]", "tcp/22 open only to 192.0.2.0/24")+
		` && document.querySelector('[data-filters="2"]') && document.querySelector('[data-verdict=online]')`)
	b.checkLayout("filters")

	both := blocks(t, l, "active")
	first := both[0]
	b.click("Unblock " + first)
	b.confirm("Unblock")
	b.until("every node has lifted it", `document.querySelector('dialog [data-receipts=complete]')`+
		` && document.querySelector('[data-filters="1"]')`)
	b.click("Close")
	b.click("Blocks")
	b.until("the list does not show the VM as blocked", says("main table", "traffic to")+" && "+says("main table", "open only to"))
	b.checkLayout("filters-blocks")

	b.visit("/blacklist?state=lifted")
	b.click("Block again: " + first)
	b.until("the form has the lifted block", says("dialog", "guest1")+` && document.querySelector('#filter-addresses').value`)
	b.checkLayout("filters-again")
	b.click("Save")
	b.until("the dialog is closed", noDialog)
	lifted, again := state(t, l, first), state(t, l, blocks(t, l, "active", both...)[0])
	if again.Target != lifted.Target || !reflect.DeepEqual(again.Terms, lifted.Terms) {
		t.Errorf("%+v was blocked again as %+v", lifted, again)
	}
}
