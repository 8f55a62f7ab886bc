package cluster

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/internal/util/sender"
)

// recordedNode returns the node in the last audit record of an actor.
func (n *node) recordedNode(actor string) (id string) {
	lines, _ := n.store.View().AuditSince(0)
	for line := range lines {
		var r struct{ Actor, Node string }
		if json.Unmarshal(line, &r) == nil && r.Actor == actor {
			id = r.Node
		}
	}
	return id
}

func TestARecordNamesTheAuthenticatedNode(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3, steady).start().ready()
	leader, other := f.leader(), f.follower()
	for _, n := range f.nodes {
		n.propose(fsm.Command{Actor: "unix:0", Op: fsm.DeclareVM{ID: "vm-" + n.id}})
		if got := leader.recordedNode("unix:0"); got != n.id {
			t.Errorf("a write on %s is recorded with the node %q", n.id, got)
		}
	}

	claim, err := fsm.MarshalCommand(fsm.Command{Actor: "unix:1", Node: leader.id, Op: fsm.DeclareVM{ID: "vm"}})
	if err != nil {
		t.Fatal(err)
	}
	o := other.c.forwarder(leader.id).do(within(t, wait.Patience), claim)
	if got := leader.recordedNode("unix:1"); got != other.id {
		t.Errorf("%s has named the leader, and the record has %q: %v", other.id, got, o.err)
	}

	err = other.c.RotateCA(within(t, wait.Patience), "unix:2", "local")
	if got := leader.recordedNode("unix:2"); got != other.id {
		t.Errorf("a rotation that %s has asked for is recorded with %q: %v", other.id, got, err)
	}
}

func TestANodeCannotReportInAnothersName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := treeFleet(t, 3, 0)
		defer f.stopVirtual()
		f.start().voting(3, anyNode)
		leader, n := f.leader(), f.follower()
		for _, id := range []string{leader.id, n.id} {
			observe := fsm.ObserveVM{ID: "vm", Node: id, Phase: fsm.PhaseRunning, Epoch: 1}
			for _, cmd := range []fsm.Command{
				{Actor: "node:" + id, Op: fsm.DeclareVM{ID: "declared"}},
				{Op: observe},
				{Op: fsm.Batch{Ops: []fsm.Op{fsm.DeclareVM{ID: "declared"}, observe}}},
				{Op: fsm.ConfirmNode{ID: id}},
				{Op: fsm.RenewNode{ID: id}},
				{Op: fsm.ReportIncident{Incident: fsm.Incident{Node: id}}},
				{Op: fsm.PutObject{Kind: fsm.ObjectPassive, ID: fsm.PassiveNode(id), Data: "{}"}},
				{Op: fsm.DeleteObject{Kind: fsm.ObjectPassive, ID: fsm.PassiveNode(id)}},
				{Op: fsm.PutNode{Node: fsm.Node{ID: id, Format: fsm.Format}}},
			} {
				_, err := n.c.Propose(within(t, wait.Patience), cmd)
				if refused := err != nil && strings.Contains(err.Error(), "in the name of"); refused != (id != n.id) {
					t.Errorf("%T from %s about %s: %v", cmd.Op, n.id, id, err)
				}
			}
		}
	})
}

func TestQuestionsAndAnswersHaveTheAuthenticatedNode(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 2, func(_ string, o *Options) {
		o.Answer = func(ctx context.Context, q fsm.Query) (fsm.Report, error) {
			return fsm.Report{Node: "n9", Version: strconv.FormatBool(sender.MaySpeakFor(ctx, string(q.Questions["for"])))}, nil
		}
	}).start().ready()
	c, _ := f.nodes[0].now()
	for id, want := range map[string]string{"n1": "true", "n2": "false"} {
		var report fsm.Report
		f.await("an answer of n2", func() bool {
			var err error
			report, err = c.Ask(t.Context(), "n2", fsm.Query{Questions: map[string][]byte{"for": []byte(id)}})
			return err == nil
		})
		if report.Node != "n2" || report.Version != want {
			t.Errorf("n2 has answered as %s; n1 may speak for %s: %s", report.Node, id, report.Version)
		}
	}
}
