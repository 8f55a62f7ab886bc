package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

// blockWide blocks a prefix that has more addresses than one block may touch by default. Such a block ends by itself, unless somebody
// confirms it in time. blockWide returns the id of the block, and leaves the dialog open.
func (b *tab) blockWide(wide, within string) string {
	b.t.Helper()
	b.press("b")
	b.write("#block-target", wide)
	b.until("the prefix is offered", `document.querySelector('#target-hits [role=option][aria-selected=true]')`)
	b.press(kb.Enter)
	b.until("it is refused as too wide", `document.querySelector('[data-refused=too_many]')`)
	b.until("the button says why it can't be used",
		`[...document.querySelectorAll('dialog footer button')].some(e => e.textContent.trim() === 'Block now' && e.getAttribute('aria-disabled') === 'true' && e.title.includes('65536'))`)
	b.until("it says so in plain words",
		fmt.Sprintf(`(s => s.startsWith('%s touches 262144 addresses') && s.includes('auto-revert') && !s.includes('confirm_within'))(document.querySelector('[data-refused]').innerText)`, wide))
	b.choose("#b-confirm", within)
	b.click("Block now")
	b.until("it is in force, and waits for a confirmation",
		`document.querySelector('dialog [data-receipts=complete]') && document.querySelector('dialog [data-confirm]')`)
	var id string
	b.js(`document.querySelector('dialog [data-confirm]').dataset.confirm`, &id)
	return id
}

// choose picks an option of a select by its value.
func (b *tab) choose(selector, value string) {
	b.t.Helper()
	b.until("there is a choice "+value, fmt.Sprintf(`[...document.querySelector(%[1]s)?.options ?? []].some(o => o.value === %[2]s)`,
		quote(selector), quote(value)))
	b.js(fmt.Sprintf(`(() => { const e = document.querySelector(%s); e.value = %s; e.dispatchEvent(new Event('change', {bubbles: true})); return true })()`, quote(selector), quote(value)), new(bool))
}

// left is an expression: how many seconds the countdown shows, -1 without one.
const left = `(() => { const m = document.querySelector('[data-confirm]')?.innerText.match(/(?:(\d+) min)?\s*(?:(\d+) s)?\./); return m ? 60 * (m[1] ?? 0) + 1 * (m[2] ?? 0) : -1 })()`

func state(t *testing.T, l *rig.Rig, id string) client.Block {
	t.Helper()
	x, err := l.Clients["node-3"].Block(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	return x
}

// TestSlowAWideBlockIsConfirmedOrTakenBack makes two wide blocks. One is confirmed by a colleague, after a countdown on both pages, and
// stays. Nobody confirms the other: it goes from every kernel, and the page says so.
func TestSlowAWideBlockIsConfirmedOrTakenBack(t *testing.T) {
	l := lab(t)
	alone := open(t, l, "node-2")
	alone.login("operator")
	forgotten := alone.blockWide("100.68.0.0/14", "30s")
	at := state(t, l, forgotten).ConfirmBy

	b, colleague := open(t, l, "node-1"), open(t, l, "node-2")
	b.login("operator")
	colleague.login("operator")
	confirmed := b.blockWide("100.64.0.0/14", "10m")
	var first, later int
	deadline := state(t, l, confirmed).ConfirmBy
	remaining := time.Until(deadline)
	b.js(left, &first)
	if least := time.Until(deadline); first < int(least.Seconds())-1 || first > int(remaining.Seconds())+1 {
		t.Errorf("the countdown shows %d s, but %s are left", first, least)
	}
	b.until("it counts down", fmt.Sprintf(`%s < %d`, left, first))
	colleague.visit("/blacklist/" + confirmed)
	colleague.until("the colleague sees the countdown", left+" > 0")
	if colleague.js(left, &later); later > first {
		t.Errorf("the countdown of the colleague shows %d s, more than the %d s that the first page showed earlier", later, first)
	}
	colleague.click("Confirm")
	for _, x := range []*tab{b, colleague} {
		x.until("nothing is asked any more", `!document.querySelector('[data-confirm]')`)
	}

	alone.until("it says that the block has ended by itself", fmt.Sprintf(`document.querySelector('dialog [data-taken-back=%s]')`, forgotten))
	if early := time.Until(at); early > 0 {
		t.Errorf("%s before the time to confirm is over, the page already says that the block has ended", early)
	}
	alone.until("it is out of every kernel", `document.querySelector('dialog [data-receipts=complete]')?.dataset.over`)
	for _, n := range l.Nodes() {
		if x := l.Ruleset(t, n.Name); strings.Contains(x, "100.68.0.0") || !strings.Contains(x, "100.64.0.0") {
			t.Errorf("the kernel of %s should have the confirmed block, and not the one that nobody confirmed", n.Name)
		}
	}
	alone.click("Close")
	alone.visit("/blacklist/" + forgotten)
	alone.until("its page says so too", `document.querySelector('main [data-taken-back]') && !document.querySelector('[data-confirm]')`)
	if x := state(t, l, confirmed); x.State != "active" || !x.ConfirmBy.IsZero() {
		t.Errorf("the confirmed block is %s, to be confirmed by %s", x.State, x.ConfirmBy)
	}
	for _, x := range []*tab{alone, b, colleague} {
		x.quiet()
	}
}
