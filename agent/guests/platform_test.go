package guests

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

var contestedPrefix = netip.MustParsePrefix(contested + "/32")

func (b *hintBed) stored(id string) *fsm.VM {
	vm, _ := b.store.View().VM(id)
	return vm
}

func TestAnAssignmentOutranksAnEarlierHint(t *testing.T) {
	b := newHintBed(t, suspect("mallory", 1, contested), suspect("victim", 2, contested))
	b.settle(b.n1, b.n2)
	b.n1.hints.vms = nil // as after a restart
	op, _ := b.stored("victim").Assign("neutron", []fsm.Assignment{{Prefix: contestedPrefix, Use: fsm.UseOnNIC}})
	b.event(b.apply(op).VM)
	b.settle(b.n2)
	if refused := b.n2.RefusedHints(); len(refused) > 0 {
		t.Errorf("the holder's hint is refused: %q", refused)
	}
	b.settle(b.n1, b.n2)
	if got := b.have(contested); got != "victim" {
		t.Errorf("it is the address of %q", got)
	}
}

func TestAHintYieldsToAnotherAccount(t *testing.T) {
	guest := suspect("mallory", 1, contested)
	guest.Owner = "openstack:own"
	for account, want := range map[string]string{"openstack:own": "mallory", "openstack:other": ""} {
		b := newHintBed(t, guest, inventory.VM{})
		b.settle(b.n1)
		held := shared.AccountAssignments{Account: account, Addresses: []shared.AccountAddress{{Prefix: contestedPrefix}}}
		b.n1.touch(b.n1.concernedBy(&fsm.Event{Object: b.apply(shared.AccountAddresses.Put("a", held, nil)).Object})...)
		b.settle(b.n1)
		if got := b.have(contested); got != want {
			t.Errorf("held by %s, it is the address of %q, want %q", account, got, want)
		}
	}
}

func TestLabelsAreStored(t *testing.T) {
	guest := suspect("vm1", 1, "")
	guest.Label, guest.OwnerLabel = "shop\n", "acme"
	b := newHintBed(t, guest, inventory.VM{})
	b.settle(b.n1)
	guest.Label = "renamed"
	b.runs(b.n1, guest)
	b.settle(b.n1)
	if vm := b.stored("vm1"); vm.Label != "renamed" || vm.OwnerLabel != "acme" {
		t.Errorf("stored %+v", vm)
	}
}
