package browser

import (
	"testing"

	"github.com/palisade/palisade/httpapi/client"
)

// TestAProposalIsPutInForce makes a policy on the page, lets a guest send mail as a hacked one does, and accepts what the policy proposes:
// the guest loses its mail port and nothing else.
func TestAProposalIsPutInForce(t *testing.T) {
	l := lab(t)
	vm := id(t, l, "guest4")
	f := l.Flows(t)
	others := f.UDP("guest4", "guest2")
	f.Passing(others)

	b := open(t, l, "node-1")
	b.login("admin")
	b.visit("/policies")
	b.click("Add a policy")
	b.write("#p-name", "spam")
	b.js(`(document.querySelector('dialog input[value=udp_flood]').click(), true)`, new(bool))
	b.until("it proposes the recommended steps",
		`[1, 2].map(n => document.querySelector('dialog [aria-label="Block ' + n + '"]')?.value).join() === 'gate,sources'`)
	b.js(`(document.querySelector('dialog input[value=udp_flood]').click(), true)`, new(bool))
	b.js(`(document.querySelector('dialog input[value=mail]').click(), document.querySelector('dialog input[value=propose]').click(), true)`,
		new(bool))
	b.until("it proposes to close the mail ports",
		`document.querySelector('dialog [aria-label="Ports 1"]')?.value === 'tcp/25, tcp/465, tcp/587'`)
	b.until("the dialog says what it would have done", `document.querySelector('dialog [data-preview=ready]')`)
	b.size(360, 740, true)
	b.fits("the dialog of a policy", 360)
	b.size(1440, 900, false)
	b.click("Save")
	b.until("the policy is listed in words", `document.querySelector('[data-policies="1"]')?.innerText.includes('Close ports tcp/25')`)

	mails(t, l, "guest4", "guest2")
	b.visit("/")
	b.until("the overview shows the proposal by itself", says("[data-need=proposal]", "guest4"))
	b.visit("/vms/" + vm)
	b.until("the VM's page has the incident once, as its proposal", says("[data-need=proposal]", "guest4")+
		` && document.querySelector('[data-headline]') && !document.querySelector('[data-active-incident=mail]')`)
	b.visit("/")
	b.job("to put a proposal in force", 2, func() {
		b.click("Approve: guest4")
		b.until("it asks first, and names the guest and the steps", says("dialog[open]", "guest4")+" && "+
			says("dialog[open]", "Close ports tcp/25"))
		b.click("Start now")
		b.until("the dialog closes", `!document.querySelector('dialog[open]')`)
	})
	b.visit("/policies")
	b.until("the page says what the policy did, and who accepted it",
		`document.querySelector('[data-answers]')?.innerText.includes('admin') && document.querySelector('[data-answers] a[href^="/blacklist/"]')`)
	b.size(360, 740, true)
	b.fits("/policies", 360)
	b.size(1440, 900, false)
	var shown client.VM
	if err := l.Call(t.Context(), "node-1", "GET", "/v1/vms/"+vm, nil, &shown); err != nil || shown.Restriction.Level != "partial" {
		t.Errorf("the VM is restricted by %+v, %v", shown.Restriction, err)
	}
	f.Passing(others)

	b.until("the policy is not offered again", `document.querySelector('[data-ready]') && !document.querySelector('[data-ready=spam]')`)
	b.click("Add a policy")
	b.write("#p-name", "strict")
	b.js(`(document.querySelector('dialog input[value=mail]').click(), true)`, new(bool))
	b.until("the dialog names the policy that would hide it", says("dialog [data-conflict=spam]", "it is deleted"))
	b.js(`(document.querySelector('dialog input[name=replace]').click(), true)`, new(bool))
	b.click("Save")
	b.until("it has replaced that one and its response", says(`[data-policies="1"]`, "strict")+" && "+says("[data-need=proposal]", "strict"))

	b.click("Delete strict")
	b.click("Delete")
	b.until("the policy and its proposal are gone",
		`document.querySelector('[data-policies="0"]') && !document.querySelector('[data-need=proposal]')`)
	b.quiet()
	for _, block := range shown.Blocks {
		if err := l.Call(t.Context(), "node-1", "DELETE", "/v1/blocks/"+block, nil, nil); err != nil {
			t.Error(err)
		}
	}
}
