package browser

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

const longAddress = "2001:db8:aaaa:bbbb:cccc:dddd:eeee:ffff"

// brokenAddresses is a JavaScript expression: the addresses on the page that take two lines, or that must be scrolled.
const brokenAddresses = `(() => {
	const broken = [], texts = document.createTreeWalker(document.querySelector('main'), NodeFilter.SHOW_TEXT);
	for (let text; text = texts.nextNode();) {
		for (const m of text.data.matchAll(/(\d+(\.\d+){3}|([\da-f]*:){3,}[\da-f]*)(\/\d+)?/g)) {
			const range = new Range(), parent = text.parentElement;
			range.setStart(text, m.index);
			range.setEnd(text, m.index + m[0].length);
			const lines = new Set([...range.getClientRects()].map(r => r.top)).size;
			if (lines > 1 || parent.matches('.address') && parent.scrollWidth > parent.clientWidth + 1) broken.push(m[0]);
		}
	}
	return broken;
})()`

// checkLayout checks on a phone, a tablet and a desktop that the page fits and shows each address in one piece.
func (b *tab) checkLayout(name string) {
	b.t.Helper()
	for _, width := range []int64{360, 1000, 1440} {
		b.size(width, 900, width < 500)
		b.until(name+" fits the window", fmt.Sprint(`document.documentElement.scrollWidth <= `, width))
		var broken []string
		b.js(brokenAddresses, &broken)
		if len(broken) > 0 {
			b.t.Errorf("%s breaks these addresses at %d pixels: %v", name, width, broken)
		}
	}
	b.quiet()
}

// callAPI sends a request that must succeed. It also works during the test's cleanup.
func callAPI(t *testing.T, l *rig.Rig, method, path string, body any) {
	t.Helper()
	if err := l.Call(context.WithoutCancel(t.Context()), "node-1", method, path, body, nil); err != nil {
		t.Fatal(err)
	}
}

func TestSlowAddressesStayOnOneLine(t *testing.T) {
	l := lab(t)
	for _, prefix := range []string{longAddress, "203.0.113.128/28"} {
		request := client.BlockRequest{Target: client.Target{Prefix: prefix}, Reason: "attack"}
		if _, err := l.Clients["node-1"].AddBlock(t.Context(), request, rig.InForce()); err != nil {
			t.Fatal(err)
		}
	}
	b := open(t, l, "node-1")
	b.login("admin")
	var block string
	b.js(`fetch('/v1/blocks').then(r => r.json()).then(r => r.items.find(b => b.target.prefix?.includes(':ffff')).id)`, &block)
	for _, page := range []struct{ name, path, text string }{
		{"blocks", "/blacklist", longAddress},
		{"block", "/blacklist/" + block, longAddress},
		{"timeline", "/timeline", longAddress},
		{"vm", "/vms/" + id(t, l, "guest1"), address(t, l, "guest1")},
	} {
		b.visit(page.path)
		b.until(page.name+" shows the address", says("main", page.text))
		b.js(`(document.querySelectorAll('main details').forEach(e => e.open = true), true)`, new(bool))
		b.checkLayout(page.name)
	}
}

func TestSlowAListShowsItsPrefixesPageByPage(t *testing.T) {
	l := lab(t)
	prefixes := []string{longAddress}
	for a := netip.MustParseAddr("198.18.0.0"); len(prefixes) < 120; a = a.Next().Next() {
		prefixes = append(prefixes, a.String())
	}
	callAPI(t, l, "PUT", "/v1/lists/paged", map[string]any{"prefixes": prefixes})
	t.Cleanup(func() { callAPI(t, l, "DELETE", "/v1/lists/paged", nil) })
	shows := func(count int, first string) string {
		return fmt.Sprintf(`(all => all.length === %d && all[0].innerText === %q)(document.querySelectorAll('[data-prefixes] li'))`, count, first)
	}
	b := open(t, l, "node-1")
	b.login("viewer")
	b.visit("/lists/paged")
	b.until("the first page is shown", shows(100, "198.18.0.0")+" && "+says("main", "1–100 of 120"))
	b.checkLayout("list")
	b.click("Next")
	b.until("the last page is shown", shows(20, "198.18.0.200")+" && "+button("Next")+".disabled")
	b.checkLayout("list-end")
	callAPI(t, l, "PUT", "/v1/lists/paged", map[string]any{"prefixes": prefixes[:90]})
	b.until("the shorter list is shown from its start", shows(90, "198.18.0.0"))
	for _, search := range []struct{ text, result string }{
		{"198.18.0.8/29", shows(4, "198.18.0.8")},
		{"nonsense", `document.querySelector('[data-prefixes] [role=alert]')`},
		{"198.18.0.9", says("[data-prefixes]", "Not on the list")},
	} {
		b.js(`(document.querySelector('[data-prefixes] input').select(), true)`, new(bool))
		b.write("[data-prefixes] input", search.text)
		b.clickOn("[data-prefixes] [type=submit]")
		b.until("the search for "+search.text+" is answered", search.result)
	}
	b.quiet()
}

func TestSlowACaseStatesEachFactOnce(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.login("operator")
	b.visit("/reports")
	b.click("Add a report")
	// A report about a VM whose owner has just changed opens no case, so this one names guest4, whose owner no test changes.
	b.write("#r-text", "Phishing from "+address(t, l, "guest4")+" at "+time.Now().UTC().Format(time.RFC3339))
	b.js(`(document.querySelector('dialog[open] form').requestSubmit(), true)`, new(bool))
	b.clickOn(`main dd a[href^="/incidents/"]`)
	b.until("the case lists its report", `document.querySelector('[data-case]') && document.querySelector('[data-report]')`)
	var path string
	b.js(`location.pathname`, &path)
	t.Cleanup(func() { callAPI(t, l, "POST", "/v1"+path+"/close", nil) })
	for _, fact := range []string{
		`'guest4'`, `'Reported phishing'`, `'this kind of abuse'`,
		`document.querySelector('[data-case] strong').innerText`, `document.querySelector('h1 [data-open]').innerText`,
	} {
		var count int
		b.js(`document.querySelector('main').innerText.split(`+fact+`).length - 1`, &count)
		if count != 1 {
			t.Errorf("the page states %s %d times", fact, count)
		}
	}
	b.checkLayout("case")
}
