package browser

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

// flood blocks n addresses at once.
func flood(t *testing.T, l *rig.Rig, n int) {
	t.Helper()
	var body bytes.Buffer
	for i := range n {
		fmt.Fprintf(&body, `{"add":{"target":{"prefix":"198.18.%d.%d"},"reason":"attack"}}`+"\n", i/250, i%250+1)
	}
	results, err := l.Clients["node-2"].BulkBlocks(t.Context(), body.Bytes(), client.Bulk{})
	if err != nil || len(results) != n {
		t.Fatalf("%d results, %v", len(results), err)
	}
}

// TestSlowAFloodIsShownInSmallSteps adds many blocks at once. The blacklist and the overview must show the newest ones, and may not draw
// all of them in one frame.
func TestSlowAFloodIsShownInSmallSteps(t *testing.T) {
	l := lab(t)
	t.Cleanup(func() { l.Heal(t) })
	l.Block(t, "node-1", client.Target{Prefix: "198.18.9.9"})
	b := open(t, l, "node-1")
	b.login("operator")
	// watch makes the page record the largest number of rows that it adds in one frame.
	watch := func(rows string) {
		t.Helper()
		b.js(fmt.Sprintf(`(() => {
			window.most = 0;
			window.adding?.disconnect();
			let n = 0;
			window.adding = new MutationObserver((list) => {
				for (const m of list) for (const e of m.addedNodes) if (e instanceof Element && e.matches(%[1]q)) n++;
				window.most = Math.max(window.most, n);
			});
			window.adding.observe(document.body, {childList: true, subtree: true});
			const frame = () => { n = 0; requestAnimationFrame(frame) };
			frame();
			return true })()`, rows), new(bool))
	}
	expectAtMost := func(limit int) {
		t.Helper()
		var n int
		b.js(`window.most`, &n)
		if n == 0 || n > limit {
			t.Errorf("%d rows came in one frame, want 1 to %d", n, limit)
		}
	}

	b.visit("/blacklist")
	b.until("the blacklist is shown", `document.querySelectorAll('tr[data-block]').length === 1`)
	watch("tr[data-block]")
	flood(t, l, 150)
	b.until("the newest hundred are shown",
		`document.querySelectorAll('tr[data-block]').length === 100 && document.querySelector('tr[data-block]').innerText.includes('198.18.0.150')`)
	expectAtMost(25)
	b.quiet()
}
