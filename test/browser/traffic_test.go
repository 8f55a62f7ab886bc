package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// TestSlowTheBusiestVMIsBlocked opens the page Traffic, expects the busiest VM at the top, and blocks it with the button in its row.
func TestSlowTheBusiestVMIsBlocked(t *testing.T) {
	l := lab(t)
	vm := id(t, l, "guest3")
	f := l.Flows(t)
	flows := append(f.UDP("guest3", fleet.Outside), f.UDP("guest3", "guest5")...)
	f.Passing(flows)
	mails(t, l, "guest5", "guest1") // so that an incident begins

	b := open(t, l, "node-1")
	b.login("operator")
	before := b.clicks
	b.click("Top VMs")
	first := fmt.Sprintf(`document.querySelector('tr[data-vm]')?.dataset.vm === %q`, vm)
	b.until("the busiest VM is at the top, with its curve", first+` && document.querySelector('tr[data-vm] polyline').points.length > 5`)
	b.until("the incident is shown", `document.querySelector('[data-incidents]')?.innerText.includes('guest5')`)
	b.size(360, 740, true)
	b.fits("/traffic", 360)
	b.size(1440, 900, false)
	b.click("Block guest3")
	b.until("the dialog has the VM",
		`document.querySelector('dialog [data-target]')?.innerText.includes('guest3') && document.querySelector('dialog [data-preview=ready]')`)
	b.click("Block now")
	b.until("every kernel has it", `document.querySelector('dialog [data-receipts=complete]')`)
	f.Silent(flows, time.Now())
	if n := b.clicks - before; n > 3 {
		t.Errorf("to block the busiest VM takes %d clicks, want at most 3", n)
	}
	b.click("Close")
	b.until("the row says so", fmt.Sprintf(`document.querySelector('tr[data-vm=%q] .badge.blocked')`, vm))
	b.visit("/vms/" + vm)
	b.until("the VM's page has a plot of its traffic", `document.querySelector('[data-traffic=known] canvas')`)
	b.visit("/nodes/node-1")
	b.until("the node's page has its load and its cores",
		`document.querySelector('[data-health=known] canvas') && document.querySelector('[data-health=known] li svg')`)
	b.until("there is a choice of times", `(document.querySelectorAll('[data-health] .bar input')[1]?.click(), true)`)
	b.until("an hour of its load is plotted",
		`performance.getEntriesByType('resource').some((r) => r.name.includes('/v1/health') && r.name.includes('since=1h')) && document.querySelector('[data-health] input[type=range]')?.max > 1`)
	b.size(360, 740, true)
	b.fits("/nodes/node-1", 360)
	b.size(1440, 900, false)
	b.quiet()
	var shown client.VM
	if err := l.Call(t.Context(), "node-1", "GET", "/v1/vms/"+vm, nil, &shown); err != nil || len(shown.Blocks) != 1 {
		t.Fatalf("the VM has the blocks %v, want one; error: %v", shown.Blocks, err)
	}
	if err := l.Call(t.Context(), "node-1", "DELETE", "/v1/blocks/"+shown.Blocks[0], nil, nil); err != nil {
		t.Error(err)
	}
}
