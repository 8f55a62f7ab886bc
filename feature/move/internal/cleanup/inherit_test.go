package cleanup

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/successor"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// withSuccessions runs a test in virtual time, on a fleet whose leader records successions. apply waits for the leader.
func withSuccessions(t *testing.T, test func(f *apitest.Fleet, apply func(fsm.Op))) {
	synctest.Test(t, func(t *testing.T) {
		f := apitest.New(t)
		parts := successor.New().New(featuretest.Node(f, feature.Node{}))
		for _, l := range slices.Concat(parts.Loops, parts.Leading) {
			go func() { _ = l.Run(t.Context()) }()
		}
		synctest.Wait()
		test(f, func(op fsm.Op) {
			f.Apply(op)
			time.Sleep(time.Second) // virtual
			synctest.Wait()
		})
	})
}

func observed(id string, phase fsm.Phase) fsm.ObserveVM {
	return fsm.ObserveVM{ID: id, Kind: "kvm", Node: "b", Phase: phase, Epoch: 1, NICs: []fsm.NIC{{MAC: linktest.Web}}}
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
		"the same NIC and address":     {id: "new", node: "c", mac: linktest.Web, addresses: []netip.Addr{address}, want: true},
		"the same NIC on the node":     {id: "new", node: "b", mac: linktest.Web, want: true},
		"the same NIC on another node": {id: "new", node: "c", mac: linktest.Web},
		"another address":              {id: "new", node: "b", mac: linktest.Web, addresses: []netip.Addr{other}},
		"another owner":                {id: "new", node: "b", owner: "bob", mac: linktest.Web, addresses: []netip.Addr{address}},
		"a twin that ran before":       {id: "new", node: "b", mac: linktest.Web, before: true},
		"its successor with a new NIC": {id: "new", node: "c", mac: linktest.Mail, successor: true, want: true},
		"itself with a new NIC":        {id: "web", node: "b", mac: linktest.Mail, addresses: []netip.Addr{address}, want: true},
		"itself in another network":    {id: "web", node: "b", mac: linktest.Mail, addresses: []netip.Addr{other}},
	} {
		withSuccessions(t, func(f *apitest.Fleet, apply func(fsm.Op)) {
			l := linktest.LinkTo(7, "b", 1)
			l.Addresses = []netip.Addr{address}
			apply(fsm.DeclareVM{ID: "web", Owner: "alice"})
			apply(observed("web", fsm.PhaseRunning))
			starts := observed(c.id, fsm.PhaseRunning)
			starts.Node, starts.NICs = c.node, []fsm.NIC{{MAC: c.mac, Addresses: c.addresses}}
			if c.before {
				apply(starts)
				time.Sleep(11 * time.Minute) // virtual
			}
			apply(observed("web", fsm.PhaseStopped))
			apply(starts)
			if c.owner != "" {
				apply(fsm.DeclareVM{ID: c.id, Owner: c.owner})
			}
			if c.successor {
				apply(shared.Successions.Put("web", shared.Succession{State: shared.Followed, VM: c.id}, nil))
			}
			got, found := inherit(f.View(), &l.Link)
			if found != c.want || found && (got.VM != c.id || !slices.Equal(got.MACs, []fsm.MAC{c.mac})) {
				t.Errorf("%s: inherits %v: %+v", name, found, got)
			}
		})
	}
}

func TestAHomeIsInheritedInAnyOrderOfReports(t *testing.T) {
	for steps, want := range map[string]bool{
		"stop remove start":         true,
		"stop start remove":         true,
		"start stop remove":         true,
		"stop remove wait start":    true,
		"start wait stop remove":    false, // both ran side by side
		"stop remove start decline": false,
	} {
		for _, kept := range []bool{false, true} {
			withSuccessions(t, func(f *apitest.Fleet, apply func(fsm.Op)) {
				l := linktest.LinkTo(7, "b", 1)
				apply(observed("web", fsm.PhaseRunning))
				if kept {
					apply(keepOp(f.View(), &l.Link))
				} else {
					apply(l.Put())
				}
				for step := range strings.FieldsSeq(steps) {
					switch step {
					case "wait":
						time.Sleep(11 * time.Minute) // virtual
					case "stop":
						apply(observed("web", fsm.PhaseGone))
					case "remove":
						apply(observed("web", fsm.PhaseRemoved))
					case "start":
						apply(observed("new", fsm.PhaseRunning))
					case "decline":
						apply(shared.Successions.Put("web", shared.Succession{State: shared.Declined, VM: "new", Since: time.Now()}, nil))
					}
				}
				if _, found := inherit(f.View(), &l.Link); found != want {
					t.Errorf("%s (kept home: %v): inherits %v, want %v", steps, kept, found, want)
				}
			})
		}
	}
}

func TestTheNextCustomerInheritsNoHomeAfterATermination(t *testing.T) {
	for owner, want := range map[string]bool{"alice": true, "bob": false} {
		withSuccessions(t, func(f *apitest.Fleet, apply func(fsm.Op)) {
			l := linktest.LinkTo(7, "b", 1)
			apply(fsm.DeclareVM{ID: "web", Owner: "alice"})
			apply(observed("web", fsm.PhaseStopped))
			apply(l.Put())
			apply(fsm.DeclareVM{ID: "web"})
			apply(fsm.DeclareVM{ID: "new", Owner: owner})
			apply(observed("new", fsm.PhaseRunning))
			if _, found := inherit(f.View(), &l.Link); found != want {
				t.Errorf("the VM of %s inherits: %v", owner, found)
			}
		})
	}
}

func TestAManagedNICInheritsOnlyARequestedHome(t *testing.T) {
	f := apitest.New(t, "a")
	nics := []fsm.NIC{{MAC: linktest.Web, ManagedBy: "proxmox", Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.7")}}}
	f.Apply(fsm.ObserveVM{ID: "old", Node: "a", Phase: fsm.PhaseStopped, Epoch: 1, NICs: nics})
	f.Apply(fsm.ObserveVM{ID: "new", Node: "a", Phase: fsm.PhaseRunning, Epoch: 1, NICs: nics})
	f.Apply(shared.Successions.Put("old", shared.Succession{State: shared.Asked, VM: "new"}, nil))
	for _, wanted := range []bool{false, true} {
		if _, found := inherit(f.View(), &state.Link{VM: "old", MACs: []fsm.MAC{linktest.Web}, Away: state.End{Node: "a"},
			Wanted: wanted}); found != wanted {
			t.Errorf("requested: %v, inherited: %v", wanted, found)
		}
	}
}
