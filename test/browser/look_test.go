package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

// TestSlowBlocksAreReadAtAGlance checks the layout of the pages Blocks and VMs, wide and narrow, in both languages.
func TestSlowBlocksAreReadAtAGlance(t *testing.T) {
	l := lab(t)
	for _, r := range []client.BlockRequest{
		{Target: client.Target{VM: "guest1"}, Reason: "unpaid", Note: "second reminder sent", Duration: "23h59m"},
		{Target: client.Target{VM: "guest2"}, Reason: "maintenance", Direction: "out"},
		{Target: client.Target{Prefix: "203.0.113.0/28"}, Reason: "attack", Duration: "59m"},
	} {
		if _, err := l.Clients["node-1"].AddBlock(t.Context(), r, rig.InForce()); err != nil {
			t.Fatal(err)
		}
	}
	b := open(t, l, "node-1")
	b.login("operator")
	const stateBadge = `document.querySelector('tr[data-block] .badge.blocked')`
	for _, language := range []string{"en", "ru"} {
		b.js(fmt.Sprintf(`(localStorage.setItem('lang', %q), true)`, language), new(bool))
		for _, width := range []int64{1280, 360} {
			b.size(width, 740, width < 500)
			b.go_("/blacklist")
			b.until("no row repeats that it is active", `document.querySelectorAll('tr[data-block]').length === 3 && !`+stateBadge)
			b.until("there is one row of tabs",
				`new Set([...document.querySelectorAll('#main nav a')].map(e => e.getBoundingClientRect().top)).size === 1`)
			b.until("no time is wrapped or clipped", `[...document.querySelectorAll('tr[data-block] time')].every(e =>
				e.getClientRects().length === 1 && e.getBoundingClientRect().right <= e.closest('td').getBoundingClientRect().right)`)
			b.choose("#block-state", "all")
			b.until("among all blocks, the state is shown", stateBadge)
			b.visit("/vms?search=guest") // other tests leave VMs in the shared fleet that do not run
			b.until("cut off has a background, and running has none", `['[data-restriction=full]', '.c-state > .badge']
				.map(s => document.querySelector(s)).map(e => e && getComputedStyle(e).backgroundColor !== 'rgba(0, 0, 0, 0)').join() === 'true,false'`)
		}
	}
}

// TestSlowAPhoneLeadsFromTheFiguresToABlock goes through the figures of the overview, the tabs, the folded filters, and the headers of a VM
// and an account.
func TestSlowAPhoneLeadsFromTheFiguresToABlock(t *testing.T) {
	l := lab(t)
	l.Block(t, "node-1", client.Target{VM: "guest1"})
	b := open(t, l, "node-1")
	b.login("operator")
	b.size(360, 740, true)
	b.until("the figures count blocks and nodes", says("[data-figure=blacklist] strong", "1")+" && "+says("[data-figure=nodes]", "3/3"))
	var faces int
	if b.js(`document.fonts.load('1em Inter', 'aя').then(loaded => loaded.length)`, &faces); faces != 2 {
		t.Errorf("a Latin and a Cyrillic letter load %d subsets of the font, want 2", faces)
	}

	const filtersShown = `document.querySelector('[role=search] select')?.checkVisibility()`
	b.clickOn(`nav.bottom a[href="/incidents"]`)
	b.until("the filters are folded", button("Filters")+" && "+filtersShown+" === false")
	b.click("Filters")
	b.until("the filters are shown", filtersShown)
	b.visit("/vms?search=guest&blocked=true")
	b.until("a folded filter that is set is counted", says("[role=search] [aria-expanded=false]", "Filters 1"))

	for path, name := range map[string]string{"/vms/" + id(t, l, "guest2"): "guest2", "/accounts/newcomer": "newcomer"} {
		b.visit(path)
		b.until("the header has the name and facts", says("[data-page-header] h1", name)+` && document.querySelector('[data-key-facts] dd')`)
		b.fits(path, 360)
		b.click("Block " + name)
		b.until("the dialog has the subject of the page", says("dialog [data-target]", name))
		b.press(kb.Escape)
		b.until("the dialog is closed", `!document.querySelector('dialog[open]')`)
	}
	b.quiet()
}
