package cluster

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// retire asks this node to retire another one, and returns the refusal, or nil.
func (n *node) retire(id string) *fsm.Error {
	n.t.Helper()
	return n.refusal(fsm.RetireNode{ID: id, Force: true})
}

// refusal proposes an op and returns why it was refused, nil if it was not.
func (n *node) refusal(op fsm.Op) *fsm.Error {
	n.t.Helper()
	res, err := n.c.Propose(within(n.t, wait.Patience), fsm.Command{Actor: "test", Op: op})
	if err != nil {
		n.t.Errorf("%T: %v", op, err)
	}
	return res.Err
}

// TestRetirementKeepsTheQuorum: every node refuses a retirement that would leave too few voters for a majority. Other retirements succeed,
// and the fleet goes on.
func TestRetirementKeepsTheQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 3, 0)
		f.start().voting(3, anyNode)
		l := f.leader()
		var others []*node
		for _, n := range f.nodes {
			if n != l {
				others = append(others, n)
			}
		}
		if err := others[0].retire(l.id); err == nil || !strings.Contains(err.Detail, "leads the fleet") {
			t.Errorf("the leader's retirement: %v", err)
		}
		others[0].crash()
		if err := l.retire(others[1].id); err == nil || err.Code != fsm.CodeConflict ||
			!strings.Contains(err.Detail, "one of 3 voters, and of the others 1 answer") {
			t.Errorf("the retirement of one of two voters that are left: %v", err)
		}
		f.agree(others[1].propose(declare("vm", "still")).Index)
		if err := others[1].retire(others[0].id); err != nil {
			t.Errorf("the retirement of a dead voter: %v", err)
		}
		f.await("its vote to be gone", func() bool { return len(l.c.voters()) == 2 })
		f.agree(others[1].propose(declare("vm", "then")).Index)
		f.stopVirtual()
	})
}

// TestTwoRetirementsAtOnce: each of two retirements alone would leave a majority, but both together would not. So the leader refuses one
// of them.
func TestTwoRetirementsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 3, 0)
		f.start().voting(3, anyNode)
		l := f.leader()
		refused := make(chan *fsm.Error, 2)
		asked := 0
		for _, n := range f.nodes {
			if n != l {
				asked++
				go func() {
					refused <- l.retire(n.id)
				}()
			}
		}
		no := 0
		for range asked {
			if err := <-refused; err != nil {
				no++
			}
		}
		if no != 1 {
			t.Errorf("%d of two retirements were refused", no)
		}
		l.propose(declare("vm", "still"))
		both := fsm.Batch{}
		for _, n := range f.nodes {
			both.Ops = append(both.Ops, fsm.RetireNode{ID: n.id, Force: true})
		}
		if l.refusal(both) == nil {
			t.Error("all at once were retired")
		}
		l.propose(declare("vm", "still"))
		for _, n := range f.nodes {
			if node, _ := l.store.View().Node(n.id); node.State == fsm.NodeRetired {
				if _, refused := errors.AsType[*peer.RefusedError](n.outcome()); !refused {
					t.Errorf("%s was retired and not told so", n.id)
				}
			}
		}
		f.stopVirtual()
	})
}

// TestNobodyProposesABeginning: callers can't propose the ops that found a fleet or begin an epoch.
func TestNobodyProposesABeginning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 3, 0)
		f.start().voting(3, anyNode)
		v := f.follower().store.View()
		own, _ := v.Fleet()
		for _, op := range []fsm.Op{
			fsm.BeginEpoch{Fleet: own.ID, Epoch: own.Epoch + 1, How: fsm.EpochRecovered, Node: "n1"},
			fsm.Batch{Ops: []fsm.Op{fsm.BeginEpoch{Fleet: own.ID, Epoch: own.Epoch + 1, How: fsm.EpochRecovered, Node: "n1"}}},
		} {
			if err := f.follower().refusal(op); err == nil || err.Code != fsm.CodeConflict {
				t.Errorf("%T: %v", op, err)
			}
		}
		f.stopVirtual()
	})
}

// TestOpsAreScreenedBeforeTheLog: the leader passes each op to Options.Screen, also those in a batch, whichever node received the write.
func TestOpsAreScreenedBeforeTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := memFleet(t, 3, func(_ *memEnvironment, o *Options) {
			o.Screen = func(op fsm.Op) (fsm.Op, *fsm.Error, error) {
				d, ok := op.(fsm.DeclareVM)
				switch {
				case !ok || d.Owner == "plain":
					return nil, nil, nil
				case d.Owner == "refuse":
					return nil, &fsm.Error{Code: fsm.CodeInvalid, Field: "owner", Detail: "is refused"}, nil
				case d.Owner == "fail":
					return nil, nil, fsm.ErrUnavailable
				}
				d.Owner = "sealed"
				return d, nil, nil
			}
		})
		f.start().ready()
		n := f.follower()
		n.propose(declare("plain", "plain"))
		n.propose(declare("one", "secret"))
		index := n.propose(fsm.Command{Actor: "test",
			Op: fsm.Batch{Ops: []fsm.Op{declare("other", "plain").Op, declare("two", "secret").Op}}}).Index
		f.agree(index)
		for id, owner := range map[string]string{"plain": "plain", "one": "sealed", "other": "plain", "two": "sealed"} {
			if vm, _ := n.store.View().VM(id); vm == nil || vm.Owner != owner {
				t.Errorf("VM %s is %+v, want the owner %s", id, vm, owner)
			}
		}
		if err := n.refusal(declare("three", "refuse").Op); err == nil || err.Field != "owner" {
			t.Errorf("the refusal is %v", err)
		}
		if _, err := f.leader().c.Propose(within(t, time.Second), declare("four", "fail")); !errors.Is(err, fsm.ErrUnavailable) {
			t.Errorf("a screen that fails: %v", err)
		}
		f.stopVirtual()
	})
}
