package guests

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

// newReviewBed has a fleet whose observers have each taken the report of one VM.
func newReviewBed(t *testing.T, first, second inventory.VM) *hintBed {
	b := newHintBed(t, first, second)
	b.n1.take(inventory.Report{VMs: []inventory.VM{first}})
	b.n2.take(inventory.Report{VMs: []inventory.VM{second}})
	b.settle(b.n1, b.n2)
	return b
}

func withAssignment(vm inventory.VM, prefix string, use fsm.AddressUse) inventory.VM {
	vm.Assignments = append(vm.Assignments, fsm.Assignment{Prefix: netip.MustParsePrefix(prefix), Use: use})
	return vm
}

func TestAssignmentsThatTheRegistryContradicts(t *testing.T) {
	for name, c := range map[string]struct {
		prefix    string
		use, want fsm.AddressUse
	}{
		"its own prefix":            {"2001:db8::/64", fsm.UseOnNIC, fsm.UseOnNIC},
		"a network with other VMs":  {"192.0.2.0/26", fsm.UseOnNIC, fsm.UseAllowed},
		"a network with a node":     {"198.51.100.0/26", fsm.UseOnNIC, fsm.UseAllowed},
		"a port of a node":          {"198.51.100.1/32", fsm.UseTranslated, ""},
		"a network with the uplink": {"203.0.113.0/29", fsm.UseOnNIC, fsm.UseAllowed},
		"a prefix with a next hop":  {"203.0.113.8/29", fsm.UseOnNIC, fsm.UseOnNIC},
		"a next hop":                {"203.0.113.9/32", fsm.UseOnNIC, fsm.UseOnNIC},
		"a lease of a next hop":     {"203.0.113.9/32", fsm.UseAllowed, ""},
		"a free lease":              {"192.0.2.8/32", fsm.UseAllowed, fsm.UseAllowed},
		"a neighbour's address":     {contested + "/32", fsm.UseAllowed, ""},
	} {
		b := newReviewBed(t, withAssignment(suspect("vm1", 1, ""), c.prefix, c.use), assignedTo("vm2", 2, contested))
		gateways := []netip.Addr{netip.MustParseAddr("203.0.113.1"), netip.MustParseAddr("203.0.113.9")}
		b.apply(fsm.PutNode{Node: fsm.Node{
			ID: "n3", Addresses: []netip.Addr{netip.MustParseAddr("198.51.100.1")}, Gateways: gateways, AssignableGateways: gateways[1:],
		}})
		b.n1.overlay()
		b.settle(b.n1)
		var got fsm.AddressUse
		for _, a := range b.stored("vm1").Assignments {
			got = a.Use
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestABlockOfACloneSparesTheOriginal(t *testing.T) {
	original, clone := assignedTo("original", 1, contested), assignedTo("clone", 2, contested)
	original.ClonesInherit, clone.ClonesInherit = true, true
	for _, order := range [][2]inventory.VM{{original, clone}, {clone, original}} {
		b := newReviewBed(t, order[0], order[1])
		if b.dropsAddress(b.block(fsm.Target{VM: "clone"})) || len(b.applying("original")) > 0 || b.have(contested) != "clone original" {
			t.Errorf("the original is blocked by %v; it is the address of %q", b.applying("original"), b.have(contested))
		}
		b.n2.take(inventory.Report{VMs: []inventory.VM{assignedTo(order[1].ID, 3, "192.0.2.8")}})
		b.settle(b.n2, b.n1)
		if vm := b.stored(order[0].ID); len(vm.OwnAddresses()) != 1 || len(vm.Assignments) > 0 {
			t.Errorf("after the other VM got its own address: %+v", vm)
		}
	}
}

func TestAHalfReadSourceRemovesNothing(t *testing.T) {
	b := newReviewBed(t, withAssignment(assignedTo("vm1", 1, contested), "2001:db8::/64", fsm.UseOnNIC), suspect("vm2", 2, ""))
	for _, step := range []struct{ problem, want string }{{"no right", "[192.0.2.7/32 2001:db8::/64]"}, {"", "[]"}} {
		guest := suspect("vm1", 1, "")
		guest.ClonesInherit, guest.AddressError = true, step.problem
		b.n1.take(inventory.Report{VMs: []inventory.VM{guest}})
		b.settle(b.n1)
		if got := fmt.Sprint(b.stored("vm1").HeldAddresses()); got != step.want || b.n1.UnreadableAddresses() != step.problem {
			t.Errorf("it holds %s with the problem %q, want %+v", got, b.n1.UnreadableAddresses(), step)
		}
	}
}

// A typo in billing must not take from a VM what lets its packets pass anti-spoofing, nor confirm what its customer claims.
func TestReportedAddressesDecideNothingAboutHintsAndLeases(t *testing.T) {
	address := netip.MustParsePrefix(contested + "/32")
	leasing := withAssignment(suspect("vm1", 1, ""), address.String(), fsm.UseAllowed)
	for name, c := range map[string]struct {
		first, second inventory.VM
		reportedFor   string
		keeps         bool
	}{
		"a hint":              {suspect("vm1", 1, contested), suspect("vm2", 2, ""), "vm2", true},
		"a lease":             {leasing, suspect("vm2", 2, ""), "vm2", true},
		"a neighbour's, hint": {suspect("vm1", 1, contested), assignedTo("vm2", 2, contested), "vm1", false},
	} {
		b := newReviewBed(t, suspect("vm1", 1, ""), c.second)
		reported := []fsm.Assignment{{Prefix: address, Use: fsm.UseOnNIC}}
		b.apply(fsm.AssignAddresses{ID: c.reportedFor, Source: fsm.SourceBilling, Assignments: reported})
		b.n1.take(inventory.Report{VMs: []inventory.VM{c.first}})
		b.settle(b.n1)
		vm := b.stored("vm1").WithoutReported()
		if keeps := len(vm.AllAddresses())+len(vm.Assignments) > 0; keeps != c.keeps {
			t.Errorf("%s: the VM is %+v", name, vm)
		}
	}
}
