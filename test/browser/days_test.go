package browser

import (
	"github.com/chromedp/chromedp"

	"github.com/palisade/palisade/test/rig"
)

// lookAtDays opens the charts of a fleet whose guests have had traffic. The tab must show the page of bills.
func (b *tab) lookAtDays(l *rig.Rig) {
	const chart = `document.querySelector('[data-days] canvas')`
	b.clickOn("[data-bills] tbody tr:first-of-type button[aria-expanded]")
	b.until("the bill has a chart", chart)
	b.size(1280, 900, false)
	b.until("the chart lets the table shrink with the window",
		`(p => p.scrollWidth <= p.clientWidth)(document.querySelector('[data-days]').closest('table').parentElement)`)
	b.size(1440, 900, false)
	b.clickOn("[data-days] summary")
	b.until("its figures end with the invoice", says("[data-days] table", "Invoice"))
	b.axe(axe(b.t), "the days of a bill")
	b.fitsPhone("the days of a bill")

	link, err := l.OpenCustomerPage(b.t.Context(), l.Guests()[0], "8443") // the guest gets its first owner
	if err != nil {
		b.t.Fatal(err)
	}
	b.visit("/vms/" + l.Guests()[0].VM)
	b.until("the VM's page has a chart", chart+" && "+says("[data-billed]", "of 10 kB on the invoice"))
	b.run("open the customer's page", chromedp.Navigate(link))
	b.until("the customer has a bar for their VM, and none for the other one",
		`document.querySelector('rect.counted:not([height="0"])') && !document.body.innerText.includes('guest2')`)
	b.fitsPhone("the customer's chart")
}
