package browser

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

// newVisitor gives the outside another address for the test. Its own address is the gateway's, which no filter may name.
func newVisitor(t *testing.T, l *rig.Rig, address string) probe.End {
	t.Helper()
	change := func(verb string) {
		if out, err := l.Exec(context.Background(), fleet.Outside, "ip", "address", verb, address+"/32", "dev", "lo"); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	change("add")
	t.Cleanup(func() { change("del") })
	visitor, _ := l.Ends(t, fleet.Outside)
	visitor.Addr = netip.MustParseAddr(address)
	return visitor
}

// blockOtherVisitors has an admin block three senders to guest3. Support can let in only the last one.
func blockOtherVisitors(t *testing.T, l *rig.Rig, f *rig.Flows) {
	t.Helper()
	callAPI(t, l, "PUT", "/v1/lists/visitors", map[string]any{"prefixes": []string{"198.18.1.3"}})
	t.Cleanup(func() { callAPI(t, l, "DELETE", "/v1/lists/visitors", nil) })
	guest, _ := l.Ends(t, "guest3")
	for address, request := range map[string]client.BlockRequest{
		"198.18.1.1": {Target: client.Target{Prefix: "198.18.1.1"}, Reason: "legal"},
		"198.18.1.2": {Target: client.Target{ToVM: id(t, l, "guest3")}, From: &wire.Peers{Prefixes: []string{"198.18.1.2", "198.18.1.9"}}},
		"198.18.1.3": {Target: client.Target{AllVMs: true}, From: &wire.Peers{List: "visitors"}, Reason: "attack"},
	} {
		f.One(fleet.Outside, "guest3", newVisitor(t, l, address), guest)
		made, err := l.Clients["node-1"].AddBlock(t.Context(), request, client.Write{Wait: true})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { callAPI(t, l, "DELETE", "/v1/blocks/"+made.Block.ID, nil) })
	}
}

func TestSlowAnAddressOfAFlowIsKeptOutAndLetIn(t *testing.T) {
	l := lab(t)
	visitor := newVisitor(t, l, "198.18.0.9")
	api := l.Clients["node-1"]
	t.Cleanup(func() { // the tests share a fleet
		for x, err := range api.Exemptions(context.Background(), client.ExemptionFilter{}) {
			if err == nil && strings.HasPrefix(x.Subject.Prefix, visitor.Addr.String()) {
				_, err = api.RemoveExemption(context.Background(), x.ID, client.Write{})
			}
			if err != nil {
				t.Error(err)
			}
		}
	})
	guest, _ := l.Ends(t, "guest3")
	f := l.Flows(t)
	packets := []*probe.Flow{f.One(fleet.Outside, "guest3", visitor, guest)}
	f.Passing(packets)
	blockOtherVisitors(t, l, f)
	callAPI(t, l, "PUT", "/v1/users/desk", map[string]string{"scope": "support", "password": password})
	b := open(t, l, "node-1")
	b.login("desk")
	b.visit("/vms/" + id(t, l, "guest3"))
	// act captures, and clicks the button in the visitor's row.
	act := func(verdict, action string) {
		t.Helper()
		b.click("Capture")
		row := quote(fmt.Sprintf(`[data-flow="in %s %s"]`, visitor.Addr, verdict))
		b.until("the visitor has the verdict "+verdict+" and the button "+action, fmt.Sprintf(
			`(e => e && (e.click(), true))([...document.querySelectorAll(%s + ' button')].find(e => e.innerText.includes(%q)))`, row, action))
	}

	act("pass", "Keep this address out")
	b.until("the dialog has the address", fmt.Sprintf(`document.querySelector('#filter-addresses')?.value === %q`, visitor.Addr))
	b.until("the role can let in only the attacker", `['', '', 'Let it in'].every((want, i) =>
		document.querySelector('[data-flow="in 198.18.1.' + (i + 1) + ' drop"] td:last-child')?.textContent.trim() === want)`)
	b.write("#filter-addresses", " 198.18.0.7 ") // so that the filter stays when the visitor is let in
	b.click("Save")
	b.until("every kernel has the filter", `document.querySelector('.toasts [data-outcome]:not([data-outcome=waiting])')`)
	f.Silent(packets, time.Now())

	act("drop", "Let it in")
	b.until("the dialog has only the other address", `document.querySelector('#filter-addresses')?.value.startsWith('198.18.0.7')`)
	b.click("Save")
	f.Passing(packets)

	for _, prefix := range []string{"198.18.0.0/24", "198.18.0.0/25"} {
		ban := client.BlockRequest{Target: client.Target{Prefix: prefix}, Reason: "attack"}
		if _, err := api.AddBlock(t.Context(), ban, client.Write{Wait: true}); err != nil {
			t.Fatal(err)
		}
	}
	f.Silent(packets, time.Now())
	b.go_("/vms/" + id(t, l, "guest3")) // without the rows of the last capture
	act("drop", "Let it in")
	b.until("the exemption can be saved", `document.querySelector('dialog[open] [type=submit]:not([aria-disabled])')`)
	b.click("Save")
	b.until("one sentence says when both bans return", `document.querySelectorAll('.toasts [data-planned="2"] a').length === 1`)
	f.Passing(packets)
	b.fitsPhone("the VM's page with flows")
	b.quiet()
}
