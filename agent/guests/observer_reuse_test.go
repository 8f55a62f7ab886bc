package guests

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

const reusedID = "pve-100"

var annsAddress = []netip.Prefix{netip.MustParsePrefix("203.0.113.21/32")}

// namesake returns a VM with the reused id, and the same name as all other such VMs.
func namesake(owner string, serial int) inventory.VM {
	vm := machine(reusedID, owner, serial)
	vm.Name = "web"
	return vm
}

// blockedVMOfAnn starts a VM with an active and a scheduled block, a quota, a declared address, and anti-spoofing off.
func (h *hosting) blockedVMOfAnn(vm inventory.VM) {
	h.start(vm)
	h.Apply(fsm.DeclareVM{ID: reusedID, Owner: "ann", Addresses: annsAddress, SourceGuard: fsm.SourceOff})
	h.Apply(fsm.PutObject{Kind: fsm.ObjectQuota, ID: "vm:" + reusedID, Data: `{"bytes":1}`})
	h.Apply(fsm.AddBlock{Target: fsm.Target{VM: reusedID}})
	h.Apply(fsm.AddBlock{Target: fsm.Target{VM: reusedID}, StartsAt: time.Now().Add(time.Hour)})
}

func (h *hosting) wantInherited(id, owner string, inherited bool) {
	h.t.Helper()
	h.report()
	vm := h.vm(id)
	got := []bool{h.cutOff(id), len(slices.Collect(h.View().OpenOn(fsm.Target{VM: id}))) > 0, h.setting(fsm.ObjectQuota, id) != "",
		len(vm.Declared) > 0, vm.SourceGuard == fsm.SourceOff}
	if slices.Contains(got, !inherited) || vm.ConfirmedOwner() != owner || h.problems() != "" {
		h.t.Fatalf("cut off, blocks, quota, address, anti-spoofing off: %v; owner %q; problems %q", got, vm.ConfirmedOwner(), h.problems())
	}
}

func TestTheOwnerDecidesAboutAReusedID(t *testing.T) {
	for how, replace := range map[string]func(h *hosting, next inventory.VM){
		"deleted":           func(h *hosting, next inventory.VM) { h.destroy(reusedID); h.start(next) },
		"missing":           func(h *hosting, next inventory.VM) { clear(h.listed); h.report(); h.start(next) },
		"between two polls": func(h *hosting, next inventory.VM) { h.listed[reusedID] = next; h.report(reusedID) },
		"agent was down":    (*hosting).start,
	} {
		for _, kind := range []string{"kvm", "lxc"} {
			build := func(owner string, serial int) inventory.VM {
				vm := namesake(owner, serial)
				if kind == "lxc" {
					vm.Fingerprint = ""
				}
				return vm
			}
			for _, owner := range []string{"ann", "bob"} {
				t.Run(how+"/"+kind+"/"+owner, func(t *testing.T) {
					withHosting(t, func(h *hosting) {
						h.blockedVMOfAnn(build("ann", 1))
						replace(h, build(owner, 2))
						h.wantInherited(reusedID, owner, owner == "ann")
					})
					withHosting(t, func(h *hosting) {
						h.blockedVMOfAnn(build("ann", 1))
						replace(h, build("", 2))
						if !h.cutOff(reusedID) || !strings.Contains(h.problems(), "still blocked by b1, b2") || len(h.vm(reusedID).AllAddresses()) > 0 {
							h.t.Fatalf("without an owner: problems %q, VM %+v", h.problems(), h.vm(reusedID))
						}
						h.start(build(owner, 2))
						h.wantInherited(reusedID, owner, owner == "ann")
					})
				})
			}
		}
	}
}

func TestBillingNamesTheNextOwnerBeforeTheVMExists(t *testing.T) {
	withHosting(t, func(h *hosting) {
		h.blockedVMOfAnn(machine(reusedID, "", 1))
		h.destroy(reusedID)
		h.Apply(fsm.DeclareVM{ID: reusedID, Owner: "bob", OwnerOnly: true})
		h.start(machine(reusedID, "", 2))
		h.wantInherited(reusedID, "bob", false)
	})
}

