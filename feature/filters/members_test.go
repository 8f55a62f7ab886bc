package filters

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce/boot"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestATransientVMThatStartsWithoutTheAgentHasItsFilters(t *testing.T) {
	b := newBed(t)
	b.block(fsm.Target{ToVM: "bridged"}, fsm.Terms{From: sendersAt(b.Routed)})
	b.block(fsm.Target{ToAccount: "ann"}, fsm.Terms{From: sendersAt(b.Outside)})
	nics := b.nics["bridged"]
	delete(b.nics, "bridged")
	b.fleet.Apply(fsm.ObserveVM{ID: "bridged", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
	b.round()
	if vm, _ := b.fleet.View().VM("bridged"); vm.State != fsm.VMGone {
		t.Fatalf("the VM is %s", vm.State)
	}

	hook := b.options
	hook.Kernel, hook.Now = b.tables.Open("peers"), time.Now
	if err := newEnforcer().Start(t.Context(), hook, "bridged", nics); err != nil {
		t.Fatal(err)
	}
	b.check("after its start", either(b.fromOutsideTo(b.Blocked, b.Routed), openOnlyTo(b.Blocked, b.Host, b.Innocent, b.Outside)))
}

func TestAVMKeepsItsAccountsFiltersIfARestoreHasLostItsOwner(t *testing.T) {
	b := newBed(t)
	b.block(fsm.Target{ToAccount: "carol"}, fsm.Terms{From: sendersAt(b.Outside)})
	backup := b.fleet.View()
	b.fleet.Apply(fsm.DeclareVM{ID: "innocent", Owner: "carol"})
	b.round()
	featuretest.Sync(t, b.Enforcer, featuretest.Current(backup, b.nics))
	b.check("in a fleet that was set back", b.fromOutsideTo(b.Innocent))
	if kept := b.Status().Kept; !strings.Contains(kept, "filters of account carol for VM innocent") {
		t.Errorf("the status says %q", kept)
	}
}

func TestTheSavedFiltersOfRelease011HoldAfterABoot(t *testing.T) {
	b := newBed(t)
	const measure = `{"vm":%q,"block":"b1","what":"no packets from outside","terms":{"prefixes":["%v/32","%v/128"]},"ahead":[%s],"index":9}`
	old := `{"index":9,"measures":[` +
		fmt.Sprintf(measure, "bridged", b.Outside.V4, b.Outside.V6, `{"Key":"mac","Element":"52:54:00:00:00:02"}`) + "," +
		fmt.Sprintf(measure, "innocent", b.Outside.V4, b.Outside.V6, ``) +
		`],"guests":{"innocent":{"at_boot":[{"Key":"mac","Element":"52:54:00:00:00:03"}]}}}`
	if err := boot.WriteRestriction(b.options.Dir, "peers", []byte(old)); err != nil {
		t.Fatal(err)
	}
	if _, err := newEnforcer().Boot(t.Context(), b.tables.Open("peers"), b.options.Dir); err != nil {
		t.Fatal(err)
	}
	b.check("a VM of this node and one of another", b.fromOutsideTo(b.Blocked, b.Innocent))
}

func TestAnAccountsFilterIsSavedOnceAndNotForAllVMs(t *testing.T) {
	b := newBed(t)
	b.block(fsm.Target{ToAccount: "ann"}, fsm.Terms{From: sendersAt(b.Outside)})
	saved, _, err := boot.ReadRestriction(b.options.Dir, "peers")
	// 0.11 would read it among the measures as one for all VMs.
	if text := string(saved); err != nil || strings.Count(text, `"terms"`) != 1 || strings.Contains(text, `"measures"`) {
		t.Errorf("the record is %s; error %v", saved, err)
	}
}

// unwritable is a kernel that takes no change, as if the agent had ended before the transaction.
type unwritable struct{ restrict.Kernel }

func (unwritable) Apply(context.Context, ...table.Table) error { return context.Canceled }

func TestTheHookWorksAfterTheAgentHasEndedWithinARound(t *testing.T) {
	b := newBed(t)
	b.block(fsm.Target{ToVM: "routed"}, fsm.Terms{From: sendersAt(b.Innocent)})
	nics := b.nics["routed"]
	delete(b.nics, "routed")
	b.fleet.Apply(fsm.ObserveVM{ID: "routed", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
	b.round()
	hook := b.options
	hook.Now = time.Now
	older, _, _ := boot.ReadRestriction(hook.Dir, "peers")

	interrupted, options := newEnforcer(), b.options
	options.Kernel = unwritable{options.Kernel}
	featuretest.Open(t, interrupted.Enforcer, options)
	b.fleet.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: "bridged"}, Terms: fsm.Terms{From: sendersAt(b.Outside)}})
	ended, end := context.WithCancel(t.Context())
	failed := interrupted.Sync(ended, featuretest.Current(b.fleet.View(), b.nics))
	end()
	if err := interrupted.Save(ended); failed == nil || err != nil {
		t.Fatalf("the round gives %v, and saving it %v", failed, err)
	}
	if err := newEnforcer().Start(t.Context(), hook, "routed", nics); err != nil {
		t.Fatal(err)
	}
	closed := either(b.fromOutsideTo(b.Blocked), openOnlyTo(b.Routed, b.Host, b.Blocked, b.Outside))
	b.check("the record is newer than the kernel", closed)

	if err := boot.WriteRestriction(hook.Dir, "peers", older); err != nil {
		t.Fatal(err)
	}
	if err := newEnforcer().Start(t.Context(), hook, "routed", nics); err == nil {
		t.Error("an older record gives no error")
	}
	b.check("the record is older than the kernel", closed)
}

