package browser

import (
	"net/http"
	"testing"

	"github.com/palisade/palisade/httpapi/client"
)

// TestSlowUnblockingStartsWithWhatTheUserLooksAt: neither a search for an address nor the page of a VM frees more than that by default.
func TestSlowUnblockingStartsWithWhatTheUserLooksAt(t *testing.T) {
	l := lab(t)
	network, _ := l.Block(t, "node-1", client.Target{Prefix: "203.0.113.0/24"})
	b := open(t, l, "node-3")
	b.login("operator")
	b.visit("/blacklist?search=203.0.113.9")
	b.click("Unblock " + network.ID)
	b.until("the preview has the address alone", says("dialog[open] [data-unblock=excepted]", "203.0.113.9"))
	b.confirm("Unblock")
	b.until("all nodes have it", `document.querySelector('dialog [data-receipts=complete]')`)
	b.click("Close")
	if got := state(t, l, network.ID); got.State != "active" || len(got.Exceptions) != 1 {
		t.Fatalf("the block is %+v", got)
	}
	b.visit("/blacklist/" + network.ID)
	b.until("the block shows its exemption", says("[data-exemptions]", "203.0.113.9"))
	b.click("End the exemption: 203.0.113.9")
	b.confirm("End the exemption")
	b.until("the exemption is gone", `!document.querySelector('[data-exemptions]')`)

	setOwner := func(owner string) {
		for _, guest := range []string{"guest1", "guest2"} {
			if err := l.Call(t.Context(), "node-1", http.MethodPut, "/v1/vms/"+id(t, l, guest), map[string]string{"owner": owner}, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	setOwner("late-payer")
	defer setOwner("")
	synced, err := l.Clients["node-1"].SyncBlocks(t.Context(), "unpaid", []byte("late-payer\n"), client.Sync{})
	if err != nil {
		t.Fatal(err)
	}
	unpaid := synced.Results[0].Block
	b.visit("/vms/" + id(t, l, "guest1"))
	b.click("Unblock " + unpaid.ID)
	b.until("the preview has the VM alone", says("dialog[open] [data-unblock=excepted]", "guest1"))
	b.size(1280, 800, false)
	b.js(`(['whole', 'now'].forEach(v => document.querySelector('dialog input[value=' + v + ']').click()), true)`, new(bool))
	b.until("the preview names both VMs", says("dialog[open] [data-affected]", "guest1, guest2"))
	b.until("it warns of the sync", says("dialog[open] [data-reblock=sync]", "7d"))
	b.click("Give time to pay")
	b.until("the preview has the grace period", `document.querySelector('dialog [data-unblock=paused]')`)
	b.confirm("Unblock")
	b.until("all nodes have it", `document.querySelector('dialog [data-receipts=complete]')`)
	if got := state(t, l, unpaid.ID); !got.Paused {
		t.Errorf("after the unblock: %+v", got)
	}
	b.click("Undo")
	b.until("the dialog closes", `!document.querySelector('dialog[open]')`)
	if got := state(t, l, unpaid.ID); got.State != "active" || got.Actor != unpaid.Actor {
		t.Errorf("after the undo: %+v", got)
	}
	b.quiet()

	callAPI(t, l, "PUT", "/v1/users/desk", map[string]string{"scope": "support", "password": password})
	desk := open(t, l, "node-3")
	desk.login("desk")
	desk.giveTimeToPay("/vms/"+id(t, l, "guest1"), unpaid.ID, "excepted")
	desk.click("Give time to pay " + unpaid.ID)
	desk.until("more time can be given to the same VM", hasValue("#u-part", id(t, l, "guest1")))
	desk.giveTimeToPay("/accounts/late-payer", unpaid.ID, "paused")
	desk.quiet()
}

// giveTimeToPay presses the button of that name on the page of a VM or an account. action is what the preview must announce.
func (b *tab) giveTimeToPay(page, block, action string) {
	b.t.Helper()
	b.go_(page)
	b.click("Give time to pay " + block)
	b.until("the preview has the end", `document.querySelector('dialog [data-unblock=`+action+`]')`)
	b.confirm("Give time to pay")
	b.until("the outcome says until when", says("dialog [data-outcome]", "The time to pay ends on"))
	b.click("Close")
	b.until("the page speaks of no other block", says("[data-headline]", "Online. The customer has time to pay.")+
		" && !"+says("[data-verdict]", "scheduled"))
	b.fitsPhone("time to pay")
}
