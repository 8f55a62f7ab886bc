package browser

import (
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestSlowEveryScopeHasItsPages opens all pages with each scope. No page may show an error, or send a request that the API refuses.
func TestSlowEveryScopeHasItsPages(t *testing.T) {
	l := lab(t)
	vm := id(t, l, "guest1")
	var block struct{ ID string }
	if err := l.Call(t.Context(), "node-1", "POST", "/v1/blocks", map[string]any{"target": map[string]string{"vm": vm}, "reason": "unpaid"},
		&block); err != nil {
		t.Fatal(err)
	}
	for _, scope := range []string{"auditor", "billing", "metrics", "viewer", "support", "operator"} {
		if err := l.Call(t.Context(), "node-1", "PUT", "/v1/users/of-"+scope, map[string]string{"scope": scope, "password": password},
			nil); err != nil {
			t.Fatal(err)
		}
		b := open(t, l, "node-1")
		b.write("#user", "of-"+scope)
		b.write("#password", password)
		b.press(kb.Enter)
		b.until("the first page is shown", `!document.querySelector('#password') && `+shown)
		for name, path := range pages(vm, block.ID) {
			if name == "list" || name == "not-found" {
				continue // these pages do not exist here
			}
			b.visit(path)
			b.until(path+" is shown", `location.pathname === `+quote(path)+` && `+shown)
			var refused []string
			b.js(`performance.getEntriesByType('resource').filter(e => e.responseStatus === 403).map(e => e.name)`, &refused)
			b.js(`(performance.clearResourceTimings(), true)`, new(bool))
			if len(refused) > 0 {
				t.Errorf("%s, opened with scope %s, sends requests that the API refuses: %v", path, scope, refused)
			}
			var alert string
			if b.js(`document.querySelector('main [role=alert]')?.innerText ?? ''`, &alert); alert != "" {
				t.Errorf("%s shows with scope %s: %s", path, scope, alert)
			}
		}
		b.quiet()
	}
}

// TestSlowSupportGetsOnlyTheButtonsThatWork solves tickets on the page with the role support.
func TestSlowSupportGetsOnlyTheButtonsThatWork(t *testing.T) {
	l := lab(t)
	vm := id(t, l, "guest1")
	block := func(r client.BlockRequest) string {
		made, err := l.Clients["node-1"].AddBlock(t.Context(), r, client.Write{Wait: true})
		if err != nil {
			t.Fatal(err)
		}
		return made.Block.ID
	}
	abuse := block(client.BlockRequest{Target: client.Target{VM: vm}, Reason: "abuse"})
	legal := block(client.BlockRequest{Target: client.Target{VM: vm}, Reason: "legal"})
	foreign := block(client.BlockRequest{Target: client.Target{ToVM: vm}, From: &wire.Peers{Prefixes: []string{"203.0.113.6"}}})
	block(client.BlockRequest{Target: client.Target{Prefix: "203.0.113.99"}, Reason: "attack"})
	user := map[string]string{"scope": "support", "password": password}
	callAPI(t, l, "PUT", "/v1/users/desk", user)
	b := open(t, l, "node-1")
	b.login("desk")
	b.visit("/vms/" + vm)
	buttonOf := func(id string) string { return `main button[aria-label$=" ` + id + `"]` }
	has := func(selector string) string { return "document.querySelector(" + quote(selector) + ")" }
	b.until("only the block for abuse can be lifted", says("[data-filters]", "203.0.113.6")+" && "+has(buttonOf(abuse))+
		" && !"+has(buttonOf(legal))+" && !"+has(buttonOf(foreign))+" && !"+button("Open ports only to addresses"))

	b.click("Keep addresses out")
	b.write("#filter-addresses", "203.0.113.7")
	b.checkLayout("support-filter")
	b.click("Save")
	b.until("its own filter can be changed", noDialog+" && "+has("[data-filter] button"))
	b.checkLayout("support-vm")
	b.click("Undo")
	b.until("the filter is gone", "!"+says("[data-filters]", "203.0.113.7"))

	b.clickOn(buttonOf(abuse))
	b.until("the block can only be lifted now", `document.querySelectorAll('dialog [name=unblock-when]').length === 1`)
	b.confirm("Unblock")
	b.until("it is lifted", "!"+has(buttonOf(abuse)))

	b.go_("/blacklist?search=203.0.113.99")
	b.click("Allow for 30 minutes")
	b.until("the preview is there", has("[data-preview=ready]"))
	b.confirm("Save")
	b.until("the address is let in", noDialog+" && "+says("[data-exemptions]", "203.0.113.99"))
	var granted wire.Page[wire.Exemption]
	if err := l.Call(t.Context(), "node-1", "GET", "/v1/exemptions?prefix=203.0.113.99", nil, &granted); err != nil {
		t.Fatal(err)
	}
	callAPI(t, l, "DELETE", "/v1/exemptions/"+granted.Items[0].ID, nil)
	b.quiet()
}
