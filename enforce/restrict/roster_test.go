package restrict_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/follow"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestRoundsEqualAFullComputation(t *testing.T) {
	featuretest.CheckRounds(t, func() *restrict.Enforcer[struct{}] { return restrict.New(mute) })
}

func TestARoundReadsOnlyTheVMsThatAreTouchedOrHaveAMeasure(t *testing.T) {
	state, watched := fsmtest.New(t), mute
	for i := range 5 {
		state.Apply(fsm.ObserveVM{ID: fmt.Sprint("vm", i), Node: "n1", Phase: fsm.PhaseStopped, Epoch: 1})
	}
	var read []string
	watched.Decide = func(s *restrict.State) []restrict.Measure[struct{}] {
		for _, vm := range s.VMs {
			read = append(read, vm.ID)
		}
		return mute.Decide(s)
	}
	r, c := restrict.New(watched), featuretest.Current(nil, nil)
	featuretest.Open(t, r, restrict.Options{Kernel: &featuretest.Kernel{}})
	var feed follow.Feed
	for _, step := range []struct {
		op   fsm.Op
		want []string
	}{
		{fsm.AddBlock{Target: fsm.Target{VM: "vm3"}}, []string{"vm0", "vm1", "vm2", "vm3", "vm4"}},
		{fsm.DeclareVM{ID: "vm1", Owner: "ann"}, []string{"vm1", "vm3"}},
		{fsm.LiftBlock{ID: "b1"}, []string{"vm3"}},
		{fsm.AddBlock{Target: fsm.Target{Account: "ann"}}, []string{"vm1"}},
	} {
		state.Apply(step.op)
		read = nil
		c.View, c.Events, c.Reset = feed.Poll(state.View, state.Watch)
		featuretest.Sync(t, r, c)
		if !slices.Equal(read, step.want) {
			t.Errorf("after %+v, the round read %q, want %q", step.op, read, step.want)
		}
	}
}
