package report

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func (b *bed) shelve(vm string) {
	b.connects(vm, time.Now(), 0)
	b.Apply(fsm.ObserveVM{ID: vm, Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
	b.Apply(fsmtest.PutObject(tenancy.Object, "2", []tenancy.Change{{VM: vm, Gone: true, At: time.Now(), Index: b.View().Index()}}, 0))
}

func TestACaseWaitsForAnAbsentVM(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		b.connects("vm-1", time.Time{}, 1000)
		r := b.add(logLine("192.0.2.1", 10*time.Minute))
		b.shelve("vm-1")
		time.Sleep(2 * time.Hour)
		b.RunVM("vm-1", "vm-1", "n1", "192.0.2.1")
		time.Sleep(59 * time.Minute)
		if b.caseOf(r).Ended != nil {
			t.Fatal("the absence has closed the case, or has counted as quiet time")
		}
		time.Sleep(2 * time.Minute)
		if b.caseOf(r).Ended == nil {
			t.Error("the case is open after a quiet hour")
		}
	})
}

func TestAnAbsentVMHasACaseUntilItIsDeleted(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		b.connects("vm-1", time.Time{}, 1000)
		b.shelve("vm-1")
		r := b.add(logLine("192.0.2.1", 10*time.Minute))
		if r.Result != "confirmed" || r.Case == "" {
			t.Fatalf("the report is %s, with the case %q", r.Result, r.Case)
		}
		b.Apply(fsm.ForgetVM{ID: "vm-1"})
		time.Sleep(time.Minute)
		if b.caseOf(r).Ended == nil {
			t.Error("the case of a deleted VM is open")
		}
	})
}
