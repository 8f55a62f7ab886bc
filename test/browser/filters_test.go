package browser

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// notPunished is a JavaScript expression: an element has neither the words nor the colour of a restriction.
func notPunished(selector string) string {
	return fmt.Sprintf(`(e => e && !/blocked|unblock|cut off|restrict|блокир|отключ/i.test(e.innerText) && !e.querySelector('.blocked'))(
		document.querySelector(%s))`, quote(selector))
}

func TestSlowProtectionsAreNotWordedAsPunishments(t *testing.T) {
	l := lab(t)
	gated, filtered := id(t, l, "guest1"), id(t, l, "guest2")
	add := func(r client.BlockRequest) string {
		r.Reason = "attack"
		made, err := l.Clients["node-1"].AddBlock(t.Context(), r, client.Write{Wait: true})
		if err != nil {
			t.Fatal(err)
		}
		return made.Block.ID
	}
	gate := add(client.BlockRequest{Target: client.Target{VM: gated}, Kind: "gate"})
	allowed := add(client.BlockRequest{Target: client.Target{ToVM: filtered}, Kind: "ports",
		Ports: []client.Port{{Protocol: "tcp", From: 22}}, ExceptFrom: &wire.Peers{Prefixes: []string{"192.0.2.0/24"}}})
	keptOut := add(client.BlockRequest{Target: client.Target{ToVM: filtered}, From: &wire.Peers{Prefixes: []string{"203.0.113.7"}}})
	b := open(t, l, "node-1")
	b.login("operator")
	b.until("the map shows a shield", fmt.Sprintf(`document.querySelector('[data-vm=%q]')?.title.includes('attack protection') && !`, gated)+
		shownBlocked(gated))
	b.visit("/explain?proto=tcp&port=22&dst=" + filtered)
	b.until("the answer begins with the sender", says("[data-answer] .badge", "depends on the sender"))
	b.visit("/explain?src=203.0.113.7")
	b.until("the answer names the filter", says("[data-answer]", "filter "+keptOut))

	for _, c := range []struct{ path, selector, en, ru string }{
		{"/vms/" + gated, "main h1", "attack protection", "защита от атаки"},
		{"/vms/" + gated, "[data-verdict]", "Online. Protection is on", "В сети. Включена защита"},
		{"/blacklist/" + gate, "main .cols", "The gate", "Защита"},
		{"/blacklist/" + allowed, "main .title", "open only to", "открыт только для"},
		{"/blacklist/" + allowed, "main .cols", "Filter", "Фильтр"},
		{"/timeline?search=guest2", "main", "tcp/22 open only to 192.0.2.0/24", "tcp/22 открыт только для: 192.0.2.0/24"},
	} {
		for lang, want := range map[string]string{"en": c.en, "ru": c.ru} {
			b.js(fmt.Sprintf(`(localStorage.setItem('lang', %q), true)`, lang), new(bool))
			b.go_(c.path)
			condition := says(c.selector, want)
			if c.selector != "main" { // Activity also has the blocks of earlier tests
				condition += " && " + notPunished(c.selector)
			}
			b.until(c.path+" says "+want, condition)
		}
	}
	b.js(`(localStorage.setItem('lang', 'en'), true)`, new(bool))

	late := l.Guests()[slices.IndexFunc(l.Guests(), func(g fleet.Guest) bool { return g.Node == "node-3" })]
	if err := l.KillAgent(t.Context(), late.Node, 9); err != nil {
		t.Fatal(err)
	}
	b.go_("/vms/" + late.VM)
	b.click("Keep addresses out")
	b.write("#filter-addresses", "203.0.113.7")
	b.click("Save")
	b.until("a late filter is no late cut-off", says("[data-not-cut-off]", late.Name+" does NOT have the filter yet"))
	if err := l.StartAgent(t.Context(), late.Node); err != nil {
		t.Fatal(err)
	}
}

