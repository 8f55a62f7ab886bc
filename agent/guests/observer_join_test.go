package guests

import (
	"context"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/state/harm"
)

func TestOnlyANodesFirstReportRecordsSurprisingBlocks(t *testing.T) {
	owned := func(id string, phase fsm.Phase) inventory.VM {
		v := vm(id, phase)
		v.Owner, v.NICs[0].MAC = "7", fsm.MAC{2, id[0]}
		return v
	}
	start := func(b *bench) (report func(...inventory.VM)) {
		o := newQuietObserver(b, nil)
		o.propose = func(_ context.Context, c fsm.Command) (fsm.Result, error) { return b.apply(c.Op), nil }
		return func(vms ...inventory.VM) {
			o.known, o.vms, o.dirty = vms != nil, vms, nil
			if err := o.proposeOnce(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	running := owned("web", fsm.PhaseRunning)
	for name, c := range map[string]struct {
		play  func(b *bench)
		harms int
	}{
		"a running VM": {func(b *bench) {
			report := start(b)
			report() // the hypervisor has not answered yet
			report(running)
		}, 1},
		"a stopped VM": {func(b *bench) { start(b)(owned("web", fsm.PhaseStopped)) }, 0},
		"a VM that is created later": {func(b *bench) {
			report := start(b)
			report([]inventory.VM{}...)
			report(running)
		}, 0},
		"a VM that is created while the agent is stopped": {func(b *bench) {
			start(b)(vm("db", fsm.PhaseRunning))
			start(b)(vm("db", fsm.PhaseRunning), running)
		}, 0},
	} {
		b := newBench(t)
		b.apply(fsm.PutNode{Node: fsm.Node{ID: "n1", Format: fsm.Format}})
		b.apply(fsm.AddBlock{Target: fsm.Target{Account: "7"}})
		c.play(b)
		if got := harm.Open(b.store.View(), time.Now()); len(got) != c.harms ||
			c.harms > 0 && got[0].Command != "palisade unblock --vm web --from b1" {
			t.Errorf("%s: %+v, want %d", name, got, c.harms)
		}
	}
}
