package browser

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/test/rig"
)

// job fails the test if a task takes too many clicks. The tests of this package have these fifteen tasks:
//
//	see what happened last night           1    block what a complaint names               2
//	block 40 overdue accounts              4    block the VMs that are ticked in a table   5
//	undo what was just done                1    answer an incident                         2
//	unblock who has paid                   3    put in force what a policy proposes        2
//	block again what was unblocked         2    block the VM with the most traffic         3
//	close a VM's mail for a day, typed     0    switch on a ready policy                   1
//	say why a server is down, and by whom  0    make a block last longer                   3
//	unblock some of many at once           5
func (b *tab) job(what string, maxClicks int, do func()) {
	b.t.Helper()
	before := b.clicks
	do()
	if n := b.clicks - before; n > maxClicks {
		b.t.Errorf("%s takes %d clicks, want at most %d", what, n, maxClicks)
	}
}

// paste pastes a text into a field, as from a mail or a table.
func (b *tab) paste(selector, text string) {
	b.t.Helper()
	b.until("there is "+selector, fmt.Sprintf(`document.querySelector(%q)`, selector))
	b.js(fmt.Sprintf(`(() => {
		const field = document.querySelector(%q), data = new DataTransfer();
		field.focus();
		data.setData('text/plain', %s);
		field.dispatchEvent(new ClipboardEvent('paste', {clipboardData: data, bubbles: true, cancelable: true}));
		return true;
	})()`, selector, quote(text)), new(bool))
}

// pick clicks a choice in the open dialog by its text.
func (b *tab) pick(text string) {
	b.t.Helper()
	b.clicks++
	choice := fmt.Sprintf(`[...document.querySelectorAll('dialog[open] .seg label')].find(e => e.textContent.trim() === %s)`, quote(text))
	b.until("there is a choice "+text, choice)
	b.js("("+choice+".click(), true)", new(bool))
}

// tick ticks a box by its name.
func (b *tab) tick(name string) {
	b.t.Helper()
	b.clicks++
	box := fmt.Sprintf(`document.querySelector('input[type=checkbox][aria-label=' + CSS.escape(%s) + ']')`, quote(name))
	b.until("there is a box "+name, box)
	b.js("("+box+".click(), true)", new(bool))
}

