package fsm

import (
	"testing"
	"time"
)

func assign(vm, source, address string) AssignAddresses {
	return AssignAddresses{ID: vm, Source: source, Assignments: []Assignment{{Prefix: prefix(address), Use: UseOnNIC}}}
}

// A typo in the billing system must not free an address that staff have blocked.
func TestReportedAddressesWeakenNoBlock(t *testing.T) {
	const address = "198.51.100.7/32"
	for source, counts := range map[string]bool{SourceHypervisor: true, SourceBilling: false} {
		t.Run(source, func(t *testing.T) {
			d := newDesk(t, Format)
			d.must(onPrefix(address), PutProtected{VM: "web"}, assign("web", source, address))
			if _, protected := d.View().Protecting(prefix(address)); protected != counts {
				t.Errorf("the address of a protected VM is protected: %t", protected)
			}

			d = newDesk(t, Format)
			d.must(onPrefix(address), assign("web", source, address))
			if refused := d.do("user:staff", PutProtected{VM: "web"}).Err; (refused != nil) != counts {
				t.Errorf("protecting the VM: %v", refused)
			}

			d = newDesk(t, Format)
			d.must(onPrefix(address), assign("web", source, address))
			b, _ := d.View().Block("b1")
			d.must(GrantExemption{Subject: Target{VM: "web"}, From: Cause{Reason: b.Reason}, Duration: time.Hour})
			if b, _ = d.View().Block("b1"); (b.State != BlockActive) != counts {
				t.Errorf("after an exemption of the VM, the block is %s", b.State)
			}
		})
	}
}

func TestWithoutReportedKeepsOtherSourcesAndTheVM(t *testing.T) {
	d := newDesk(t, Format)
	d.must(assign("web", SourceBilling, "198.51.100.7/32"), assign("web", SourceHypervisor, "198.51.100.8/32"))
	vm, _ := d.View().VM("web")
	got := vm.WithoutReported().Assignments
	if len(got) != 1 || got[0].Source != SourceHypervisor || vm.Assignments[0].Source != SourceBilling {
		t.Errorf("%v without reported addresses is %v", vm.Assignments, got)
	}
}

// Billing's list may be partial or stale, so a VM that has no other addresses may be online although all of them are blocked.
func TestReportedAddressesDoNotShowThatAVMIsCutOff(t *testing.T) {
	const address = "198.51.100.7/32"
	for source, want := range map[string]RestrictionLevel{SourceHypervisor: CutOff, SourceBilling: Restricted} {
		d := newDesk(t, Format)
		d.must(DeclareVM{ID: "bare", Owner: "eve"}, assign("bare", source, address), onPrefix(address))
		vm, _ := d.View().VM("bare")
		if got := d.View().Restriction(vm).Level; got != want {
			t.Errorf("with an address from %s, the VM is %s", source, got)
		}
		account, _, _ := d.View().RestrictionOf(Target{Account: "eve"}, nil)
		if all := account.Everywhere(Out, func(*Block) bool { return true }); all != (want == CutOff) {
			t.Errorf("with an address from %s, all packets of the account are covered: %t", source, all)
		}
		if vm.Identified() != (want == CutOff) {
			t.Errorf("with an address from %s, the VM is identified: %t", source, vm.Identified())
		}
	}
}