func TestAStoppedRoutedVMHasItsFiltersWhereverItStarts(t *testing.T) {
	b := newBed(t)
	nic := b.nics["routed"][0]
	nic.Tap, nic.Network = "", ""
	delete(b.nics, "routed")
	b.fleet.Apply(fsm.ObserveVM{ID: "routed", NICs: []fsm.NIC{nic}, Node: "n2", Phase: fsm.PhaseRunning, Epoch: 2})
	b.fleet.Apply(fsm.ObserveVM{ID: "routed", NICs: []fsm.NIC{nic}, Node: "n2", Phase: fsm.PhaseStopped, Epoch: 2})
	b.block(fsm.Target{ToVM: "routed"}, fsm.Terms{From: sendersAt(b.Outside)})
	b.check("before its node knows it", b.fromOutsideTo(b.Routed))
}

func TestAStoppedVMsFilterSparesTheNextHolderOfItsAddress(t *testing.T) {
	b := newBed(t)
	nic := fsm.NIC{MAC: fsm.MAC{2, 9}, Addresses: b.nics["routed"][0].Addresses}
	for _, phase := range []fsm.Phase{fsm.PhaseRunning, fsm.PhaseStopped} {
		b.fleet.Apply(fsm.ObserveVM{ID: "earlier", NICs: []fsm.NIC{nic}, Node: "n2", Phase: phase, Epoch: 1})
	}
	b.fleet.Apply(fsm.DeclareVM{ID: "earlier", Owner: "carol"})
	b.block(fsm.Target{ToVM: "earlier"}, fsm.Terms{From: sendersAt(b.Outside)})
	b.check("another VM has the address", b.fromOutsideTo())
}

func TestAVMThatTheHookHasStartedHasItsFiltersAfterABoot(t *testing.T) {
	b := newBed(t)
	nics := b.nics["bridged"]
	delete(b.nics, "bridged")
	b.fleet.Apply(fsm.ObserveVM{ID: "bridged", NICs: nics, Node: "n2", Phase: fsm.PhaseRunning, Epoch: 2})
	b.block(fsm.Target{ToVM: "bridged"}, fsm.Terms{From: sendersAt(b.Outside)})
	hook := b.options
	hook.Now = time.Now
	if err := newEnforcer().Start(t.Context(), hook, "bridged", nics); err != nil {
		t.Fatal(err)
	}
	if _, err := newEnforcer().Boot(t.Context(), hook.Kernel, hook.Dir); err != nil {
		t.Fatal(err)
	}
	b.check("after a boot", b.fromOutsideTo(b.Blocked))
}

func TestAProtectedVMKeepsAFilterThatARestoreHasLost(t *testing.T) {
	b := newBed(t)
	b.fleet.Apply(fsm.PutProtected{VM: "bridged"})
	backup := b.fleet.View()
	b.block(fsm.Target{ToVM: "bridged"}, fsm.Terms{From: sendersAt(b.Outside)})
	featuretest.Sync(t, b.Enforcer, featuretest.Current(backup, b.nics))
	b.check("in a fleet that was set back", b.fromOutsideTo(b.Blocked))
}
