package guests

import (
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

// TestAHintThatAnOlderVersionTook: an older version entered hints as the VMs' own addresses, so the registry has one address for two VMs.
// This version turns it into a hint of both, and a block of one does not affect the other.
func TestAHintThatAnOlderVersionTook(t *testing.T) {
	b := newHintBed(t, suspect("mallory", 1, contested), suspect("victim", 2, contested))
	for _, of := range []struct {
		node, id string
		mac      byte
	}{{"n1", "mallory", 1}, {"n2", "victim", 2}} {
		b.apply(fsm.ObserveVM{ID: of.id, Name: of.id, Kind: "netns", Node: of.node, Phase: fsm.PhaseRunning, Epoch: 1,
			NICs: []fsm.NIC{{MAC: fsm.MAC{2, of.mac}, Tap: "tap-" + of.id, Addresses: []netip.Addr{netip.MustParseAddr(contested)}}}})
	}
	made := b.block(fsm.Target{VM: "mallory"})
	if len(b.applying("victim")) == 0 || !b.dropsAddress(made) {
		t.Fatal("the victim is not cut off at first")
	}
	b.settle(b.n1, b.n2)
	if got := b.have(contested); got != "mallory victim" {
		t.Errorf("it is the address of %q", got)
	}
	if applying := b.applying("victim"); len(applying) > 0 || b.dropsAddress(made) || len(b.applying("mallory")) != 1 {
		t.Errorf("the victim is held by %v, mallory by %v", applying, b.applying("mallory"))
	}
	if counts := b.store.View().BlockCounts(); counts["victim"] != 0 || counts["mallory"] != 1 {
		t.Errorf("number of blocks by VM: %v, want only one of mallory", counts)
	}
}

func TestAStoppedVMDoesNotOwnItsHintsAfterTheUpgrade(t *testing.T) {
	guest := suspect("mallory", 1, contested)
	guest.Phase = fsm.PhaseStopped
	b := newHintBed(t, guest, inventory.VM{})
	b.state.Format = 9
	for _, op := range b.n1.decide(b.store.View(), time.Now()) {
		b.apply(op)
	}
	if len(b.stored("mallory").OwnAddresses()) != 1 {
		t.Error("an entry of an older format applies differently than before")
	}
	b.state.Format = fsm.Format
	b.apply(fsm.AssignAddresses{ID: "unknown", Source: "neutron"}) // raises the format of the log
	b.n1.dirty = nil
	b.settle(b.n1)
	if b.dropsAddress(b.block(fsm.Target{VM: "mallory"})) {
		t.Error("the block drops the hint")
	}
	b.settle(b.n1)
	if vm := b.stored("mallory"); len(vm.HeldAddresses()) > 0 || b.have(contested) != "mallory" {
		t.Errorf("want only a hint: %+v", vm.NICs)
	}
}
