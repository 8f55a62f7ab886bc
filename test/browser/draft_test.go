package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/rig"
)

// endSession ends the tab's session behind its back, and waits for the login form.
func (b *tab) endSession(l *rig.Rig) {
	b.t.Helper()
	var session string
	b.js(`fetch('/v1/whoami').then(r => r.json()).then(who => who.session.id)`, &session)
	if err := l.Clients[b.node].EndSession(b.t.Context(), session); err != nil {
		b.t.Fatal(err)
	}
	b.until("only the login is shown", `document.querySelector('[data-expired]') && !document.querySelector('dialog, nav')`)
}

// secondTab opens a path in another tab that has the same cookies.
func (b *tab) secondTab(path string) *tab {
	b.t.Helper()
	opened := chromedp.WaitNewTarget(b.ctx, func(*target.Info) bool { return true })
	b.run("open a tab", chromedp.Evaluate(`void window.open()`, nil,
		func(p *runtime.EvaluateParams) *runtime.EvaluateParams { return p.WithUserGesture(true) }))
	ctx, cancel := chromedp.NewContext(b.ctx, chromedp.WithTargetID(wait.Receive(b.t, "the new tab", opened)))
	b.t.Cleanup(cancel)
	if err := chromedp.Run(ctx); err != nil { // the tab lives as long as the context of its first call
		b.t.Fatal(err)
	}
	second := &tab{t: b.t, ctx: ctx, node: b.node, base: b.base, nodes: b.nodes}
	second.go_(path)
	return second
}

// loginAgain logs in, and waits for any page.
func (b *tab) loginAgain(user string) {
	b.t.Helper()
	b.write("#user", user)
	b.write("#password", password)
	b.press(kb.Enter)
	b.until("the page is back", `document.querySelector('nav') && `+shown)
}

// clickOn clicks the element that a selector finds.
func (b *tab) clickOn(selector string) {
	b.t.Helper()
	b.clicks++
	b.until(selector+" is clicked", fmt.Sprintf(`(e => (e?.click(), e))(document.querySelector(%q))`, selector))
}

// hasValue is a JavaScript expression: a field has this text.
func hasValue(selector, text string) string {
	return fmt.Sprintf(`document.querySelector(%q)?.value === %q`, selector, text)
}

func TestSlowADraftOutlastsItsSession(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.login("operator")
	b.visit("/vms/" + id(t, l, "guest1"))
	b.until("the VM is shown", says("main h1", "guest1"))
	b.press("b")
	b.clickOn("input[name=recipe][value=unpaid]")
	b.write("#b-note", "invoice 17")
	b.endSession(l)
	b.loginAgain("operator")
	b.until("the dialog is as it was", hasValue("dialog:modal #b-note", "invoice 17")+
		` && document.querySelector('dialog [data-preview=ready]') && document.activeElement.id === 'b-note'`)
	b.clickOn("dialog footer .main:not([aria-disabled])")
	b.until("the block is planned", button("Undo"))
	pending := blocks(t, l, "pending")
	if len(pending) != 1 {
		t.Fatalf("pending are %v, want one block", pending)
	}
	if block := state(t, l, pending[0]); block.Reason != "unpaid" || block.Note != "invoice 17" {
		t.Errorf("the block is %+v", block)
	}
	b.click("Undo")
	b.until("the dialog closes", `!document.querySelector('dialog')`)

	b.visit("/explain")
	b.write("#x-src", "192.0.2.7")
	b.endSession(l)
	b.loginAgain("operator")
	b.until("a form on a page is kept, too", hasValue("#x-src", "192.0.2.7"))

	b.click("Block")
	b.write("#b-note", "not for others")
	b.endSession(l)
	b.loginAgain("admin")
	b.until("another user gets neither form", hasValue("#x-src", "")+` && !document.querySelector('dialog')`)
	b.quiet()
}
