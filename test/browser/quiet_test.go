package browser

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// requestCounter is JavaScript that counts the page's requests by URL. Polls stop while window.noPolls is set, because the page then
// believes that it is hidden. It still follows events.
const requestCounter = `(() => {
	const original = fetch;
	window.requests = {};
	window.fetch = (url, options) => (requests[url] = (requests[url] ?? 0) + 1, original(url, options));
	Object.defineProperty(document, 'hidden', {get: () => !!window.noPolls});
	return true })()`

// countRequests returns the requests of each tab during three seconds, in which it calls step twice a second.
func countRequests(tabs []*tab, step func()) []map[string]int {
	for _, b := range tabs {
		b.js(`(window.requests = {}, true)`, new(bool))
	}
	for range 6 {
		step()
		time.Sleep(500 * time.Millisecond) // the absence of requests is no event to wait for
	}
	counts := make([]map[string]int, len(tabs))
	for i, b := range tabs {
		b.js(`window.requests`, &counts[i])
	}
	return counts
}

// TestSlowOpenTabsAreQuiet walks all views. At rest, a view only polls. Bans cause no request, except on their own view.
//
//test:long it watches idle tabs in real time
func TestSlowOpenTabsAreQuiet(t *testing.T) {
	l := own(t, fleet.Options{Nodes: 1, GuestsPerNode: 1})
	callAPI(t, l, "PUT", "/v1/users/admin", map[string]string{"scope": "admin", "password": password})
	callAPI(t, l, "PUT", "/v1/lists/feed", map[string]any{"prefixes": []string{"192.0.2.0/24"}})
	callAPI(t, l, "PUT", "/v1/accounts/acme", map[string]string{"note": "a customer"})
	block, _ := l.Block(t, "node-1", client.Target{VM: "guest1"})
	attacker := netip.MustParseAddr("198.18.0.0")
	ban := func() {
		attacker = attacker.Next()
		callAPI(t, l, "PUT", "/v1/bans/"+attacker.String(), map[string]string{"duration": "1h"})
	}
	tabs := make([]*tab, 5) // they share the time of waiting
	for i := range tabs {
		tabs[i] = open(t, l, "node-1")
		tabs[i].login("admin")
		tabs[i].js(requestCounter, new(bool))
	}
	views := append(slices.Sorted(maps.Values(pages(id(t, l, "guest1"), block.ID))), "/accounts/acme")
	for paths := range slices.Chunk(views, len(tabs)) {
		for i, path := range paths {
			tabs[i].visit(path)
			tabs[i].until(path+" is shown", shown+` && !document.querySelector('main p.wait')`)
		}
		checkQuiet(t, tabs[:len(paths)], paths, ban)
	}
	checkBansStayApart(tabs[0], attacker.String())
	checkUnreadHistories(tabs[0])
}

func checkQuiet(t *testing.T, tabs []*tab, paths []string, ban func()) {
	t.Helper()
	began := time.Now()
	for i, counts := range countRequests(tabs, func() {}) {
		for url, n := range counts {
			if seconds := int(time.Since(began).Seconds()); n > seconds+2 {
				t.Errorf("at rest, %s requests %s %d times in %d s", paths[i], url, n, seconds)
			}
		}
		tabs[i].js(`window.noPolls = true`, new(bool))
	}
	// The fleet also has events of its own, so one period without requests is enough.
	noisy := map[string]map[string]int{}
	for period := 0; period == 0 || period < 10 && len(noisy) > 0; period++ {
		for i, counts := range countRequests(tabs, ban) {
			if len(counts) == 0 || paths[i] == "/bans" && len(counts) == 1 {
				delete(noisy, paths[i])
			} else if period == 0 {
				noisy[paths[i]] = counts
			}
		}
	}
	if len(noisy) > 0 {
		t.Errorf("bans cause requests: %v", noisy)
	}
	for _, b := range tabs {
		b.js(`window.noPolls = false`, new(bool))
		b.quiet()
	}
}

func checkBansStayApart(b *tab, banned string) {
	b.t.Helper()
	for path, text := range map[string]string{
		"/blacklist": "guest1", "/timeline": "guest1", "/audit": "guest1", "/blacklist/schedule": "Nothing",
	} {
		b.go_(path)
		b.until(path+" has no bans", says("main", text)+" && !("+says("main", banned)+")")
	}
	for _, path := range []string{"/timeline?search=" + banned, "/audit?search=" + banned, "/blacklist?search=198.18.", "/bans"} {
		b.go_(path)
		b.until(path+" has the ban", says("main", banned))
	}
	b.until("bans have their own count", `Number(document.querySelector('[data-ban-count]')?.innerText) > 1 &&
		document.querySelector('.rail [href="/blacklist"] .count').innerText === '1'`)
}

// checkUnreadHistories replaces the node's answers, because a real page ends early only after half a million bans.
func checkUnreadHistories(b *tab) {
	b.t.Helper()
	for _, c := range []struct{ path, answer, text string }{
		{"/timeline", `{items: [], next: '7'}`, "not all records have been searched"},
		{"/timeline", `{items: [], next: null, incomplete: true}`, "lacks some records"},
		{"/audit", `{items: [], next: '7'}`, "not all records have been searched"},
	} {
		b.go_("/nodes")
		b.until("the page is shown", shown)
		b.js(fmt.Sprintf(`(f => (window.fetch = async (url, o) => url.startsWith(%q) ? Response.json(%s) : f(url, o), true))(fetch)`,
			"/v1"+c.path, c.answer), new(bool))
		b.visit(c.path)
		b.until(c.path+" says that it is not complete", says("main", c.text)+" && !("+says("main", "No activity")+")")
	}
}
