package main

import (
	"fmt"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects"
)

// TestEveryKindThroughSaleReinstallAndReuse fails for a new kind that belongs to a VM, until somebody has decided what a buyer and the next
// customer get of it.
func TestEveryKindThroughSaleReinstallAndReuse(t *testing.T) {
	const id = "pve-100"
	type survives struct{ sale, reinstall, reuse bool }
	ofCustomer, ofMachine, history := survives{false, true, false}, survives{true, true, false}, survives{true, true, true}
	want := map[string]survives{
		"ceilings": ofCustomer, "policy": ofCustomer, "exception": ofCustomer,
		"allowed_macs": ofCustomer,
		"quota":        ofMachine, "home": ofMachine, "home_offer": ofMachine, "link": ofMachine, "reminder": ofMachine,
		"incident": history, "answer": history, "customer-fixed": history, "move": history, // they name their customer or their time
	}
	for kind := range objects.Kinds() {
		var put fsm.PutObject
		for _, objectID := range []string{id, objects.OfVM + id} {
			for _, data := range []string{"{}", fmt.Sprintf(`{"vm":%q,"owner":"ann"}`, id)} {
				if kind.Owner(&fsm.Object{Kind: kind.Name(), ID: objectID, Data: data}).VM == id {
					put = fsm.PutObject{Kind: kind.Name(), ID: objectID, Data: data}
				}
			}
		}
		expected, decided := want[kind.Name()]
		if decided != (put.ID != "") {
			t.Errorf("%s: it belongs to a VM: %t; it is in this test's table: %t", kind.Name(), put.ID != "", decided)
		}
		if put.ID == "" {
			continue
		}
		after := func(owner string, newMachine bool) bool {
			f := apitest.NewUpgraded(t, fsm.Format)
			seen := fsm.ObserveVM{ID: id, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1}
			f.Apply(seen)
			vm := f.Apply(fsm.DeclareVM{ID: id, Owner: "ann"}).VM
			f.Apply(put)
			if newMachine {
				seen.Reuse = &fsm.Reuse{Owner: owner, Settings: objects.OfLife(f.View(), id), Revision: vm.Revision}
				f.Apply(seen)
			} else {
				f.Apply(fsm.DeclareVM{ID: id}) // a time without an owner must not hide the sale
				f.Apply(fsm.DeclareVM{ID: id, Owner: owner})
			}
			o, exists := kind.Object(f.View(), put.ID)
			return exists && !kind.Orphaned(f.View(), o)
		}
		if got := (survives{after("bob", false), after("ann", true), after("bob", true)}); got != expected {
			t.Errorf("%s survives %+v, want %+v", kind.Name(), got, expected)
		}
	}
}
