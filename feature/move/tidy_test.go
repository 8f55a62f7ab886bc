package move

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/fsmtest"
)

func TestOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := fsmtest.New(t)
		epoch := uint64(1)
		s.Apply(fsm.PutNode{Node: fsm.Node{ID: "a"}})
		s.Apply(fsm.PutNode{Node: fsm.Node{ID: "b"}})
		sees := func(node string, phase fsm.Phase, epoch uint64) {
			t.Helper()
			s.Apply(fsm.ObserveVM{ID: "web", Name: "web", Kind: "kvm", Node: node, Phase: phase, Epoch: epoch, NICs: []fsm.NIC{{MAC: web}}})
		}
		check := func(when string, want bool) {
			t.Helper()
			all := stored(s.View())
			if len(all) != 1 {
				t.Fatalf("%d links", len(all))
			}
			if got := deletable(&all[0], s.View(), time.Now()); got != want {
				t.Errorf("%s: over is %v, want %v", when, got, want)
			}
		}
		sees("a", fsm.PhaseRunning, epoch)
		l := linkTo(7, "b", time.Now().Unix())
		s.Apply(feature.PutObject(Object, l.id(), l.Link, 0))
		check("just made", false)
		time.Sleep(idleTime)
		check("the VM never came", true)
		s.Apply(feature.PutObject(Object, l.id(), Link{VM: "web", Away: l.Away, Since: time.Now()}, 0))
		check("renewed", false)
		sees("b", fsm.PhaseIncoming, epoch+1)
		time.Sleep(time.Hour)
		check("a long migration", false)
		sees("b", fsm.PhaseRunning, epoch+1)
		time.Sleep(240 * time.Hour)
		check("the VM runs there", false)
		sees("b", fsm.PhaseStopped, epoch+1)
		time.Sleep(time.Hour)
		check("the VM is off", false)
		sees("b", fsm.PhaseRunning, epoch+1)
		sees("a", fsm.PhaseIncoming, epoch+2)
		sees("a", fsm.PhaseRunning, epoch+2)
		check("the VM has just gone home", false)
		time.Sleep(idleTime)
		check("the VM is home", true)
	})
}
