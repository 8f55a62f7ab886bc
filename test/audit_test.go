package test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// proven waits until every node has the same complete audit on its disk, and returns its last record.
func (l *lab) proven(t *testing.T) (last uint64, head string) {
	t.Helper()
	l.Eventually(t, "every node has the same audit on its disk", func() error {
		last, head = 0, ""
		for _, n := range l.Nodes() {
			c, err := l.Clients[n.Name].VerifyAudit(t.Context())
			switch {
			case err != nil:
				return err
			case !c.OK:
				return errors.New(n.Name + ": " + c.Problem)
			case c.First != 1 || c.Records != c.Last || c.Written != c.Last:
				return fmt.Errorf("%s: %+v", n.Name, c)
			case head != "" && c.Head != head:
				return fmt.Errorf("%s ends with record %d, %s, another node with %d, %s", n.Name, c.Last, c.Head, last, head)
			}
			last, head = c.Last, c.Head
		}
		return nil
	})
	return last, head
}

// TestSlowTheAuditIsTheSameOnEveryNode writes through every node, kills one and starts it again. Then it compares the audits on the disks.
func TestSlowTheAuditIsTheSameOnEveryNode(t *testing.T) {
	l := sharedLab(t)
	before, _ := l.proven(t)
	away, _ := l.follower(t)
	var ids []string
	for i, n := range l.Nodes() {
		b, _ := l.Block(t, n.Name, client.Target{Prefix: fmt.Sprintf("198.18.7.%d", i)})
		ids = append(ids, b.ID)
	}
	l.kill(t, away)
	writer := l.alive(t)
	for _, id := range ids {
		if _, err := l.Clients[writer].LiftBlock(t.Context(), id, client.Write{}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := l.Clients[writer].AddBlock(t.Context(), client.BlockRequest{Target: client.Target{Prefix: "127.0.0.1"}},
		client.Write{}); err == nil {
		t.Fatal("loopback was blocked")
	}
	l.start(t, away)
	last, _ := l.proven(t)

	var exports [][]byte
	for _, n := range l.Nodes() {
		var b bytes.Buffer
		if err := l.Clients[n.Name].ExportAudit(t.Context(), 1, last, &b); err != nil {
			t.Fatal(err)
		}
		exports = append(exports, b.Bytes())
	}
	if !bytes.Equal(exports[0], exports[1]) || !bytes.Equal(exports[0], exports[2]) {
		t.Error("the nodes export different audits")
	}
	var got []string
	for r, err := range l.Clients[away].Audit(t.Context(), client.AuditFilter{After: before, Action: "block", Oldest: true}) {
		if err != nil {
			t.Fatal(err)
		}
		if r.Actor == "" || r.From == "" {
			t.Errorf("record %d lacks who made the change, or where the request came from: %+v", r.Seq, r)
		}
		if i := len(got); i < len(ids) && r.Node != l.Nodes()[i].Name {
			t.Errorf("record %d names the node %q, want %s", r.Seq, r.Node, l.Nodes()[i].Name)
		}
		got = append(got, strings.Join([]string{r.Action, r.Object, r.Outcome}, " "))
	}
	want := []string{}
	for _, id := range ids {
		want = append(want, "block.add "+id+" done")
	}
	for _, id := range ids {
		want = append(want, "block.lift "+id+" done")
	}
	if want = append(want, "block.add  guard_conflict"); strings.Join(got, "; ") != strings.Join(want, "; ") {
		t.Errorf("recorded were\n%q, want\n%q", got, want)
	}
}

// TestExplainTellsWhatTheNodesDo compares the explanation of packets with what happens to them, before and during a block.
func TestExplainTellsWhatTheNodesDo(t *testing.T) {
	l := sharedLab(t)
	f := l.Flows(t)
	cut := f.UDP("guest1", fleet.Outside)
	f.Passing(cut)
	g, err := l.Guest("guest1")
	if err != nil {
		t.Fatal(err)
	}
	node, _ := l.follower(t)
	src, _ := l.Ends(t, "guest1")
	dst, _ := l.Ends(t, fleet.Outside)
	packet := client.Packet{Src: src.Addr.String(), Dst: dst.Addr.String(), Protocol: "udp", Port: 9}
	verdicts := func(want string) (blocks []string) {
		t.Helper()
		var e client.Explanation
		l.Eventually(t, "all nodes say what happens", func() (err error) { // a busy node may be missing in the answer
			if e, err = l.Clients[node].Explain(t.Context(), packet); err == nil && len(e.Nodes) != len(l.Nodes()) {
				err = fmt.Errorf("%+v", e)
			}
			return err
		})
		for _, n := range e.Nodes {
			if n.Verdict != want {
				t.Errorf("on %s: %+v, want %s", n.Node, n, want)
			}
			for _, h := range n.Holds {
				blocks = append(blocks, h.Block)
			}
		}
		return blocks
	}
	if blocks := verdicts("pass"); len(blocks) > 0 {
		t.Errorf("blocked by %v before there is a block", blocks)
	}
	b, at := l.Block(t, node, client.Target{VM: g.VM})
	for _, id := range verdicts("drop") {
		if id != b.ID {
			t.Errorf("blocked by %s, want %s", id, b.ID)
		}
	}
	f.Silent(cut, at)
	l.Eventually(t, "what was dropped is counted", func() error {
		e, err := l.Clients[node].ExplainVM(t.Context(), g.VM)
		if err != nil || len(e.Holds) != 1 || e.Holds[0].Block != b.ID || e.Holds[0].Counters.Packets == 0 {
			return fmt.Errorf("%+v, %w", e, err)
		}
		return nil
	})
	l.Lift(t, node, b.ID)
	verdicts("pass")
	f.Passing(cut)
}
