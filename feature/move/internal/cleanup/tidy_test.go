package cleanup

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := fsmtest.New(t)
		epoch := uint64(1)
		s.Apply(fsm.PutNode{Node: fsm.Node{ID: "a"}})
		s.Apply(fsm.PutNode{Node: fsm.Node{ID: "b"}})
		sees := func(node string, phase fsm.Phase, epoch uint64) {
			t.Helper()
			s.Apply(fsm.ObserveVM{ID: "web", Name: "web", Kind: "kvm", Node: node, Phase: phase, Epoch: epoch, NICs: []fsm.NIC{{MAC: linktest.Web}}})
		}
		check := func(when string, want bool) {
			t.Helper()
			all := state.Links(s.View())
			if len(all) != 1 {
				t.Fatalf("%d links", len(all))
			}
			if got := deletable(&all[0], s.View(), time.Now()); got != want {
				t.Errorf("%s: over is %v, want %v", when, got, want)
			}
		}
		sees("a", fsm.PhaseRunning, epoch)
		l := linktest.LinkTo(7, "b", time.Now().Unix())
		s.Apply(state.LinkKind.Put(l.ID(), l.Link, nil))
		check("just made", false)
		time.Sleep(state.IdleTime)
		check("the VM never came", true)
		s.Apply(state.LinkKind.Put(l.ID(), state.Link{VM: "web", Away: l.Away, Since: time.Now()}, nil))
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
		time.Sleep(state.IdleTime)
		check("the VM is home", true)
	})
}

// TestALinkStaysForDNS: clients may use a second address until its DNS record has been changed and has expired.
func TestALinkStaysForDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := fsmtest.New(t), linktest.LinkTo(7, "b", time.Now().Unix())
		l.Second = &state.Second{Address: netip.MustParseAddr("10.7.0.70")}
		s.Apply(fsm.PutNode{Node: fsm.Node{ID: "a"}})
		s.Apply(fsm.PutNode{Node: fsm.Node{ID: "b"}})
		s.Apply(fsm.ObserveVM{ID: "web", Name: "web", Kind: "kvm", Node: "a", Phase: fsm.PhaseRunning, Epoch: 1,
			NICs: []fsm.NIC{{MAC: linktest.Web}}})
		s.Apply(state.LinkKind.Put(l.ID(), l.Link, nil))
		s.Apply(migrate.Moves.Put("web", migrate.Move{VM: "web", Second: l.Second.Address}, nil))
		after := func(d time.Duration) bool {
			time.Sleep(d)
			return deletable(&state.Links(s.View())[0], s.View(), time.Now())
		}
		if after(time.Hour) {
			t.Error("the link goes while DNS leads to its second address")
		}
		s.Apply(migrate.Moves.Put("web", migrate.Move{VM: "web"}, nil))
		if after(state.RecordTTL*time.Second) || !after(state.IdleTime) {
			t.Error("the link does not go just after the record has expired")
		}
	})
}
