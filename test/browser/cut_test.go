package browser

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// says is a JavaScript expression: the first element that a selector finds contains this text.
func says(selector, text string) string {
	return fmt.Sprintf(`document.querySelector(%s)?.innerText.replace(/\s+/g, ' ').includes(%s)`, quote(selector), quote(text))
}

// TestSlowABlockWithoutTheAgentOfItsVM blocks a VM on a node whose agent is dead, so that the VM is not cut off yet. The dialog must say so
// before and after the request. So must the pages of the block and of the VM, and the table of VMs, until the agent is back.
func TestSlowABlockWithoutTheAgentOfItsVM(t *testing.T) {
	l := lab(t)
	guests := l.Guests()
	guest := guests[slices.IndexFunc(guests, func(g fleet.Guest) bool { return g.Node == "node-3" })]
	b := open(t, l, "node-1")
	b.login("operator")
	if err := l.KillAgent(t.Context(), "node-3", 9); err != nil {
		t.Fatal(err)
	}
	b.until("the overview shows that the agent is dead", `document.querySelector('.node.sick[data-node=node-3]')`)
	warning := guest.Name + " is NOT cut off yet: it runs on node-3; its agent does not answer; start it there: systemctl start palisade"
	b.press("b")
	b.write("#block-target", guest.Name)
	b.until("the guest is offered", says("#target-hits [role=option][aria-selected=true]", guest.Name))
	b.press(kb.Enter)
	b.until("the dialog says it before the button", says("dialog [data-not-cut-off]", warning))
	b.until("it does not promise all nodes", says("dialog", "not take effect on all nodes")+" && !"+says("dialog", "all 3 nodes"))
	b.click("Block now")
	b.until("the other nodes have it", `document.querySelectorAll('dialog [data-receipt]').length === 2`)
	b.until("the result says it", says("dialog [data-receipts=waiting] [data-not-cut-off]", warning))
	b.click("Close")
	var shown client.VM
	if err := l.Call(t.Context(), "node-1", "GET", "/v1/vms/"+guest.VM, nil, &shown); err != nil || len(shown.Blocks) != 1 {
		t.Fatalf("the VM has the blocks %v, want one; error: %v", shown.Blocks, err)
	}
	holder := shown.Blocks[0]
	for name, path := range map[string]string{"vm": "/vms/" + guest.VM, "block": "/blacklist/" + holder} {
		b.visit(path)
		b.until("the page of the "+name+" says it", says("main [data-not-cut-off]", warning))
		b.size(360, 740, true)
		b.fits(path, 360)
		b.size(1440, 900, false)
	}
	b.visit("/vms?search=" + guest.VM)
	b.until("the table says it", says(".scroller .c-holds", "not in force yet"))
	b.size(360, 740, true)
	b.fits("/vms", 360)
	b.size(1440, 900, false)
	b.js(`(localStorage.setItem('lang', 'ru'), true)`, new(bool))
	b.go_("/vms/" + guest.VM)
	b.until("the Russian page says it in Russian", says("main [data-not-cut-off]", "агент этого узла не отвечает"))
	if err := l.StartAgent(t.Context(), "node-3"); err != nil {
		t.Fatal(err)
	}
	b.until("the VM is cut off once its agent is back",
		`!document.querySelector('[data-not-cut-off]') && document.querySelector('h1 [data-restriction=full]')`)
	b.quiet()
}