func TestSlowAddressesAreKeptFromOneVM(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.login("operator")
	b.visit("/vms/" + id(t, l, "guest1"))
	b.click("Keep addresses out")
	b.write("#filter-addresses", "203.0.113.300")
	b.click("Save")
	b.until("a wrong address is named", says("dialog [role=alert]", "203.0.113.300"))
	b.replace("#filter-addresses", "203.0.113[.]7 "+longAddress+" # from a report")
	b.checkLayout("filters-dialog")
	b.click("Save")
	b.until("the block is listed", noDialog+" && "+says("[data-filters]", "no packets from 203.0.113.7"))

	b.click("Open ports only to addresses")
	b.write("#filter-addresses", "192.0.2.0/24")
	b.write("#filter-ports", "tcp/22"+kb.Enter)
	b.until("the VM has both, and is online", noDialog+" && "+says("[data-filters]", "tcp/22 open only to 192.0.2.0/24")+
		` && document.querySelector('[data-filters="2"]') && document.querySelector('[data-verdict=online]')`)
	var scolded bool
	if b.js(`document.querySelector('.toasts').innerText.includes('IPv6')`, &scolded); scolded {
		t.Error("a filter for IPv4 addresses gets a warning about IPv6")
	}
	b.checkLayout("filters")

	both := blocks(t, l, "active")
	first := both[0]
	b.click("Remove " + first)
	b.confirm("Remove")
	b.until("every node has lifted it", `document.querySelector('dialog [data-receipts=complete]')`+
		` && document.querySelector('[data-filters="1"]')`)
	b.until("the outcome is about a filter", says("dialog [data-outcome]", "This filter no longer protects guest1")+
		" && "+notPunished("dialog"))
	b.click("Close")
	b.click("Blocks")
	b.until("the list does not show the VM as blocked", says("main table", "traffic to")+" && "+says("main table", "open only to")+
		" && "+notPunished("main tbody"))
	b.checkLayout("filters-blocks")

	b.visit("/blacklist?state=lifted")
	b.click("Add again: " + first)
	b.until("the form has the lifted block", says("dialog", "guest1")+` && document.querySelector('#filter-addresses').value`)
	b.checkLayout("filters-again")
	b.click("Save")
	b.until("the dialog is closed", noDialog)
	lifted, again := state(t, l, first), state(t, l, blocks(t, l, "active", both...)[0])
	if again.Target != lifted.Target || !reflect.DeepEqual(again.Terms, lifted.Terms) {
		t.Errorf("%+v was blocked again as %+v", lifted, again)
	}
}

func TestSlowAFilterIsReadWholeAndChangedInOneStep(t *testing.T) {
	l := lab(t)
	vm, api := id(t, l, "guest1"), l.Clients["node-1"]
	callAPI(t, l, "PATCH", "/v1/vms/"+vm, map[string]string{"owner": "filtered-7"})
	t.Cleanup(func() { // the tests share a fleet
		if err := l.Call(context.Background(), "node-1", "PUT", "/v1/vms/"+vm, map[string]any{}, nil); err != nil {
			t.Error(err)
		}
	})
	allow := func(senders ...string) string {
		made, err := api.AddBlock(t.Context(), client.BlockRequest{Target: client.Target{ToVM: vm}, Kind: "ports",
			Ports: []client.Port{{Protocol: "tcp", From: 22}}, ExceptFrom: &wire.Peers{Prefixes: senders}}, client.Write{})
		if err != nil {
			t.Fatal(err)
		}
		return made.Block.ID
	}
	office, hotel := allow("192.0.2.1", "192.0.2.3", "192.0.2.5", "192.0.2.7", longAddress), allow("203.0.113.7")
	b := open(t, l, "node-1")
	b.login("operator")
	b.visit("/blacklist/" + office)
	b.until("all senders are shown", says("[data-senders]", "192.0.2.7"))
	b.checkLayout("filter-page")
	b.click("Change senders and ports " + office)
	b.replace("#filter-addresses", "192.0.2.1 192.0.2.9")
	b.replace("#filter-ports", "ssh https")
	b.checkLayout("filter-edit")
	b.click("Save")
	b.until("the same filter has changed, with a warning", noDialog+" && "+says("[data-senders]", "192.0.2.9")+" && "+says("body", "udp/443"))

	b.visit("/vms/" + vm)
	b.click("Keep addresses out")
	b.write("#filter-addresses", "203.0.113.6/31")
	b.click("Save")
	b.until("the refusal names the other filter", says("dialog [role=alert]", hotel)+" && "+says("[data-keep-both]", "--from 203.0.113.6"))
	b.checkLayout("filter-refused")
	b.click("Cancel")

	b.visit("/accounts/filtered-7")
	b.until("the account shows its VM's filters", says("[data-filter="+hotel+"]", "guest1"))
	b.checkLayout("filter-account")
	b.click("Remove " + hotel)
	b.until("the dialog says which, and that the port stays closed", says("[data-lift-filter]", "203.0.113.7")+
		" && "+says("[data-advice=stays_closed]", office))
	b.checkLayout("filter-lift")
}
