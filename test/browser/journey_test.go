package browser

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

// shownBlocked is a JavaScript expression: the map shows a VM as blocked.
func shownBlocked(vm string) string {
	return fmt.Sprintf(`document.querySelector('[data-vm=%q].blocked')`, vm)
}

// on is a JavaScript expression: the map shows a VM on a node, and no migration of it.
func on(vm, node string) string {
	return fmt.Sprintf(`document.querySelector('[data-node=%q] [data-vm=%q]:not(.ghost)') && !document.querySelector('[data-vm=%q].ghost')`,
		node, vm, vm)
}

// id returns the id of a guest's VM.
func id(t *testing.T, l *rig.Rig, guest string) string {
	t.Helper()
	g, err := l.Guest(guest)
	if err != nil {
		t.Fatal(err)
	}
	return g.VM
}

// address returns the first address of a guest.
func address(t *testing.T, l *rig.Rig, guest string) string {
	t.Helper()
	v4, _ := l.Ends(t, guest)
	return v4.Addr.String()
}

// TestAnAdminBlocksAGuest is the way through the page that matters most: log in, find a guest by its address, block it, see the block in
// force, and lift it. The guest's packets are counted at their receivers.
func TestAnAdminBlocksAGuest(t *testing.T) {
	l := lab(t)
	vm := id(t, l, "guest1")
	b := open(t, l, "node-1")
	b.login("admin")

	f := l.Flows(t)
	var victims []*probe.Flow
	for _, peer := range []string{"guest2", "guest3", fleet.Outside} {
		victims = append(victims, f.UDP("guest1", peer)...)
	}
	innocents := f.UDP("guest2", "guest4")
	f.Passing(slices.Concat(victims, innocents))

	b.press("/")
	b.until("the search has the focus", `document.activeElement.id === 'search'`)
	b.write("#search", address(t, l, "guest1"))
	b.until("the guest is found by its address",
		`document.querySelector('#search-hits [role=option][aria-selected=true]')?.innerText.includes('guest1')`)
	b.press(kb.Enter)
	b.until("its page is open", `document.querySelector('h1')?.innerText.includes('guest1')`)

	b.press("b")
	b.until("the dialog has the VM of the page", says("dialog [data-target]", "guest1"))
	b.until("the target is chosen", `document.querySelector('[data-target]')`)
	b.until("what it would touch is shown", `document.querySelector('[data-preview=ready]')?.innerText.includes('1')`)
	b.click("Block now")
	b.until("every kernel has it, and each node's receipt is shown",
		`document.querySelector('dialog [data-receipts=complete]') && document.querySelectorAll('dialog [data-receipt]').length === 3`)
	at := time.Now()
	f.Silent(victims, at)

	var blocks []client.Block
	for x, err := range l.Clients["node-3"].Blocks(t.Context(), client.BlockFilter{VM: "guest1"}) {
		if err != nil {
			t.Fatal(err)
		}
		blocks = append(blocks, x)
	}
	if len(blocks) != 1 || blocks[0].Actor != "user:admin" || blocks[0].Reason != "abuse" {
		t.Fatalf("the fleet has %+v", blocks)
	}

	b.click("Close")
	b.until("the guest's page says that it is cut off", `document.querySelector('h1 [data-restriction=full]')`)
	b.visit("/")
	b.until("the overview shows the guest as blocked", shownBlocked(vm))
	b.liftBlock(blocks[0].ID)
	f.Passing(victims)
	b.visit("/")
	b.until("the overview shows the guest as free", on(vm, "node-1")+" && !"+shownBlocked(vm))
	f.Lossless(innocents)
	b.quiet()
}

// liftBlock lifts a block on its page, and waits until every kernel has removed it.
func (b *tab) liftBlock(block string) {
	b.t.Helper()
	b.visit("/blacklist/" + block)
	b.click("Unblock " + block)
	b.until("the page asks for a confirmation", `document.querySelector('dialog[open]')`)
	b.confirm("Unblock")
	b.until("it is out of every kernel", `document.querySelector('[data-receipts=complete][data-over]')`)
}

