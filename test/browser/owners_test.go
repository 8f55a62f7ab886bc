package browser

import (
	"context"
	"testing"

	"github.com/palisade/palisade/httpapi/client"
)

// TestSlowABlockWarnsOfTheFormerOwner: a VM has a new owner since the abuse that somebody reports. The dialog for blocks, the search and
// the VM's page must name the former owner.
func TestSlowABlockWarnsOfTheFormerOwner(t *testing.T) {
	l := lab(t)
	guest, err := l.Guest("guest5")
	if err != nil {
		t.Fatal(err)
	}
	api := l.Clients["node-1"]
	t.Cleanup(func() { // other tests use the fleet, too
		if _, err := api.PutVM(context.WithoutCancel(t.Context()), guest.VM, client.VMRequest{Name: "guest5"}, client.Write{}); err != nil {
			t.Error(err)
		}
	})
	sell := func(owner string) {
		t.Helper()
		if _, err := api.PutVM(t.Context(), guest.VM, client.VMRequest{Name: "guest5", Owner: owner}, client.Write{}); err != nil {
			t.Fatal(err)
		}
	}
	sell("acct-seller")
	b := open(t, l, "node-2")
	b.login("operator")
	b.visit("/vms/" + guest.VM)
	b.until("it has an owner", `document.querySelector('a[href="/accounts/acct-seller"]')`)
	sell("acct-buyer")
	b.until("the page names the former owner", says(`[data-past=vm] [data-had]`, "acct-seller"))
	b.press("b")
	b.until("the dialog warns", says("dialog[open] [data-changed-hands]", "acct-seller"))
	b.click("Cancel")
	b.write("#search", address(t, l, "guest5"))
	b.until("the search says who had it", says("#search-hits", "acct-seller"))
	b.quiet()
}