func TestWhatWasSetForTheNewVMStaysWithIt(t *testing.T) {
	withHosting(t, func(h *hosting) {
		h.blockedVMOfAnn(namesake("", 1))
		h.start(namesake("", 2))
		own := h.Apply(fsm.AddBlock{Target: fsm.Target{VM: reusedID}}).Block
		quota := fsm.PutObject{Kind: fsm.ObjectQuota, ID: "vm:" + reusedID, Data: `{"bytes":2}`}
		if _, err := h.Propose(h.t.Context(), fsm.Command{Actor: "token:billing", Op: quota}); err != nil {
			h.t.Fatal(err)
		}
		h.start(namesake("bob", 2))
		open := slices.Collect(h.View().OpenOn(fsm.Target{VM: reusedID}))
		if len(open) != 1 || open[0].ID != own.ID || h.setting(fsm.ObjectQuota, reusedID) != `{"bytes":2}` {
			h.t.Errorf("it has the blocks %v and the quota %q", open, h.setting(fsm.ObjectQuota, reusedID))
		}
	})
}

func TestAnEarlierLifeReturnsFromABackup(t *testing.T) {
	for _, id := range []string{reusedID, "pve-105"} {
		withHosting(t, func(h *hosting) {
			h.blockedVMOfAnn(machine(reusedID, "ann", 1))
			h.destroy(reusedID)
			h.start(machine(reusedID, "bob", 2))
			h.destroy(reusedID)
			h.start(machine(id, "ann", 1))
			h.wantInherited(id, "ann", true)
		})
	}
}

func TestAReturningVMLeavesAnAddressToItsNextHolder(t *testing.T) {
	withHosting(t, func(h *hosting) {
		h.blockedVMOfAnn(machine(reusedID, "ann", 1))
		h.destroy(reusedID)
		h.Apply(fsm.DeclareVM{ID: "pve-101", Owner: "bob", Addresses: annsAddress})
		h.start(machine(reusedID, "ann", 1))
		if vm := h.vm(reusedID); len(vm.Declared) > 0 || vm.Archived() || !h.cutOff(reusedID) {
			h.t.Errorf("it came back as %+v", vm)
		}
	})
}

func TestAReturningVMLeavesAnAddressToANextHolderThatIsOff(t *testing.T) {
	private := []netip.Prefix{netip.MustParsePrefix("10.0.0.1/32")}
	for name, c := range map[string]struct {
		owners             [2]string
		declared           [2][]netip.Prefix
		nextIsDeleted      bool
		nextIsOverruled    bool
		nextReturns, keeps bool
	}{
		"another customer":   {owners: [2]string{"ann", "bob"}, declared: [2][]netip.Prefix{annsAddress, annsAddress}},
		"no owners":          {declared: [2][]netip.Prefix{annsAddress, annsAddress}},
		"the same customer":  {owners: [2]string{"ann", "ann"}, declared: [2][]netip.Prefix{annsAddress, annsAddress}, keeps: true},
		"another address":    {declared: [2][]netip.Prefix{annsAddress, private}, keeps: true},
		"a private address":  {declared: [2][]netip.Prefix{private, private}, keeps: true},
		"a deleted holder":   {declared: [2][]netip.Prefix{annsAddress, annsAddress}, nextIsDeleted: true, keeps: true},
		"a stale holder":     {declared: [2][]netip.Prefix{annsAddress, annsAddress}, nextIsOverruled: true, keeps: true},
		"the holder returns": {declared: [2][]netip.Prefix{annsAddress, annsAddress}, nextReturns: true, keeps: true},
	} {
		t.Run(name, func(t *testing.T) {
			withHosting(t, func(h *hosting) {
				h.Apply(fsm.Network{Prefix: private[0]}.Put())
				vms := []inventory.VM{machine("first", "", 1), machine("next", "", 2)}
				for i, vm := range vms {
					h.start(vm)
					h.Apply(fsm.DeclareVM{ID: vm.ID, Owner: c.owners[i], Addresses: c.declared[i]})
					clear(h.listed)
					h.report()
				}
				if c.nextIsDeleted {
					h.wait(time.Hour)
					h.Apply(fsm.ArchiveVM{ID: "next"})
				}
				if c.nextIsOverruled {
					h.Apply(fsm.OverruleAddresses{ID: "next", Overruled: []fsm.Overruled{{Prefix: annsAddress[0], Source: fsm.SourceBilling}}})
				}
				returning := vms[0]
				if c.nextReturns {
					returning = vms[1]
				}
				h.start(returning)
				if declared := h.vm(returning.ID).Declared; (len(declared) > 0) != c.keeps {
					h.t.Errorf("it came back with %v", declared)
				}
			})
		})
	}
}