// TestSlowAColleagueFollowsABlock changes a block on one node's page, and migrates the blocked guest. A colleague's page on another node
// must show the guest blocked, moved and free again. Neither page may reload.
func TestSlowAColleagueFollowsABlock(t *testing.T) {
	l := lab(t)
	vm := id(t, l, "guest1")
	colleague := open(t, l, "node-2")
	colleague.login("viewer")
	b := open(t, l, "node-1")
	b.login("operator")
	b.js(`(window.same = 1, true)`, new(bool))
	colleague.js(`(window.same = 1, true)`, new(bool))
	f := l.Flows(t)
	victims := append(f.UDP("guest1", "guest3"), f.UDP("guest1", fleet.Outside)...)
	f.Passing(victims)
	made, at := l.Block(t, "node-1", client.Target{VM: "guest1"})
	block := made.ID
	colleague.until("the colleague on another node sees it", shownBlocked(vm))

	b.visit("/blacklist/" + block)
	b.job("to make a block last longer", 3, func() {
		b.click("Edit")
		b.click("+1 h")
		b.until("what it touches is shown", `document.querySelector('dialog[open] [data-preview=ready]')?.innerText.includes('guest1')`)
		b.click("Save")
		b.until("the change is in every kernel", `document.querySelector('dialog[open] [data-receipts=complete]')`)
	})
	b.click("Close")
	b.until("the dialog closes", `!document.querySelector('dialog[open]')`)
	b.click("Edit")
	b.write("#e-end", " or so")
	b.until("a text that is no time is not saved as a block without an end",
		`document.querySelector('dialog[open] footer .main').title.startsWith('This time was not understood')`)
	b.click("Cancel")
	b.visit("/blacklist/schedule")
	b.until("the unblock is on the schedule", fmt.Sprintf(`document.querySelector('main').innerText.includes(%q)`, block))
	scheduled, err := l.Clients["node-2"].Block(t.Context(), block)
	if left := time.Until(scheduled.EndsAt); err != nil || left < 55*time.Minute || left > 65*time.Minute {
		t.Errorf("the block ends at %v, %v", scheduled.EndsAt, err)
	}

	b.visit("/")
	b.until("the guest is on its node", on(vm, "node-1"))
	l.Move(t, "guest1", "node-3")
	for _, x := range []*tab{b, colleague} {
		x.until("the guest has moved on the picture", on(vm, "node-3"))
		x.until("it is still blocked", shownBlocked(vm))
	}
	f.Silent(victims, at)
	b.liftBlock(block)
	f.Passing(victims)
	colleague.until("the colleague sees that it is free", "!"+shownBlocked(vm))
	for _, x := range []*tab{b, colleague} {
		var same bool
		if x.js(`window.same === 1`, &same); !same {
			t.Errorf("the page on %s was loaded anew", x.node)
		}
		x.quiet()
	}
	l.Move(t, "guest1", "node-1")
}

