package cleanup

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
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

func TestWhoInheritsAHome(t *testing.T) {
	address, other := netip.MustParseAddr("10.0.1.9"), netip.MustParseAddr("10.0.2.9")
	for name, c := range map[string]struct {
		id, node, owner string
		mac             fsm.MAC
		addresses       []netip.Addr
		before          bool // it ran before the old VM was deleted
		successor, want bool
	}{
		"the same card and address":     {id: "new", node: "c", mac: linktest.Web, addresses: []netip.Addr{address}, want: true},
		"the same card on the node":     {id: "new", node: "b", mac: linktest.Web, want: true},
		"the same card on another node": {id: "new", node: "c", mac: linktest.Web},
		"another address":               {id: "new", node: "b", mac: linktest.Web, addresses: []netip.Addr{other}},
		"another owner":                 {id: "new", node: "b", owner: "bob", mac: linktest.Web, addresses: []netip.Addr{address}},
		"a twin that ran before":        {id: "new", node: "b", mac: linktest.Web, before: true},
		"its successor with a new card": {id: "new", node: "c", mac: linktest.Mail, successor: true, want: true},
		"itself with a new card":        {id: "web", node: "b", mac: linktest.Mail, addresses: []netip.Addr{address}, want: true},
		"itself in another network":     {id: "web", node: "b", mac: linktest.Mail, addresses: []netip.Addr{other}},
	} {
		s, l := fsmtest.New(t), linktest.LinkTo(7, "b", 1)
		l.Addresses = []netip.Addr{address}
		s.Apply(fsm.PutNode{Node: fsm.Node{ID: "b"}})
		s.Apply(fsm.PutNode{Node: fsm.Node{ID: "c"}})
		s.Apply(fsm.DeclareVM{ID: "web", Owner: "alice"})
		s.Apply(fsm.ObserveVM{ID: "web", Name: "web", Kind: "kvm", Node: "b", Phase: fsm.PhaseRunning, Epoch: 1,
			NICs: []fsm.NIC{{MAC: linktest.Web}}})
		stops := fsm.ObserveVM{ID: "web", Name: "web", Kind: "kvm", Node: "b", Phase: fsm.PhaseStopped, Epoch: 1,
			NICs: []fsm.NIC{{MAC: linktest.Web}}}
		starts := fsm.ObserveVM{ID: c.id, Name: "web", Kind: "kvm", Node: c.node, Phase: fsm.PhaseRunning, Epoch: 1,
			NICs: []fsm.NIC{{MAC: c.mac, Addresses: c.addresses}}}
		if c.before {
			stops, starts = starts, stops
		}
		s.Apply(stops)
		s.Apply(starts)
		if c.owner != "" {
			s.Apply(fsm.DeclareVM{ID: c.id, Owner: c.owner})
		}
		if c.successor {
			s.Apply(feature.PutObject(feature.ObjectSuccessor, "web", map[string]string{"state": "followed", "vm": c.id}, 0))
		}
		got, found := inherit(s.View(), &l.Link, nil)
		if found != c.want || found && (got.VM != c.id || !slices.Equal(got.MACs, []fsm.MAC{c.mac})) {
			t.Errorf("%s: inherits %v: %+v", name, found, got)
		}
	}
}

func TestAHomeIsInheritedInAnyOrderOfReports(t *testing.T) {
	for steps, want := range map[string]bool{ // "round" is a round of the leader's clean-up
		"round stop remove start":       true,
		"round stop start remove":       true,
		"round start stop remove":       true, // one list of the hypervisor has both changes
		"stop round start remove":       true,
		"start round stop remove":       false, // both ran at the same time
		"round start round stop remove": false,
		"start stop remove":             false, // a new leader can't tell
		"start stop remove restart":     true,
	} {
		for _, kept := range []bool{false, true} {
			s, l := fsmtest.New(t), linktest.LinkTo(7, "b", 1)
			report := func(id string, phase fsm.Phase) {
				s.Apply(fsm.ObserveVM{ID: id, Kind: "kvm", Node: "b", Phase: phase, Epoch: 1, NICs: []fsm.NIC{{MAC: linktest.Web}}})
			}
			s.Apply(fsm.PutNode{Node: fsm.Node{ID: "b"}})
			report("web", fsm.PhaseRunning)
			if kept {
				s.Apply(keepOp(s.View(), &l.Link))
			} else {
				s.Apply(l.Put())
			}
			var runs LastRuns
			for step := range strings.FieldsSeq(steps + " round") {
				switch step {
				case "round":
					runs = runs.Updated(s.View(), state.Links(s.View()))
				case "stop":
					report("web", fsm.PhaseGone)
				case "remove":
					report("web", fsm.PhaseRemoved)
				case "restart":
					report("new", fsm.PhaseStopped)
					report("new", fsm.PhaseRunning)
				case "start":
					report("new", fsm.PhaseRunning)
				}
			}
			if _, found := inherit(s.View(), &l.Link, runs); found != want {
				t.Errorf("%s (kept home: %v): inherits %v, want %v", steps, kept, found, want)
			}
		}
	}
}

func TestTheNextCustomerInheritsNoHomeAfterATermination(t *testing.T) {
	for owner, want := range map[string]bool{"alice": true, "bob": false} {
		s, l, nics := fsmtest.New(t), linktest.LinkTo(7, "b", 1), []fsm.NIC{{MAC: linktest.Web}}
		s.Apply(fsm.PutNode{Node: fsm.Node{ID: "b"}})
		s.Apply(fsm.DeclareVM{ID: "web", Owner: "alice"})
		s.Apply(fsm.ObserveVM{ID: "web", Node: "b", Phase: fsm.PhaseStopped, Epoch: 1, NICs: nics})
		s.Apply(fsm.DeclareVM{ID: "web"})
		s.Apply(fsm.DeclareVM{ID: "new", Owner: owner})
		s.Apply(fsm.ObserveVM{ID: "new", Node: "b", Phase: fsm.PhaseRunning, Epoch: 1, NICs: nics})
		if _, found := inherit(s.View(), &l.Link, nil); found != want {
			t.Errorf("the VM of %s inherits: %v", owner, found)
		}
	}
}

func TestAManagedNICInheritsOnlyARequestedHome(t *testing.T) {
	f := apitest.New(t, "a")
	nics := []fsm.NIC{{MAC: linktest.Web, ManagedBy: "proxmox", Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.7")}}}
	f.Apply(fsm.ObserveVM{ID: "old", Node: "a", Phase: fsm.PhaseStopped, Epoch: 1, NICs: nics})
	f.Apply(fsm.ObserveVM{ID: "new", Node: "a", Phase: fsm.PhaseRunning, Epoch: 1, NICs: nics})
	for _, wanted := range []bool{false, true} {
		if _, found := inherit(f.View(), &state.Link{VM: "old", MACs: []fsm.MAC{linktest.Web}, Away: state.End{Node: "a"},
			Wanted: wanted}, nil); found != wanted {
			t.Errorf("requested: %v, inherited: %v", wanted, found)
		}
	}
}
