package browser

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

// rowsOf is a JavaScript expression: the texts of the cells of the rows with a selector. It leaves out times, counters and buttons.
func rowsOf(selector string) string {
	return `[...document.querySelectorAll(` + quote("main "+selector) + `)].map(row => [...row.children].map(cell => {
		const parts = [], texts = document.createTreeWalker(cell, NodeFilter.SHOW_TEXT);
		for (let text; text = texts.nextNode();) {
			const hidden = text.parentElement.closest('time, .num, .actions, .c-act, .sr, svg') || !text.parentElement.checkVisibility();
			parts.push(hidden ? ' ' : text.data + (text.parentElement.closest('.c-name, .c-addr, p, strong') ? ' ' : ''));
		}
		return parts.join('').replace(/\s+/g, ' ').replace(/ \+\d+/, '').trim();
	}).filter(text => /[\p{L}\p{N}]/u.test(text)))`
}

// findByCells searches a table for each text that one of its cells shows, in upper case, and expects that cell's row. path ends where
// another parameter can follow. searched has what earlier calls have tried, such as the names that all languages share.
func (b *tab) findByCells(path, selector string, searched map[string]bool) {
	b.t.Helper()
	search := func(text string) { // from an empty table, so that no earlier rows count
		b.t.Helper()
		b.visit(path + "search=nowhere")
		b.until(path+" is empty", "!"+rowsOf(selector)+".length")
		b.visit(path + "search=" + url.QueryEscape(strings.ToUpper(text)))
	}
	search("")
	var rows [][]string
	b.until(path+" has rows, and no node lags", "(window.rows = "+rowsOf(selector)+").length && !document.querySelector('.nodes td > .warn')")
	b.js("window.rows", &rows)
	const enough = 10
	for _, row := range rows[:min(len(rows), enough)] {
		for _, cell := range row {
			if searched[path+cell] || strings.Contains(cell, "…") { // a shortened text has parts of words
				continue
			}
			searched[path+cell] = true
			search(cell)
			b.until(fmt.Sprintf("%s finds %q by %q", path, row, cell),
				rowsOf(selector)+".some(row => "+quote(strings.Join(row, "\n"))+
					".split('\\n').every(cell => row.join(' ').includes(cell)))")
		}
	}
	search("")
}

func TestSlowASearchFindsWhatItsTableShows(t *testing.T) {
	l := own(t, fleet.Options{Nodes: 1, GuestsPerNode: 4}) // its tables have no rows of other tests
	fillTables(t, l)
	b := open(t, l, "node-1")
	b.login("admin")
	searched := map[string]bool{}
	for _, lang := range []string{"ru", "en"} {
		b.js(`(localStorage.setItem('lang', `+quote(lang)+`), true)`, new(bool))
		b.go_("/nodes")
		b.until("the page is shown", shown)
		b.size(1280, 800, false)
		for _, table := range [][2]string{
			{"/vms?", ".scroller [role=row]"}, {"/accounts?", "[data-account]"}, {"/blacklist?state=all&", "[data-block]"},
			{"/exemptions?", "[data-exemptions] tbody tr"}, {"/billing?", "[data-services] [data-service]"},
			{"/timeline?", "[data-moment]"},
			{"/nodes?", ".nodes tbody tr"}, {"/audit?origin=system&", "tbody tr"}, {"/audit?", "tbody tr"},
		} {
			b.findByCells(table[0], table[1], searched)
		}
		b.until("the audit has people's records", says("tbody", "root")+" && "+says("tbody", "visitor"))
		b.wholeWords("the audit")
	}
	b.until("the audit has no internal records", "!"+says("tbody", "node:node-")+" && !"+says("tbody", "unix:0")+
		" && !"+says("tbody", "billing sync entries"))
	b.write("main input[type=search]", "delete USER")
	b.until("the name of an action finds only that action", rowsOf("tbody tr")+".every(row => row.includes('Delete user')) && "+
		says("tbody", "Delete user"))

	b.visit("/billing?search=guest1")
	b.until("a service has the name of its VM",
		rowsOf("[data-services] [data-service]")+".length === 1 && "+says("[data-services]", "guest1"))
	b.visit("/bills")
	b.write("main input[type=search]", "“Kettle Works” kettle\r")
	b.until("the bills are those of the account", `location.search === '?account=kettle'`)
	b.searchFurther()
	b.quiet()
}

// fillTables gives each table rows of several kinds.
func fillTables(t *testing.T, l *rig.Rig) {
	t.Helper()
	services := filepath.Join(t.TempDir(), "services")
	table := "service,vm,state,account\n7," + id(t, l, "guest1") + ",suspended,kettle\n8," + id(t, l, "guest3") + ",active,kettle\n"
	if err := os.WriteFile(services, []byte(table), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := l.Palisade(t.Context(), "billing", "report", services, "--by", "id"); err != nil {
		t.Fatal(out, err)
	}
	callAPI(t, l, "PUT", "/v1/billing/trusted-names", map[string]any{"actor": "root", "trusted": true})
	profile := map[string]string{"account": "kettle", "name": "Kettle Works"}
	callAPI(t, l, "POST", "/v1/account-profiles", map[string]any{"items": []any{profile}})
	mail := []client.Port{{Protocol: "tcp", From: 25}}
	for _, r := range []client.BlockRequest{
		{Target: client.Target{VM: "guest2"}, Kind: "ports", Ports: mail, Direction: "out", Reason: "abuse"},
		{Target: client.Target{Account: "kettle"}, Note: "Жалоба <4711> & more"},
	} {
		callAPI(t, l, "POST", "/v1/blocks?wait=enforced", r)
	}
	callAPI(t, l, "POST", "/v1/exemptions",
		map[string]any{"subject": client.Target{Prefix: "203.0.113.77"}, "bans": true, "duration": "30m", "note": "the office"})
	callAPI(t, l, "PUT", "/v1/users/admin", map[string]string{"scope": "admin", "password": password})
	callAPI(t, l, "PUT", "/v1/users/visitor", map[string]string{"scope": "viewer", "password": password})
	callAPI(t, l, "DELETE", "/v1/users/visitor", nil)
}

// searchFurther replaces the node's list with 7,000 accounts. Only the last has the note, and the node does not search notes.
func (b *tab) searchFurther() {
	b.t.Helper()
	b.js(`(f => (window.fetch = async (url, o) => {
		if (!url.startsWith('/v1/accounts?')) return f(url, o);
		const q = new URL(url, location).searchParams, from = Number(q.get('cursor')), to = from + Number(q.get('limit'));
		const items = Array.from({length: to - from}, (_, i) =>
			({id: 'a' + (from + i), vms: 0, note: from + i === 6999 ? 'overdue' : ''}));
		if (q.has('search')) return Response.json({items: [], next: null, total: 0});
		return Response.json({items, next: to < 7000 ? String(to) : null, total: 7000});
	}, true))(fetch)`, new(bool))
	b.visit("/accounts?search=overdue")
	b.until("the page says how far it has searched", says("[data-partly]", "5,000"))
	b.click("Search further")
	b.until("the last row is found", says("[data-account]", "a6999")+` && !document.querySelector('[data-partly]')`)
}
