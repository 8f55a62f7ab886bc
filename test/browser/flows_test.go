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
	"github.com/palisade/palisade/internal/testutil/probe"
)

func TestSlowAnAddressOfAFlowIsKeptOutAndLetIn(t *testing.T) {
	l := lab(t)
	visitor, _ := l.Ends(t, fleet.Outside)
	visitor.Addr = netip.MustParseAddr("198.18.0.9") // the outside's own address is the gateway's, which no filter may name
	changeAddress := func(verb string) {
		if out, err := l.Exec(context.Background(), fleet.Outside, "ip", "address", verb, visitor.Addr.String()+"/32", "dev", "lo"); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	changeAddress("add")
	api := l.Clients["node-1"]
	t.Cleanup(func() { // the tests share a fleet
		changeAddress("del")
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
	b := open(t, l, "node-1")
	b.login("operator")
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
	b.write("#filter-addresses", " 198.18.0.7 ") // so that the filter stays when the visitor is let in
	b.click("Save")
	b.until("every kernel has the filter", `document.querySelector('.toasts [data-outcome]:not([data-outcome=waiting])')`)
	f.Silent(packets, time.Now())

	act("drop", "Let it in")
	b.until("the dialog has only the other address", `document.querySelector('#filter-addresses')?.value.startsWith('198.18.0.7')`)
	b.click("Save")
	f.Passing(packets)

	ban := client.BlockRequest{Target: client.Target{Prefix: "198.18.0.0/24"}, Reason: "attack"}
	if _, err := api.AddBlock(t.Context(), ban, client.Write{Wait: true}); err != nil {
		t.Fatal(err)
	}
	f.Silent(packets, time.Now())
	b.go_("/vms/" + id(t, l, "guest3")) // without the rows of the last capture
	act("drop", "Let it in")
	b.until("the exemption can be saved", `document.querySelector('dialog[open] [type=submit]:not([aria-disabled])')`)
	b.click("Save")
	f.Passing(packets)
	b.fitsPhone("the VM's page with flows")
	b.quiet()
}
