package fsm

import (
	"net/netip"
	"testing"
	"time"
)

// TestOnlyTheOwnerChanges: a request that only sets the owner of a VM keeps everything else that was declared for the VM.
func TestOnlyTheOwnerChanges(t *testing.T) {
	until := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	// Since there are sales, the time that the seller was given does not pass to the buyer.
	for format, want := range map[uint32]time.Time{endOf(noSales) - 1: until, Format: {}} {
		log := newLog(NewStore())
		log.format = format
		log.ok(t, DeclareVM{ID: "vm-1", Name: "web", Owner: "ann", Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.7/32")},
			DoNotBlockUntil: until, SourceGuard: SourceOn})
		vm := log.ok(t, DeclareVM{ID: "vm-1", Owner: "bob", OwnerOnly: true}).VM
		if vm.Owner != "bob" || vm.Name != "web" || len(vm.Declared) != 1 || !vm.DoNotBlockUntil.Equal(want) || vm.SourceGuard != SourceOn {
			t.Errorf("in format %d, the VM is %+v", format, vm)
		}
		log.refused(t, DeclareVM{ID: "vm-2", Owner: "bob", OwnerOnly: true}, CodeNotFound, "id")
	}
}

func TestTheNoteOfAnAccountStays(t *testing.T) {
	log := newLog(NewStore())
	until := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	log.ok(t, PutAccount{ID: "ann", Note: "pays by invoice"})
	if a := log.ok(t, PutAccount{ID: "ann", DoNotBlockUntil: until, KeepNote: true}).Account; a.Note != "pays by invoice" ||
		!a.DoNotBlockUntil.Equal(until) {
		t.Errorf("the account is %+v", a)
	}
	if a := log.ok(t, PutAccount{ID: "ann", KeepNote: true}).Account; a.Note != "pays by invoice" || !a.DoNotBlockUntil.IsZero() {
		t.Errorf("without a time the account is %+v", a)
	}
	if a := log.ok(t, PutAccount{ID: "bob", Note: "ignored", DoNotBlockUntil: until, KeepNote: true}).Account; a.Note != "" {
		t.Errorf("a new account is %+v", a)
	}
}
