package browser

import (
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

// mails lets a guest open some 50 connections a second to a mail port, as a hacked one does, until the test ends.
func mails(t *testing.T, l *rig.Rig, from, to string) {
	t.Helper()
	cmd, err := l.Command(t.Context(), from, "bash", "-c", "while :; do (exec 3<>/dev/tcp/"+address(t, l, to)+
		"/25) 2>/dev/null; sleep 0.02; done")
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // it ends with the test
}

// TestAnIncidentIsAnsweredOnItsPage follows an incident from the list to its page, reads the values in its plot with the keyboard, and
// blocks what the dialog proposes: the mail ports and nothing else. The VM's page then shows the incident and the block beside its traffic.
func TestAnIncidentIsAnsweredOnItsPage(t *testing.T) {
	l := lab(t)
	vm := id(t, l, "guest6")
	mails(t, l, "guest6", "guest2")
	f := l.Flows(t)
	others := f.UDP("guest6", "guest4")
	f.Passing(others)

	b := open(t, l, "node-1")
	b.login("operator")
	b.until("the overview shows it by itself", button("Mitigate guest6: Spam"))
	b.until("the map marks the VM", `document.querySelector('[data-vm="`+vm+`"][data-severity=bad]')`)
	b.visit("/vms?search=guest")
	b.until("the list of VMs marks it", `document.querySelector('[data-incident-badge="`+vm+`"].bad')`)
	b.visit("/vms/" + vm)
	b.until("its page has the incident, and no green tick",
		`document.querySelector('[data-active-incident=mail]') && document.querySelector('[data-look=""]')`)
	b.findByCells("/incidents?state=open&", "[data-incident]", map[string]bool{})
	b.visit("/incidents?state=open&kind=mail&search=guest6")
	b.until("the list has it", `document.querySelectorAll('main [data-incident]').length === 1`)
	b.size(360, 740, true)
	b.fits("/incidents", 360)
	b.size(1440, 900, false)
	b.click("Spam")
	b.until("its page has a course, and what a look at the packets has shown",
		`document.querySelector('[data-open=true]') && document.querySelector('main canvas') && document.querySelector('main').innerText.includes('TCP 25')`)
	b.js(`(document.querySelector('figure input[type=range]').focus(), true)`, new(bool))
	b.until("keys read the values",
		`document.querySelector('[data-cursor]') && document.querySelector('figure input').getAttribute('aria-valuetext').includes('Spam: ')`)
	var magic string
	b.js(`fetch(document.querySelector('a[download$=".pcap"]').href).then(r => r.arrayBuffer()).then(a => [...new Uint8Array(a.slice(0, 4))].map(x => x.toString(16)).join(' '))`, &magic)
	if magic != "d4 c3 b2 a1" && magic != "4d 3c b2 a1" {
		t.Errorf("the packets begin with %s: that is not a pcap file", magic)
	}
	b.size(360, 740, true)
	b.fits("the incident", 360)
	b.size(1440, 900, false)

	b.job("to answer an incident", 2, func() {
		b.click("Block guest6")
		b.until("the dialog is filled in",
			`document.querySelector('dialog #b-ports')?.value.includes('tcp/25') && document.querySelector('dialog [data-preview=ready]')`)
		b.click("Block now")
		b.until("every kernel has it", `document.querySelector('dialog [data-receipts=complete]')`)
	})
	b.click("Close")
	b.until("the incident says what was done, and by whom", `document.querySelector('main ol').innerText.includes('operator')`)
	b.until("it shows the blocked attempts", says("[data-attempts]", "guest6 keeps trying"))
	f.Passing(others)

	b.visit("/vms/" + vm)
	b.until("the VM's traffic, incident and block are on one line of time",
		`document.querySelector('[data-traffic=known] canvas') && document.querySelector('[data-lane=siren] a') && document.querySelector('[data-lane=ban] a')`)
	b.js(`(document.querySelector('[data-traffic]').scrollIntoView(), true)`, new(bool))
	b.js(`(document.querySelector('[data-traffic] input[name$=range]').click(), true)`, new(bool)) // the last two minutes
	b.until("it has a value for each second", `+document.querySelector('[data-traffic] figure input').max > 8`)
	b.click("Earlier")
	b.until("it shows an earlier time", `document.querySelector('[data-stretch]')`)
	b.size(360, 740, true)
	b.fits("the VM", 360)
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

// TestSlowAnIncidentIsExpected goes through the dialogs that tune the detectors.
func TestSlowAnIncidentIsExpected(t *testing.T) {
	l := own(t, fleet.Options{Nodes: 1, GuestsPerNode: 2})
	admin := map[string]string{"scope": "admin", "password": password}
	if err := l.Call(t.Context(), "node-1", "PUT", "/v1/users/admin", admin, nil); err != nil {
		t.Fatal(err)
	}
	mails(t, l, "guest1", "guest2")
	b := open(t, l, "node-1")
	b.login("admin")
	b.visit("/incidents?state=open")
	b.until("the list has it", `document.querySelector('main [data-incident]')`)
	b.click("Spam")
	b.click("This is expected")
	b.write("#x-rate", "9000")
	b.write("#x-to", address(t, l, "guest2"))
	b.click("Mark as expected")
	b.until("it is marked and over", `document.querySelector('[data-expected]') && document.querySelector('[data-open=false]')`)
	b.until("it gives the reason", says("[data-end-reason=expected]", "marked its traffic as expected"))

	b.visit("/incidents")
	b.click("Ignored destinations")
	b.write("#i-to", "192.0.2.0/28")
	b.confirm("Ignore")
	b.until("it is saved", `!document.querySelector('dialog[open]')`)
	b.click("Ignored destinations")
	b.click("Delete 192.0.2.0/28")
	b.until("it is deleted", `!document.querySelector('[data-ignored]')`)
	b.click("Cancel")
	b.click("Thresholds")
	b.until("the limits for sudden changes are shown", says("dialog[open]", "if sudden")+" && "+says("dialog[open]", "of all VMs"))
	b.quiet()
}
