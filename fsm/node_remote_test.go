package fsm

import "testing"

func TestOnlyAnAdminChangesTheRemoteMark(t *testing.T) {
	_, l := joined(t)
	l.ok(t, MarkRemote{ID: "n2", Remote: true})
	for _, op := range []Op{PutNode{Node: Node{ID: "n2", Name: "restarted"}}, DrainNode{ID: "n2"}, DrainNode{ID: "n2", Undo: true}} {
		if !l.ok(t, op).Node.Remote {
			t.Errorf("%+v has cleared the mark", op)
		}
	}
	if l.ok(t, MarkRemote{ID: "n2"}).Node.Remote {
		t.Error("the mark can't be cleared")
	}
	l.refused(t, MarkRemote{ID: "n9", Remote: true}, CodeNotFound, "id")
}

func TestOneNodeIsLeftThatCanVote(t *testing.T) {
	_, l := joined(t)
	l.ok(t, MarkRemote{ID: "n2", Remote: true})
	l.ok(t, MarkRemote{ID: "n3", Remote: true})
	for _, op := range []Op{MarkRemote{ID: "n1", Remote: true}, DrainNode{ID: "n1"}, RetireNode{ID: "n1", Force: true}} {
		l.refusedSaying(t, op, CodeConflict, "id", "no other node")
	}
}

func TestRecoveryFromARemoteNodeClearsItsMark(t *testing.T) {
	s, l := joined(t)
	l.ok(t, MarkRemote{ID: "n2", Remote: true})
	f, _ := s.View().Fleet()
	l.ok(t, BeginEpoch{Fleet: f.ID, Epoch: f.Epoch + 1, How: EpochRecovered, Node: "n2"})
	if n, _ := s.View().Node("n2"); n.Remote {
		t.Error("the only voter is remote")
	}
}

func TestAJoinTokenAdmitsARemoteNode(t *testing.T) {
	_, l := formed(t)
	token := creating("t2", "")
	token.Remote = true
	l.ok(t, token)
	admission := admitting("t2", "n2")
	if !l.ok(t, admission).Node.Remote {
		t.Error("the node is not remote")
	}
	if FormatOf(token) != 12 || FormatOf(MarkRemote{ID: "n2"}) != 12 {
		t.Error("an older build would receive an entry that it can't read")
	}
	token.ID, token.Node, token.Again = "t3", "n2", true
	l.refused(t, token, CodeInvalid, "remote")
}
