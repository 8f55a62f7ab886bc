package browser

import (
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp/kb"
)

// TestSlowTypedTimesAreInTheBrowsersZone plans a block from the search field. The dialog must show the times that the block then gets.
func TestSlowTypedTimesAreInTheBrowsersZone(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.run("set the zone", emulation.SetTimezoneOverride("Asia/Tokyo"))
	b.login("operator")
	tokyo := time.FixedZone("", 9*3600)
	day := time.Now().In(tokyo).AddDate(0, 0, 3)
	b.write("#search", "block guest2 2 days")
	b.press(kb.Enter)
	b.until("a duration is the end", hasValue("#b-end", "2 days"))
	b.click("Cancel")
	b.write("#search", "block guest2 unpaid 2h")
	b.press(kb.Enter)
	b.until("it counts from now, also for a recipe with a start", hasValue("#b-end", "2h")+" && "+button("Block now"))
	b.click("Cancel")
	b.write("#search", "block guest1 unpaid "+day.Weekday().String()+" 9am")
	b.press(kb.Enter)
	b.until("the start is echoed", says("#b-start-is", "09:00 GMT+9")+` && !document.querySelector('dialog details[open]')`)
	b.clickOn("input[name=end][value=at]")
	b.write("#b-end", "2 da")
	b.until("half a time is refused", says("#b-end-is", "not understood")+` && document.querySelector('dialog footer .main[aria-disabled]')`)
	b.write("#b-end", "ys")
	b.until("the end counts from the start", says("#b-end-is", "09:00 GMT+9"))
	b.clickOn("dialog footer .main:not([aria-disabled])")
	b.until("the block is planned", button("Undo"))
	pending := blocks(t, l, "pending")
	if len(pending) != 1 {
		t.Fatalf("pending are %v, want one block", pending)
	}
	start := time.Date(day.Year(), day.Month(), day.Day(), 9, 0, 0, 0, tokyo)
	if block := state(t, l, pending[0]); !block.StartsAt.Equal(start) || !block.EndsAt.Equal(start.AddDate(0, 0, 2)) {
		t.Errorf("the block lasts from %s to %s, want two days from %s", block.StartsAt, block.EndsAt, start)
	}
	l.Lift(t, "node-1", pending[0])
	b.quiet()
}
