package guests

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

func TestARestoredOwnerTagDoesNotSellTheVM(t *testing.T) {
	for name, test := range map[string]struct {
		doubt         inventory.OwnerDoubt
		blocked, sold bool
	}{
		"a sale":                           {blocked: true, sold: true},
		"a rollback":                       {doubt: inventory.OwnerRestored},
		"unobserved":                       {doubt: inventory.OwnerUnobserved, sold: true},
		"unobserved, and it would unblock": {doubt: inventory.OwnerUnobserved, blocked: true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			observed(b, "n1", "vm1", fsm.PhaseRunning, 1)
			b.apply(fsm.DeclareVM{ID: "vm1", Owner: "present", OwnerOnly: true})
			if test.blocked {
				b.apply(fsm.AddBlock{Target: fsm.Target{Account: "present"}, Reason: "unpaid"})
			}
			tagged := vm("vm1", fsm.PhaseRunning)
			tagged.Owner, tagged.OwnerDoubt = "other", test.doubt
			o := newQuietObserver(b, []inventory.VM{tagged})
			sold := slices.ContainsFunc(o.decide(b.store.View(), time.Now()), func(op fsm.Op) bool {
				declared, ok := op.(fsm.DeclareVM)
				return ok && declared.Owner == "other"
			})
			if problem := o.DoubtedOwners(time.Now()); sold != test.sold || (problem == "") != test.sold {
				t.Errorf("sold: %t, problem: %q", sold, problem)
			}
		})
	}
}

type driverWithHealth struct {
	inventory.Driver
	inventory.Health
}

func TestAnOutdatedReportDoesNotBringBackAGoneVM(t *testing.T) {
	b, driver := newBench(t), &driverWithHealth{}
	observed(b, "n2", "vm1", fsm.PhaseRunning, 1)
	observed(b, "n2", "vm1", fsm.PhaseRemoved, 1)
	o := newQuietObserver(b, []inventory.VM{vm("vm1", fsm.PhaseStopped)})
	o.driver = driver
	driver.Failed(errors.New("no quorum"))
	if ops := o.decide(b.store.View(), time.Now()); len(ops) != 0 {
		t.Errorf("while the hypervisor is unreadable, the node proposes %+v", ops)
	}
	driver.Read()
	if ops := o.decide(b.store.View(), time.Now()); len(ops) != 1 {
		t.Errorf("once the hypervisor confirms the report, the node proposes %+v", ops)
	}
}
