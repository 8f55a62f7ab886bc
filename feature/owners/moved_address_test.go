package owners

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestStaffAreToldIfABlockedAddressLeavesAVMWithoutAnOwner(t *testing.T) {
	const told = "block b1 (abuse) has ended, because 203.0.113.7 went to another VM from a, which has no owner"
	for name, settle := range map[string]func(*bed){
		"a block on the address": func(b *bed) { b.Apply(fsm.AddBlock{Target: contestedTarget()}) },
		"a block on the VM":      func(b *bed) { b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "a"}}) },
		"an owner":               func(b *bed) { b.play("sell a ann") },
		"a day":                  func(b *bed) { time.Sleep(movedAddressTime) /* virtual */ },
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBed(t)
			b.RunVM("a", "a", "n1", contested)
			b.Apply(fsm.AddBlock{Target: contestedTarget(), WhileHeld: true, Reason: fsm.ReasonAbuse})
			b.RunVM("a", "a", "n1", "203.0.113.99")
			b.RunVM("b", "b", "n1", contested)
			if got, due := findMoved(b.View(), time.Now()); got != told || !due.After(time.Now()) {
				t.Errorf("the problem is %q, until %s", got, due)
			}
			settle(b)
			if got, _ := findMoved(b.View(), time.Now()); got != "" {
				t.Errorf("after %s, the problem is %q", name, got)
			}
		})
	}
}