// TestSlowABlockSaysWhatItLeavesOpen expects hints for blocks that do not cut a VM off: on ports, single addresses, and accounts without
// VMs.
func TestSlowABlockSaysWhatItLeavesOpen(t *testing.T) {
	l := lab(t)
	ctx := t.Context()
	vm := id(t, l, "guest2")
	if err := l.Call(ctx, "node-1", "PUT", "/v1/vms/"+vm, map[string]any{"owner": "acct-1001"}, nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Call(context.Background(), "node-1", "PUT", "/v1/vms/"+vm, map[string]any{}, nil); err != nil {
			t.Error(err)
		}
	})
	b := open(t, l, "node-1")
	b.login("operator")
	typed := address(t, l, "guest2")
	b.press("b")
	b.write("#block-target", typed)
	b.until("the VM comes before its address", says("#target-hits [role=option][aria-selected=true]", "guest2"))
	b.press(kb.ArrowDown)
	b.until("then the address alone", says("#target-hits [role=option][aria-selected=true]", typed+" Address"))
	b.press(kb.Enter)
	_, v6 := l.Ends(t, "guest2")
	b.until("what stays open is named", says("dialog [data-open-addresses]", v6.Addr.String()))
	b.click("Cancel")

	b.visit("/accounts/act-1001")
	b.until("the account is shown", `document.querySelector('h1')?.innerText.includes('act-1001')`)
	b.click("Block")
	const none = "account act-1001 covers no VM now; accounts with a similar id: acct-1001"
	b.until("the dialog warns of an account without VMs", says("dialog [data-warning]", none))
	b.click("Block now")
	b.until("the result begins with it", says("dialog .stack > :first-child[data-warning]", none)+
		` && document.querySelector('dialog [data-receipts]')`)
	b.js(`(document.querySelector('dialog[open] footer [aria-label^="Unblock "]').click(), true)`, new(bool))
	const lift = `document.querySelector('dialog[open]:has([data-lift-target])')`
	b.until("the dialog of the lift is above the result", lift)
	b.js("("+lift+".querySelector('footer .btn.main').click(), true)", new(bool))
	b.until("both say that the block is lifted",
		`(d => d.length === 2 && d.every(e => e.querySelector('[data-receipts=complete]')?.dataset.over))([...document.querySelectorAll('dialog[open]')])`)
	b.click("Close")
	b.click("Close")

	if _, err := l.Clients["node-2"].AddBlock(ctx, client.BlockRequest{Target: client.Target{VM: vm}, Kind: "ports",
		Ports: []client.Port{{Protocol: "tcp", From: 25}}, Direction: "out"}, client.Write{Wait: true}); err != nil {
		t.Fatal(err)
	}
	l.Block(t, "node-1", client.Target{VM: "guest1"})
	b.visit("/vms")
	row := func(guest, text string) string {
		return fmt.Sprintf(`[...document.querySelectorAll('.scroller .r')].some(e => e.innerText.includes(%s) && e.querySelector('.c-holds').innerText.includes(%s))`, quote(guest), quote(text))
	}
	b.until("the table tells the three states apart", row("guest2", "outgoing mail closed")+" && "+row("guest1", "cut off")+" && "+
		row("guest3", "not blocked"))
	const focus = `(document.querySelector(%q).focus(), true)`
	b.js(fmt.Sprintf(focus, ".scroller"), new(bool))
	b.press(kb.ArrowDown)
	b.until("a row is selected", `document.querySelector('.scroller .r.at')`)
	b.js(fmt.Sprintf(focus, ".scroller .c-act button"), new(bool))
	b.press(kb.Enter)
	b.until("the button blocks, instead of opening the selected VM", `location.pathname === '/vms' && document.querySelector('dialog[open]')`)
	b.click("Cancel")
	b.size(360, 740, true)
	b.fits("/vms", 360)
	b.size(1440, 900, false)
	b.visit("/vms/" + vm)
	b.until("the VM's page says it", says("h1 [data-restriction=partial]", "outgoing mail closed"))
	b.quiet()
}

// TestSlowABlockOutlivesItsVM: when a VM has been forgotten on its page, the block on it stays. The blacklist marks such blocks, and can
// show them alone.
func TestSlowABlockOutlivesItsVM(t *testing.T) {
	l := lab(t)
	if err := l.Call(t.Context(), "node-1", "PUT", "/v1/vms/vm-left", map[string]any{"name": "left"}, nil); err != nil {
		t.Fatal(err)
	}
	made, _ := l.Block(t, "node-1", client.Target{VM: "vm-left"})
	l.Block(t, "node-1", client.Target{VM: "guest1"})
	b := open(t, l, "node-2")
	b.login("operator")
	b.visit("/vms/vm-left")
	b.click("Forget")
	b.until("it says what becomes of the block", says("dialog[open]", "Blocks on it stay")+
		fmt.Sprintf(` && document.querySelector('dialog[open] a[href$=%s]')`, made.ID))
	b.click("Forget")
	b.until("the table of VMs is shown", `location.pathname === '/vms' && document.querySelector('.scroller .r')`)
	b.visit("/blacklist")
	b.until("the block is marked", says(fmt.Sprintf(`tr[data-block=%s] [data-gone]`, made.ID), "VM is gone"))
	b.visit("/blacklist?target_gone=true")
	b.until("it is listed apart", fmt.Sprintf(
		`document.querySelectorAll('tr[data-block]').length === 1 && document.querySelector('tr[data-block=%s]')`, made.ID))
	b.size(360, 740, true)
	b.fits("/blacklist", 360)
	b.size(1440, 900, false)
	b.click("Unblock " + made.ID)
	b.confirm("Unblock")
	b.until("it is out of every kernel", `document.querySelector('dialog [data-receipts=complete]')`)
	b.quiet()
}