// TestSlowAPageSaysThatItsNodeIsCutOff cuts off a node from the fleet, and later kills its agent. The node's page must warn of both and
// link to the other nodes. Without a quorum, it must not offer to block. Afterwards it reconnects, and shows what happened in between.
func TestSlowAPageSaysThatItsNodeIsCutOff(t *testing.T) {
	l := lab(t)
	vm := id(t, l, "guest2")
	st, err := l.Clients["node-1"].Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	node := "node-3"
	if st.Leader == node {
		node = "node-2"
	}
	b := open(t, l, node)
	b.login("operator")
	b.until("the block button works", button("Block"))
	if err := l.CutNode(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	b.until("a banner says that there is no quorum", `document.querySelector('[data-banner=quorum]')`)
	b.until("the block button can't be used and says why",
		`[...document.querySelectorAll('header button')].some(e => e.getAttribute('aria-label') === 'Block' && e.getAttribute('aria-disabled') === 'true' && e.title.length > 10)`)
	b.until("the banner leads to the same page on the other nodes", elsewhere(l, node, "/"))
	block, _ := l.Block(t, st.Leader, client.Target{VM: "guest2"})
	if err := l.HealNode(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	b.until("the banner goes", `!document.querySelector('[data-banner=quorum]')`)
	b.until("what happened meanwhile is shown", shownBlocked(vm))
	l.Lift(t, st.Leader, block.ID)
	b.until("and what happens since", "!"+shownBlocked(vm))
	b.quiet()

	if err := l.KillAgent(t.Context(), node, 15); err != nil {
		t.Fatal(err)
	}
	b.until("a banner says that the node does not answer", `document.querySelector('[data-banner=lost]')`)
	b.until("the banner still leads to the other nodes", elsewhere(l, node, "/"))
	var link string
	b.js(`document.querySelector('[data-banner=lost] a').href`, &link)
	other := open(t, l, st.Leader)
	other.run("follow the link", chromedp.Navigate(link))
	other.login("viewer")
	if err := l.StartAgent(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	b.until("the page comes back by itself", `!document.querySelector('[data-banner]')`)
	block, _ = l.Block(t, st.Leader, client.Target{VM: "guest2"})
	b.until("and follows", shownBlocked(vm))
	l.Lift(t, st.Leader, block.ID)
}

// elsewhere is a JavaScript expression: the banner has a link to the same page of every other node.
func elsewhere(l *rig.Rig, node, path string) string {
	var want []string
	for _, n := range l.Nodes() {
		if n.Name != node {
			want = append(want, n.API+path)
		}
	}
	slices.Sort(want)
	return fmt.Sprintf(`[...document.querySelectorAll('[data-banner] a')].map(e => e.getAttribute('href')).sort().join() === %q`,
		strings.Join(want, ","))
}

// TestSlowAViewerOnlyLooks expects no buttons for changes that the scope does not allow, and a refusal by the API.
func TestSlowAViewerOnlyLooks(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.login("viewer")
	b.press("b")
	for _, path := range []string{"/", "/vms", "/vms/" + id(t, l, "guest1"), "/blacklist", "/lists", "/nodes", "/nodes/node-1", "/settings"} {
		b.visit(path)
		b.until(path+" is shown", `document.querySelector('h1, h2')`)
		var offered bool
		b.js(`!!document.querySelector('dialog[open]') || [...document.querySelectorAll('button')].some(e => /^(Block|Unblock|Import|Drain|Retire|Add a node|Save$)\b/.test(e.getAttribute('aria-label') ?? e.textContent.trim()))`, &offered)
		if offered {
			b.shootFailure()
			t.Errorf("%s offers a viewer what it may not do", path)
		}
	}
	for _, path := range []string{"/v1/audit", "/v1/users", "/v1/tokens", "/v1/join-tokens"} {
		var status int
		if b.js(fmt.Sprintf(`fetch(%q).then(r => r.status)`, path), &status); status != 403 {
			t.Errorf("%s answers a viewer %d", path, status)
		}
	}
	var status int
	b.js(`fetch('/v1/blocks', {method: 'POST', headers: {'Palisade-CSRF': '1', 'Content-Type': 'application/json'}, body: JSON.stringify({target: {vm: 'guest1'}})}).then(r => r.status)`, &status)
	if status != 403 {
		t.Errorf("a viewer's block is answered %d", status)
	}
	b.js(`(document.querySelector('header summary').click(), true)`, new(bool))
	b.click("Log out")
	b.until("the login is shown", `document.querySelector('#password')`)
	if b.js(`fetch('/v1/status').then(r => r.status)`, &status); status != 401 {
		t.Errorf("after the logout, the status is answered %d", status)
	}
	b.quiet()
}

// TestSlowHostileNamesDoNoHarm puts names and notes that an attacker might choose into the fields that the page shows.
func TestSlowHostileNamesDoNoHarm(t *testing.T) {
	l := lab(t)
	names := []string{
		`<script>window.pwned=1</script>`, `"><img src=x onerror=window.pwned=1>`, `{{constructor.constructor('window.pwned=1')()}}`,
		`javascript:window.pwned=1`,
		strings.Repeat("W", 255), strings.Repeat("\u0301", 120), "\u05e9\u05dc\u05d5\u05dd<b>",
	}
	refused := []string{"abc\u202egnp.exe", "\u2066evil\u2069\u200b", "a\tb", strings.Repeat("x", 10<<10)}
	ctx := t.Context()
	for i, name := range names {
		vm := fmt.Sprintf("hostile-%d", i)
		body := map[string]any{"name": name, "owner": name, "addresses": []string{netip.AddrFrom4([4]byte{198, 51, 100, byte(i + 1)}).String()}}
		if err := l.Call(ctx, "node-1", "PUT", "/v1/vms/"+vm, body, nil); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range refused { // the API refuses invisible characters and names of 10 KB
		if err := l.Call(ctx, "node-1", "PUT", "/v1/vms/refused", map[string]string{"name": name}, nil); err == nil {
			t.Errorf("the API takes the name %.40q", name)
		}
	}
	var block client.Block
	if err := l.Call(ctx, "node-1", "POST", "/v1/blocks", map[string]any{"target": map[string]string{"vm": "hostile-0"},
		"note": ("first line:\n" + strings.Repeat("<b>4 KB</b> ", 400))[:4096], "reason": "abuse"}, &block); err != nil {
		t.Fatal(err)
	}
	b := open(t, l, "node-1")
	b.login("admin")
	for _, path := range []string{"/", "/vms", "/vms?search=" + "%3Cscript%3E", "/vms/hostile-0", "/vms/hostile-4", "/vms/hostile-5",
		"/vms/hostile-6", "/blacklist", "/blacklist/" + block.ID, "/accounts/" + "%3Cscript%3Ewindow.pwned=1%3C%2Fscript%3E", "/audit",
		"/vms/%3Cimg%20src=x%20onerror=window.pwned=1%3E"} {
		b.go_(path)
		for _, width := range []int64{1440, 360} {
			b.size(width, 800, width == 360)
			b.until(path+" is shown", shown)
			b.fits(path, width)
		}
	}
	b.visit("/blacklist")
	b.until("the list has the note in one line", says(fmt.Sprintf("tr[data-block=%s]", block.ID), "first line: <b>4 KB"))
	b.visit("/blacklist/" + block.ID)
	b.until("the block's page has all of its lines",
		`(e => e?.textContent.length === 4096 && e.innerText.startsWith('first line:\n<b>4 KB'))(document.querySelector('main .facts bdi.lines'))`)
	b.visit("/")
	b.press("/")
	b.write("#search", "<script>")
	b.until("the search shows the name as it is", `document.querySelector('#search-hits')?.innerText.includes('<script>')`)
	var pwned, inline bool
	b.js(`window.pwned !== undefined`, &pwned)
	b.js(`!!document.querySelector('main script, main img[src=x], main i, main b[onerror]')`, &inline)
	if pwned || inline {
		t.Error("a name was taken for markup")
	}
	b.quiet()
}

// fits checks that nothing is wider than the window.
func (b *tab) fits(what string, width int64) {
	b.t.Helper()
	var wide int64
	if b.js(`document.documentElement.scrollWidth`, &wide); wide > width {
		b.shootFailure()
		b.t.Errorf("%s is %d pixels wide in a window of %d", what, wide, width)
	}
}
