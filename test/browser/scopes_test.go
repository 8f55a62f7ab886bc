package browser

import (
	"testing"

	"github.com/chromedp/chromedp/kb"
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
	for _, scope := range []string{"auditor", "billing", "metrics", "viewer", "operator"} {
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
