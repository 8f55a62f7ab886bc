package browser

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/palisade/palisade/httpapi/client"
)

// TestSlowALiftSaysWhatStaysBlocked lifts one of several blocks on a VM. The dialog says in advance that the VM stays blocked.
func TestSlowALiftSaysWhatStaysBlocked(t *testing.T) {
	l := lab(t)
	vm := id(t, l, "guest4")
	abuse, _ := l.Block(t, "node-1", client.Target{VM: "guest4"})
	unpaid, err := l.Clients["node-2"].AddBlock(t.Context(), client.BlockRequest{Target: client.Target{VM: "guest4"}, Reason: "unpaid"},
		client.Write{Wait: true})
	if err != nil {
		t.Fatal(err)
	}
	b := open(t, l, "node-3")
	b.login("operator")
	b.visit("/blacklist/" + abuse.ID)
	b.click("Unblock " + abuse.ID)
	b.until("it names the guest", says("dialog[open] [data-lift-target]", "guest4"))
	b.until("it says what stays", says("dialog[open] [data-still-blocked] a[href$="+unpaid.Block.ID+"]", "for an unpaid bill"))
	b.confirm("Unblock")
	b.until("it is out of every kernel", `document.querySelector('dialog [data-receipts=complete]')`)
	b.click("Close")
	b.visit("/")
	b.until("the VM is still blocked", shownBlocked(vm))
	b.visit("/blacklist/" + unpaid.Block.ID)
	b.click("Unblock " + unpaid.Block.ID)
	b.until("it says that nothing else does", `document.querySelector('dialog[open] [data-freed]')`)
	b.confirm("Unblock")
	b.until("it is out of every kernel", `document.querySelector('dialog [data-receipts=complete]')`)
	b.click("Close")
	b.visit("/")
	b.until("the VM is free", "!"+shownBlocked(vm))
	b.quiet()
}

// TestSlowChangesWaitForADeadNode: while a node's agent is dead, the map and the lists of blocks name the blocks and the lifts that the
// node has not applied. A VM whose block was lifted is not shown as free there.
func TestSlowChangesWaitForADeadNode(t *testing.T) {
	l := lab(t)
	t.Cleanup(func() { l.Heal(t) })
	vm := id(t, l, "guest6")
	g, err := l.Guest("guest6")
	if err != nil {
		t.Fatal(err)
	}
	lifted, _ := l.Block(t, "node-1", client.Target{VM: vm})
	if err := l.KillAgent(t.Context(), g.Node, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if err := l.Call(t.Context(), "node-1", "DELETE", "/v1/blocks/"+lifted.ID, nil, nil); err != nil {
		t.Fatal(err)
	}
	var blocked client.Block
	if err := l.Call(t.Context(), "node-1", "POST", "/v1/blocks", client.BlockRequest{Target: client.Target{Prefix: "203.0.113.9"}},
		&blocked); err != nil {
		t.Fatal(err)
	}
	b := open(t, l, "node-1")
	b.login("operator")
	card := fmt.Sprintf(`document.querySelector('[data-node=%q] [data-waits]')?.innerText`, g.Node)
	b.until("the map names both beside the node",
		fmt.Sprintf(`(s => s?.includes('guest6') && s.includes('may still be in force') && s.includes('203.0.113.9') && s.includes('not in force yet'))(%s)`, card))
	b.visit("/blacklist?state=lifted")
	b.until("the list of lifts names the node",
		fmt.Sprintf(`document.querySelector('[data-block=%q] [data-waits]')?.innerText.includes(%q)`, lifted.ID, g.Node))
	b.visit("/blacklist")
	b.until("the list of blocks names the node",
		fmt.Sprintf(`document.querySelector('[data-block=%q] [data-waits]')?.innerText.includes(%q)`, blocked.ID, g.Node))
	b.visit("/vms/" + vm)
	b.until("the VM is not shown as free", `document.querySelector('[data-not-lifted]') && document.querySelector('[data-still-blocked]')`)
	if err := l.StartAgent(t.Context(), g.Node); err != nil {
		t.Fatal(err)
	}
	b.until("the VM is free once its node is back", `!document.querySelector('[data-not-lifted]')`)
	b.visit("/")
	b.until("nothing waits any more", `document.querySelector('[data-node]') && !document.querySelector('[data-waits]')`)
	b.quiet()
}
