package cluster

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/floor"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// oldFleet returns a fleet of n1, n2, n3 and n4 whose log has a format. The entries of the nodes in old say that they read no more than
// that. n4 does not run.
func oldFleet(t *testing.T, format uint32, old ...string) *fleet {
	b := bearIn(t, format, append(threePeers(), memPeer(4)))
	for _, id := range old {
		b.apply(fsm.PutNode{Node: fsm.Node{ID: id, Format: format}})
	}
	if format >= 3 {
		b.apply(fsm.PutObject{Kind: "policy", ID: "old", Data: "{}"})
	}
	f, _ := memFleetOf(t, b, []members.Peer{memPeer(1), memPeer(2), memPeer(3)})
	return f
}

func (f *fleet) awaitFloor() {
	f.t.Helper()
	for _, n := range f.nodes {
		f.await("the raise on "+n.id, func() bool { return n.store.View().Format() == fsm.Floor })
	}
}

func TestAnOldLogIsRaisedWithoutAWrite(t *testing.T) {
	for _, format := range []uint32{1, 2, 3, 5, 6, fsm.Floor - 1} {
		synctest.Test(t, func(t *testing.T) {
			f := oldFleet(t, format)
			defer f.stopVirtual()
			f.start().awaitFloor()
			leader := f.leader()
			leader.propose(fsm.Command{Actor: "test", Op: fsm.PutObject{Kind: "policy", ID: "new", Data: "{}"}})
			view := leader.store.View()
			for id, want := range map[string]bool{"old": format < 6, "new": false} {
				if o, known := view.Object("policy", id); known && floor.HasFirstKinds(view, o) != want {
					t.Errorf("from format %d: the %s policy has the first kinds of incidents: %t", format, id, !want)
				}
			}
		})
	}
}

// The only old entry is that of n1 itself, as after the upgrade of the last node.
func TestWritesWaitForTheRaise(t *testing.T) {
	for _, old := range [][]string{nil, {"n1"}} {
		synctest.Test(t, func(t *testing.T) {
			f := oldFleet(t, 4, old...)
			defer f.stopVirtual()
			f.start()
			newOnly := fsm.Terms{NewOnly: true, Direction: fsm.In}
			var writers sync.WaitGroup
			for _, n := range f.nodes[:3-2*len(old)] {
				for range 3 {
					writers.Go(func() {
						op := fsm.AddBlock{Target: target(t, "192.0.2.1/32"), Terms: newOnly, Force: true}
						res, err := n.c.Propose(within(t, wait.Patience), fsm.Command{Actor: "test", Op: op})
						if err != nil || res.Index == 0 {
							t.Errorf("a write on %s: %v, %v", n.id, err, res.Err)
						}
					})
				}
			}
			writers.Wait()
		})
	}
}

func TestAnOldMemberHoldsTheLogUntilItIsRetired(t *testing.T) {
	for _, format := range []uint32{1, fsm.Floor - 1} {
		synctest.Test(t, func(t *testing.T) {
			f := oldFleet(t, format, "n4")
			defer f.stopVirtual()
			f.start().voting(3, anyNode)
			n := f.follower()
			policy := fsm.PutObject{Kind: "policy", ID: "p", Data: "{}"}
			res, err := n.c.Propose(within(t, wait.Patience), fsm.Command{Actor: "test", Op: policy})
			if err != nil || res.Err == nil || !strings.Contains(res.Err.Detail, "before "+fsm.FloorRelease+": n4") {
				t.Errorf("an object in format %d: %v, %v", format, err, res.Err)
			}
			n.propose(fsm.Command{Actor: "test", Op: fsm.PutNode{Node: fsm.Node{ID: n.id, Format: fsm.Format,
				IDScopes: []fsm.IDScope{{Driver: "proxmox", Prefix: "pve-"}}}}})
			b := n.propose(fsm.Command{Actor: "test", Op: fsm.AddBlock{Target: target(t, "192.0.2.1/32"), Force: true}}).Block
			if b = n.propose(fsm.Command{Actor: "test", Op: fsm.LiftBlock{ID: b.ID}}).Block; !b.State.Over() {
				t.Errorf("the block is %s", b.State)
			}
			time.Sleep(time.Minute)
			if got := n.store.View().Format(); got != format {
				t.Fatalf("the log has format %d, but n4 reads only %d", got, format)
			}
			n.propose(fsm.Command{Actor: "test", Op: fsm.RetireNode{ID: "n4", Force: true}})
			f.awaitFloor()
		})
	}
}
