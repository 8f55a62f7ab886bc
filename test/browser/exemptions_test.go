package browser

import (
	"net/http"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// TestSlowStaffLetCustomersThrough adds, changes and ends an exemption, deals with bans, and lifts a block on all VMs.
func TestSlowStaffLetCustomersThrough(t *testing.T) {
	l := own(t, fleet.Options{Nodes: 1, GuestsPerNode: 3})
	call := func(method, path string, body, result any) {
		t.Helper()
		if err := l.Call(t.Context(), "node-1", method, path, body, result); err != nil {
			t.Fatal(err)
		}
	}
	const note, closed = "dialog [name=note]", `!document.querySelector('dialog[open]')`
	palisade(t, l, "block", "add", "guest1", "--reason", "unpaid")
	b := open(t, l, "node-1")
	b.login("operator")

	b.visit("/vms/" + id(t, l, "guest1"))
	b.click("Add an exemption")
	b.write(note, "pays on Friday")
	b.js(`document.querySelector("#x-until").value = ""`, new(string))
	b.write("#x-until", "tomorrow")
	b.until("that day is included", says("#x-until-is", "last day:"))
	b.until("the preview has the block", says("dialog [data-preview]", "Applies to: b1"))
	b.confirm("Save")
	b.until("the VM is exempt", says("[data-headline]", "Online.")+" && "+says("[data-exemptions]", "pays on Friday"))

	call(http.MethodPost, "/v1/billing/services?by=id&set_owners=true&queried_at="+time.Now().UTC().Format(time.RFC3339),
		map[string]string{"id": "17", "client": "42", "vm": id(t, l, "guest1"), "state": "active"}, nil)
	b.until("the VM shows its service", says("[data-service]", "17 active"))
	b.click("Edit")
	b.until("the dialog is open", `document.querySelector("#vm-owner")`)
	b.js(`document.querySelector("#vm-owner").value = ""`, new(string))
	b.write("#vm-owner", "bakery")
	b.confirm("Save")
	b.until("the page says what a sale ends", says("[data-effect=exemption]", "unpaid"))
	b.clickOn("#vm-same")
	b.until("the same customer keeps it", `!document.querySelector('[data-effect=exemption]')`)
	b.confirm("Save")
	b.until("the owner has changed", closed+" && "+says("[data-key-facts]", "bakery"))
	b.visit("/exemptions")
	b.click("Change the exemption: guest1")
	b.write(note, " by card")
	b.confirm("Save")
	b.until("the note has changed", closed+" && "+says("[data-exemptions]", "by card"))
	call(http.MethodPost, "/v1/exemptions", map[string]any{"subject": client.Target{VM: "guest2"}, "ports": []string{"tcp/25"}}, nil)
	b.until("a colleague's exemption appears", says("[data-exemptions]", "guest2 closed ports tcp/25"))
	b.click("End the exemption: guest1")
	b.confirm("End the exemption")
	b.until("it has ended", closed)
	b.visit("/vms/" + id(t, l, "guest1"))
	b.until("the block is back", says("[data-headline]", "Cut off"))

	for _, address := range []string{"203.0.113.7", "203.0.113.8"} {
		call(http.MethodPut, "/v1/bans/"+address, struct{}{}, nil)
	}
	b.write("#search", "203.0.113.7"+kb.Enter)
	b.click("Allow for 30 minutes")
	b.confirm("Save")
	b.until("the address is allowed", says("[data-bans]", "paused")+" && "+says("[data-exemptions]", "203.0.113.7 bans"))
	b.visit("/blacklist?search=203.0.113.0/24")
	b.until("both bans are listed", `document.querySelector('[data-bans="2"]')`)
	b.click("Lift all bans")
	b.confirm("Lift all bans")
	b.until("no ban is left", `document.querySelector('[data-bans="0"]')`)

	var all, duplicate client.Block
	closeMail := map[string]any{"target": client.Target{AllVMs: true}, "kind": "ports", "ports": []string{"tcp/25"}, "direction": "out"}
	call(http.MethodPost, "/v1/blocks", closeMail, &all)
	confirmAll := func(name string) {
		t.Helper()
		b.until("it counts the VMs without an exemption, and waits", says("[data-frees]", "for 2 VMs")+" && !"+button(name))
		b.write("#confirm-all", all.ID+" "+duplicate.ID)
		b.confirm(name)
	}
	b.visit("/blacklist/" + all.ID)
	b.click("Unblock " + all.ID)
	b.write(note, "ticket 7")
	confirmAll("Unblock")
	b.until("the block has the note", says("[data-unblock-note]", "ticket 7"))
	b.click("Undo")
	b.until("it is back with its exemption", closed+" && "+says("h1", "active")+" && "+says("[data-exemptions]", "guest2"))
	b.click("Edit")
	b.write("#e-end", "1h")
	confirmAll("Save")
	b.click("Undo")
	b.until("it has no end again", closed+" && "+says(".facts", "until unblocked"))
	call(http.MethodPost, "/v1/blocks", closeMail, &duplicate)
	b.visit("/blacklist?kind=ports")
	b.write(`[aria-label="Select all"]`, " ")
	b.click("Unblock 2")
	b.write(note, "ticket 8")
	confirmAll("Unblock 2")
	b.until("the dialog closes", closed)
	b.visit("/blacklist/" + all.ID)
	b.until("the block has the note", says("[data-unblock-note]", "ticket 8"))
	b.quiet()
}
