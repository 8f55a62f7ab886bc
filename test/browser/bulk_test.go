package browser

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/palisade/palisade/httpapi/client"
)

// TestSlowManyBlocksAreLiftedAtOnce lifts the chosen blocks and no others, although a colleague has lifted one of them in the meantime.
func TestSlowManyBlocksAreLiftedAtOnce(t *testing.T) {
	l := lab(t)
	var ids, addresses []string
	for i := range 6 {
		addresses = append(addresses, fmt.Sprintf("198.51.100.%d", 10+i))
		block, _ := l.Block(t, "node-1", client.Target{Prefix: addresses[i]})
		ids = append(ids, block.ID)
	}
	b := open(t, l, "node-2")
	b.login("operator")
	b.visit("/blacklist")
	for _, id := range ids {
		b.until(id+" is shown", fmt.Sprintf(`document.querySelector('tr[data-block=%s]')`, id))
	}
	b.job("to unblock four of six", 5, func() {
		b.tick("Select all")
		b.until("all are chosen", `[...document.querySelectorAll('tr[data-block] input')].every(e => e.checked)`)
		b.tick("Select " + ids[4])
		b.tick("Select " + ids[5])
		b.until("it says how many", `document.querySelector('.bulk')?.innerText.includes('4 selected')`)
		b.click("Unblock 4")
		b.until("it asks, and names them", list(addresses[:4])+`.every(x => document.querySelector('dialog[open]')?.innerText.includes(x))`)
		l.Lift(t, "node-3", ids[3]) // while the dialog is open
		b.click("Unblock 4")
		b.until("the dialog closes, or says what was refused",
			`!document.querySelector('dialog[open]') || document.querySelector('dialog .notice')`)
	})
	b.until("the rows go, and the others stay",
		fmt.Sprintf(`%s.every(x => !document.querySelector('tr[data-block=' + x + ']')) && %s.every(x => document.querySelector('tr[data-block=' + x + ']'))`, list(ids[:4]), list(ids[4:])))
	for i, id := range ids {
		want := "lifted"
		if i >= 4 {
			want = "active"
		}
		if x := state(t, l, id); x.State != want {
			t.Errorf("%s is %s, want %s", id, x.State, want)
		}
	}
	for _, n := range l.Nodes() {
		rules := l.Ruleset(t, n.Name)
		if contains(rules, "198.51.100.10") || !contains(rules, "198.51.100.15") {
			t.Errorf("the kernel of %s should have the blocks that were not lifted, and no others", n.Name)
		}
	}
	b.quiet()
}

// list returns a JavaScript array of texts, as source code.
func list(texts []string) string {
	var q []string
	for _, s := range texts {
		q = append(q, quote(s))
	}
	return "[" + strings.Join(q, ", ") + "]"
}

func contains(text, what string) bool { return strings.Contains(text, what) }

// TestSlowAListIsImported uploads a list with invalid lines. The page must name them before the list is stored without them, and show the
// progress.
func TestSlowAListIsImported(t *testing.T) {
	l := lab(t)
	ctx := t.Context()
	t.Cleanup(func() { _ = l.Clients["node-1"].DeleteList(context.Background(), "scanners", client.Write{}) })
	var text strings.Builder
	const good = 200_000
	for i := range good {
		fmt.Fprintf(&text, "198.%d.%d.%d/32 # a scanner\n", 18+i>>16, i>>8&255, i&255)
		if i == 2 {
			text.WriteString("300.1.2.3\n<script>window.pwned=1</script>\n")
		}
	}
	file := filepath.Join(t.TempDir(), "scanners.txt")
	if err := os.WriteFile(file, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	b := open(t, l, "node-3")
	b.login("operator")
	b.visit("/lists")
	b.click("Import")
	b.write("#l-name", "scanners")
	b.run("choose the file", chromedp.SetUploadFiles("#l-file", []string{file}, chromedp.ByQuery))
	b.watch("progress", `document.querySelector('dialog progress')`)
	b.click("Preview")
	b.until("the bad lines are named",
		`(s => s?.includes('300.1.2.3') && s.includes('<script>'))(document.querySelector('dialog .lines')?.innerText)`)
	b.until("by their number", `[...document.querySelectorAll('dialog .lines b')].map(e => e.textContent).join() === '4,5'`)
	b.until("nothing can be put in place before it is said what becomes of them",
		`[...document.querySelectorAll('dialog footer button')].some(e => e.textContent.trim() === 'Apply' && e.getAttribute('aria-disabled') === 'true')`)
	if _, err := l.Clients["node-1"].List(ctx, "scanners"); err == nil {
		t.Error("the list was stored although the user had only checked it")
	}
	b.js(`([...document.querySelectorAll('dialog label')].find(e => e.innerText.includes('Skip invalid lines')).querySelector('input').click(), true)`, new(bool))
	b.click("Apply")
	b.until("it is in place", `document.querySelector('dialog .notice.ok')?.innerText.includes('scanners')`)
	if !b.watched("progress") {
		t.Error("no progress was shown")
	}
	got, err := l.Clients["node-1"].List(ctx, "scanners")
	if err != nil || got.Size == 0 {
		t.Fatalf("the fleet has %+v, %v", got, err)
	}
	var within string
	b.js(`fetch('/v1/lists/scanners/entries?within=198.18.0.7').then(r => r.text())`, &within)
	if !strings.Contains(within, "198.") {
		t.Errorf("198.18.0.7 is not on the list: %q", within)
	}
	b.click("Close")
	b.until("the page shows it", `[...document.querySelectorAll('main td')].some(e => e.innerText.includes('scanners'))`)
	var pwned bool
	if b.js(`window.pwned !== undefined`, &pwned); pwned {
		t.Error("a line was taken for markup")
	}
	b.quiet()
}

// watch makes the page record whether an expression becomes true, if only for one frame.
func (b *tab) watch(name, expression string) {
	b.t.Helper()
	b.js(fmt.Sprintf(`(() => { window.seen ??= {}; const look = () => { if (%s) window.seen[%s] = true; else requestAnimationFrame(look) }; look(); return true })()`, expression, quote(name)), new(bool))
}

// watched reports whether an expression that is watched has ever been true.
func (b *tab) watched(name string) (ok bool) {
	b.t.Helper()
	b.js(fmt.Sprintf(`window.seen?.[%s] === true`, quote(name)), &ok)
	return ok
}