func TestBlocksOfARemovedVMRaiseAQuestion(t *testing.T) {
	withHosting(t, func(h *hosting) {
		h.blockedVMOfAnn(machine(reusedID, "ann", 1))
		h.destroy(reusedID)
		h.Apply(fsm.ForgetVM{ID: reusedID})
		h.report()
		h.start(machine(reusedID, "bob", 2))
		if !h.cutOff(reusedID) || !strings.Contains(h.problems(), "b1") {
			h.t.Errorf("problems: %q", h.problems())
		}
		h.Apply(fsm.ReplaceVM{ID: reusedID})
		h.wantInherited(reusedID, "bob", false)
	})
}

func TestASaleKeepsBlocksAndReportsThem(t *testing.T) {
	withHosting(t, func(h *hosting) {
		h.blockedVMOfAnn(machine(reusedID, "ann", 1))
		h.start(machine(reusedID, "bob", 1))
		if !h.cutOff(reusedID) || !strings.Contains(h.problems(), "from ann to bob, and is still blocked by b1, b2") {
			h.t.Errorf("problems: %q", h.problems())
		}
		h.Apply(fsm.PatchBlock{ID: "b1", Note: new("the disk is still infected")})
		h.Apply(fsm.LiftBlock{ID: "b2"})
		time.Sleep(time.Minute) // virtual
		if h.problems() != "" {
			h.t.Errorf("after the review: %q", h.problems())
		}
	})
}

func TestAVMOfAnotherClusterIsNotArchived(t *testing.T) {
	withHosting(t, func(h *hosting) {
		h.Admit("n2")
		for _, id := range []string{"n1", "n2"} {
			scope := fsm.IDScope{Driver: "proxmox", Prefix: "pve-", Scope: "cluster-" + id}
			h.Apply(fsm.PutNode{Node: fsm.Node{ID: id, Format: fsm.Format, IDScopes: []fsm.IDScope{scope}}})
		}
		h.Apply(fsm.ObserveVM{ID: reusedID, Node: "n2", Phase: fsm.PhaseStopped, Epoch: 1, Fingerprint: "f1"})
		h.Apply(fsm.DeclareVM{ID: reusedID, Owner: "ann"})
		h.Apply(fsm.AddBlock{Target: fsm.Target{VM: reusedID}})
		h.start(machine(reusedID, "bob", 2))
		if b, _ := h.View().Block("b1"); b.Target.VM != reusedID {
			h.t.Errorf("the block has moved to %s", b.Target)
		}
		if got := h.currentObserver().TakenIDs(); !strings.Contains(got, "n2 also has the id "+reusedID) {
			h.t.Errorf("the problem is %q", got)
		}

		h.Apply(fsm.RetireNode{ID: "n2", Force: true}) // the cluster was lost, and n1 is its new installation
		h.wantInherited(reusedID, "bob", false)
	})
}

func TestTheStubOfARestoreChangesNothing(t *testing.T) {
	for _, destroyed := range []bool{false, true} {
		withHosting(t, func(h *hosting) {
			vm := machine(reusedID, "", 1)
			h.blockedVMOfAnn(vm)
			if destroyed {
				h.destroy(reusedID)
			}
			before := h.vm(reusedID)
			h.start(inventory.VM{ID: reusedID, Kind: vm.Kind, Phase: fsm.PhaseStopped, Restoring: true})
			if during := h.vm(reusedID); during.Revision != before.Revision {
				h.t.Errorf("the VM has changed from %+v to %+v", before, during)
			}
			h.start(vm)
			h.wantInherited(reusedID, "ann", true)
		})
	}
}

func TestAnOldTagDoesNotFreeAVMThatWasDestroyedAndRestored(t *testing.T) {
	withHosting(t, func(h *hosting) {
		h.start(machine(reusedID, "ann", 1))
		h.Apply(fsm.AddBlock{Target: fsm.Target{Account: "ann"}})
		h.destroy(reusedID)
		restored := machine(reusedID, "seller", 1)
		restored.OwnerDoubt = inventory.OwnerUnobserved
		h.start(restored)
		if !h.cutOff(reusedID) || h.currentObserver().DoubtedOwners(time.Now()) == "" {
			h.t.Errorf("the VM is %+v", h.vm(reusedID))
		}
	})
}