// blocks returns the ids of all blocks in a state, except for the known ones.
func blocks(t *testing.T, l *rig.Rig, state string, known ...string) (ids []string) {
	t.Helper()
	for b, err := range l.Clients["node-1"].Blocks(t.Context(), client.BlockFilter{State: state}) {
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(known, b.ID) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// TestSlowFortyAccountsAreBlockedTogether pastes a column with the ids of 40 accounts, blocks them all, and undoes that with one click.
func TestSlowFortyAccountsAreBlockedTogether(t *testing.T) {
	l := lab(t)
	var column strings.Builder
	for i := range 40 {
		id := fmt.Sprintf("overdue-%d", i)
		if err := l.Call(t.Context(), "node-1", "PUT", "/v1/accounts/"+id, map[string]string{"note": "pays late"}, nil); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintln(&column, id)
	}
	column.WriteString("overdue-x\n")
	b := open(t, l, "node-2")
	b.login("operator")
	b.job("to block 40 accounts", 4, func() {
		b.click("Block")
		b.paste("#block-target", column.String())
		b.until("all are found and ticked, but the one that is not there",
			`document.querySelector('dialog [data-chosen="40"]') && document.querySelector('dialog [data-unknown="1"]')?.innerText.includes('overdue-x')`)
		b.pick("Unpaid, from tomorrow 9:00")
		b.until("it says what that touches", `document.querySelector('dialog [data-preview=ready]')`)
		b.click("Schedule 40 blocks")
		b.until("all are agreed", `document.querySelector('dialog [data-several="40"]')`)
	})
	if n := len(blocks(t, l, "pending")); n != 40 {
		t.Errorf("%d blocks are agreed, want 40", n)
	}
	b.job("to undo", 1, func() {
		b.click("Undo")
		b.until("the dialog closes", `!document.querySelector('dialog[open]')`)
	})
	if left := blocks(t, l, "pending"); len(left) > 0 {
		t.Errorf("these are still agreed: %v", left)
	}
	b.quiet()
}

// TestSlowALogNamesWhatToBlock pastes a complaint that names an address of a guest and a foreign one. The guest's address has [.] instead
// of dots, as is usual in reports of abuse.
func TestSlowALogNamesWhatToBlock(t *testing.T) {
	l := lab(t)
	vm, addr := id(t, l, "guest3"), address(t, l, "guest3")
	b := open(t, l, "node-1")
	b.login("operator")
	b.job("to block what a complaint names", 3, func() {
		b.click("Block")
		b.paste("#block-target", "Hello,\nyour server "+strings.ReplaceAll(addr, ".", "[.]")+":4444 attacks 203.0.113.7.\nThanks")
		b.until("neither side is ticked", `document.querySelectorAll('dialog [data-chosen="0"] [data-group]').length === 2`)
		b.clickOn("[data-group=ours] input")
		b.until("the preview names the guest", says("dialog [data-vm-names]", "guest3"))
		b.click("Block 1 now")
		b.until("it is in every kernel", `document.querySelector('dialog [data-receipts=complete]')`)
	})
	b.click("Close")
	b.visit("/")
	b.until("the guest is blocked", shownBlocked(vm))
	b.click("Undo")
	b.until("the guest is free", "!"+shownBlocked(vm))
	b.quiet()
}

// TestSlowAPastedTableAsksForItsColumn pastes invoices of two guests, one of which has changed hands. Then it asks who had the address
// of that guest before.
func TestSlowAPastedTableAsksForItsColumn(t *testing.T) {
	l := lab(t)
	sold, addr := id(t, l, "guest2"), address(t, l, "guest2")
	give := func(owner string) time.Time {
		t.Helper()
		if err := l.Call(t.Context(), "node-1", "PUT", "/v1/vms/"+sold, map[string]string{"owner": owner}, nil); err != nil {
			t.Fatal(err)
		}
		var at time.Time
		l.Eventually(t, "the history has "+owner+" for two seconds", func() error {
			var had struct{ Items []wire.Tenancy }
			at = time.Now().Add(-time.Second).Truncate(time.Second)
			err := l.Call(t.Context(), "node-1", "GET", "/v1/owners?vm="+sold+"&at="+at.UTC().Format(time.RFC3339), nil, &had)
			if err == nil && (len(had.Items) != 1 || had.Items[0].Owner != owner) {
				err = fmt.Errorf("it has %+v", had.Items)
			}
			return err
		})
		return at
	}
	before, err := l.Clients["node-1"].VM(t.Context(), sold)
	if err != nil {
		t.Fatal(err)
	}
	then := give("seller")
	give("buyer")
	b := open(t, l, "node-1")
	b.login("operator")
	b.click("Block")
	b.paste("#block-target", "Invoice\tServer\tBackup on\n1001\tguest1\tguest3\n1002\tguest2\tguest4\n")
	b.until("nothing is ticked", `document.querySelector('dialog [data-chosen="0"] [data-columns="3"]')`)
	b.js(`(document.querySelector('dialog [data-columns] input[value="2"]').click(), true)`, new(bool))
	b.until("two are ticked, with their rows and the warning", `document.querySelector('dialog [data-chosen="2"] [data-changed-hands]') &&
		document.querySelector('dialog [data-context]').innerText.includes('1001 guest1') && document.querySelector('dialog [data-warned]')`)
	b.click("Cancel")
	b.write("#search", addr+" "+then.UTC().Format(time.DateTime)+" UTC")
	b.until("the seller had it then", `document.querySelector('#search-hits').innerText.includes('seller') &&
		!document.querySelector('#search-hits').innerText.includes('buyer')`)
	b.write("#search", " or so")
	b.until("nobody is named for an unclear time", says("#search-hits", "not understood")+` && !document.querySelector('#search-hits .hit')`)
	give(before.Owner)
	b.quiet()
}

// TestSlowALiftIsUndone lifts a block that closes a port for two hours. The button Undo must add an equal block. Then the same port is
// blocked once more, from the page of the lifted block.
func TestSlowALiftIsUndone(t *testing.T) {
	l := lab(t)
	var made client.Block
	body := map[string]any{"target": map[string]string{"vm": "guest4"}, "kind": "ports", "ports": []string{"tcp/25"}, "direction": "out",
		"reason": "abuse", "note": "spam", "duration": "2h"}
	if err := l.Call(t.Context(), "node-1", "POST", "/v1/blocks", body, &made); err != nil {
		t.Fatal(err)
	}
	b := open(t, l, "node-3")
	b.login("operator")
	b.liftBlock(made.ID)
	b.job("to undo", 1, func() {
		b.click("Undo")
		b.until("the dialog closes", `!document.querySelector('dialog[open]')`)
	})
	active := blocks(t, l, "active")
	if len(active) != 1 {
		t.Fatalf("active are %v, want one block", active)
	}
	block := state(t, l, active[0])
	if block.Kind != made.Kind || len(block.Ports) != 1 || block.Direction != made.Direction || block.Note != made.Note ||
		!block.EndsAt.Equal(made.EndsAt) || block.ID != made.ID || block.Actor != made.Actor {
		t.Errorf("Undo has added the block %+v, the lifted one was %+v", block, made)
	}
	l.Lift(t, "node-1", made.ID)
	b.visit("/blacklist/" + made.ID)
	b.job("to block again", 2, func() {
		b.click("Block again: " + made.ID)
		b.until("the dialog is filled in",
			`document.querySelector('dialog #b-ports')?.value === 'tcp/25' && document.querySelector('dialog [data-preview=ready]')`)
		b.click("Block now")
		b.until("it is blocked", `document.querySelector('dialog [data-receipts=complete]')`)
	})
	b.quiet()
}

// TestSlowTheLastNightIsOneClickAway lifts a block. The timeline and the VM's page must show this, with the user and the note. A search for
// another user must not.
func TestSlowTheLastNightIsOneClickAway(t *testing.T) {
	l := lab(t)
	var made client.Block
	if err := l.Call(t.Context(), "node-1", "POST", "/v1/blocks", map[string]any{"target": map[string]string{"vm": "guest5"},
		"reason": "abuse", "note": "report 4711"}, &made); err != nil {
		t.Fatal(err)
	}
	b := open(t, l, "node-2")
	b.login("admin")
	b.liftBlock(made.ID)
	b.click("Close")
	liftShown := fmt.Sprintf(`[...document.querySelectorAll('main [data-moment=block_lifted]')].some(e =>
		e.querySelector('a[href="/blacklist/%s"]') && ['guest5', 'report 4711', 'by admin'].every(x => e.innerText.includes(x)))`, made.ID)
	b.job("to see the last night", 1, func() {
		b.click("Activity")
		b.until("the lift is told, with who and why", liftShown)
	})
	b.write("main input[type=search]", "operator")
	b.until("what somebody else did is not shown", "location.search.includes('operator') && !"+liftShown)
	b.visit("/vms/" + id(t, l, "guest5"))
	b.until("the VM's page has the same list", liftShown)
	b.quiet()
}

// TestSlowOneFieldDoesAll types a command into the search field, and confirms it with a key. The same field opens a page by a part of its
// name, and takes a pasted list of guests.
func TestSlowOneFieldDoesAll(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.login("operator")
	const press = `(document.activeElement.dispatchEvent(new KeyboardEvent('keydown', {key: %q, code: %q, ctrlKey: true, bubbles: true, cancelable: true})), true)`
	b.job("to close a guest's mail for a day", 0, func() {
		b.js(fmt.Sprintf(press, "k", "KeyK"), new(bool))
		b.until("the search has the focus", `document.activeElement.id === 'search'`)
		b.write("#search", "block guest6 mail 1d")
		b.press(kb.Enter)
		b.until("the dialog is filled in",
			`document.querySelector('dialog #b-ports')?.value.includes('tcp/25') && document.querySelector('dialog [data-preview=ready]')`)
		b.js(fmt.Sprintf(press, "Enter", "Enter"), new(bool))
		b.until("it is in every kernel", `document.querySelector('dialog [data-receipts=complete]')`)
	})
	active := blocks(t, l, "active")
	if len(active) != 1 {
		t.Fatalf("active are %v, want one block", active)
	}
	if block := state(t, l, active[0]); block.Kind != "ports" || time.Until(block.EndsAt) < 23*time.Hour {
		t.Errorf("the block is %+v", block)
	}
	b.click("Undo")
	b.write("#search", "Nod")
	b.press(kb.Enter)
	b.until("a part of its name opens a page", `location.pathname === '/nodes'`)
	b.paste("#search", "guest1\nguest2")
	b.until("the dialog has both", `document.querySelector('dialog [data-chosen="2"]')`)
	b.click("Cancel")
	b.until("the search has the focus again", `!document.querySelector('dialog') && document.activeElement.id === 'search'`)
	b.quiet()
}

// TestSlowAReadyPolicyIsSwitchedOn switches a ready policy on with one click, and off again. Before that, the page must say what the policy
// would have done.
func TestSlowAReadyPolicyIsSwitchedOn(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.login("admin")
	b.visit("/policies")
	b.until("it says what it would have done", says("[data-ready=spam]", "In the last 7 days"))
	b.job("to switch a policy on", 1, func() {
		b.click("Enable spam")
		b.until("it is on", says("[data-policies]", "spam")+` && !document.querySelector('[data-ready=spam]')`)
	})
	b.click("Delete spam")
	b.confirm("Delete")
	b.until("it is off", `document.querySelector('[data-ready=spam][data-on=false]')`)
	b.quiet()
}

// TestSlowSomebodyHasPaid finds an account by its id, and lifts its block.
func TestSlowSomebodyHasPaid(t *testing.T) {
	l := lab(t)
	if err := l.Call(t.Context(), "node-1", "PUT", "/v1/accounts/late-payer", map[string]string{"note": "pays late"}, nil); err != nil {
		t.Fatal(err)
	}
	var made client.Block
	if err := l.Call(t.Context(), "node-1", "POST", "/v1/blocks", map[string]any{"target": map[string]string{"account": "late-payer"},
		"reason": "unpaid"}, &made); err != nil {
		t.Fatal(err)
	}
	b := open(t, l, "node-3")
	b.login("operator")
	b.job("to unblock who has paid", 3, func() {
		b.press("/")
		b.write("#search", "late-payer")
		b.until("the account is found",
			`document.querySelector('#search-hits [role=option][aria-selected=true]')?.innerText.includes('late-payer')`)
		b.press(kb.Enter)
		b.click("Unblock " + made.ID)
		b.confirm("Unblock")
		b.until("it is out of every kernel", `document.querySelector('dialog [data-receipts=complete][data-over]')`)
	})
	b.quiet()
}
