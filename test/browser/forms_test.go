package browser

import (
	"slices"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

// TestSlowAVMsFormAndPacketTest closes a port of a VM, reads that in its packet test, and gives the VM a neighbour's address while somebody
// else changes its owner.
func TestSlowAVMsFormAndPacketTest(t *testing.T) {
	l := own(t, fleet.Options{Nodes: 2, GuestsPerNode: 1}) // the history of owners and addresses would show in other tests
	callAPI(t, l, "PUT", "/v1/users/operator", map[string]string{"scope": "operator", "password": password})
	api, vm, neighbour := l.Clients["node-1"], id(t, l, "guest1"), address(t, l, "guest2")
	closed, err := api.AddBlock(t.Context(), client.BlockRequest{
		Target: client.Target{AllVMs: true}, Kind: "ports", Direction: "out", Ports: []client.Port{{Protocol: "tcp", From: 25}},
	}, rig.InForce())
	if err != nil {
		t.Fatal(err)
	}
	b := open(t, l, "node-1")
	b.login("operator")
	b.visit("/vms/" + vm)
	b.click("Test a packet")
	b.until("the VM's test names the port", says("[data-answer]", "Closed ports: tcp/25"))
	b.checkLayout("explain-closed")
	b.write("#x-dst", "203.0.113.9")
	b.write("#x-port", "25")
	b.click("Run test")
	b.until("one answer is shown", `[...document.querySelectorAll('[data-answer]')].filter((e) => e.checkVisibility())
		.map((e) => e.dataset.answer).join() === 'drop'`)
	l.Lift(t, "node-1", closed.Block.ID)

	b.visit("/vms/" + vm)
	b.until("the VM is shown", says("main h1", "guest1"))
	b.press("b")
	b.clickOn("input[name=end][value='7d']")
	b.clickOn("input[name=recipe][value=unpaid-now]")
	b.until("a recipe keeps the end", says("[data-summary]", "unpaid")+
		` && document.querySelector('[name=end][value="7d"]').checked && document.querySelector('[value=unpaid-now]').checked`)
	b.click("Cancel")

	b.click("Edit")
	b.write("#vm-addr", neighbour+" # a typo")
	b.confirm("Save")
	b.until("a warning names the neighbour", says("[data-shared-addresses]", "guest2 already uses "+neighbour))
	callAPI(t, l, "PATCH", "/v1/vms/"+vm, map[string]string{"owner": "acct-meanwhile"})
	l.Block(t, "node-1", client.Target{VM: vm})
	b.confirm("Save anyway")
	b.until("the refusal names the neighbour", says("dialog [role=alert]:not([data-shared-addresses])", "guest2"))
	b.clickOn("#vm-force")
	b.confirm("Save anyway")
	b.until("the form is saved", noDialog)
	after, err := api.VM(t.Context(), vm)
	if err != nil || after.Owner != "acct-meanwhile" || !slices.Contains(after.Declared, neighbour) {
		t.Errorf("the VM has the owner %q and the addresses %v: %v", after.Owner, after.Declared, err)
	}
	b.quiet()
}
