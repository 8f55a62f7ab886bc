package timeline

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// since returns the summary of what has happened after the first call.
func (b *bed) since(query string) func() string {
	before, _ := b.get(query, "root")
	return func() string {
		now, _ := b.get(query, "root")
		now.Items = now.Items[:len(now.Items)-len(before.Items)]
		return summary(now)
	}
}

func TestTroubleOfNodesIsTold(t *testing.T) {
	b := newBed(t)
	happened := b.since("")
	b.Admit("n2")
	now, down, run := time.Now(), false, agentRun{Started: time.Now().Add(-time.Hour)}
	var problems []fsm.Problem
	w := witness{node: featuretest.Node(b, feature.Node{
		Now: func() time.Time { return now },
		Leaderless: func(uint64, time.Duration) iter.Seq2[time.Time, time.Time] {
			return func(yield func(time.Time, time.Time) bool) { yield(run.Started.Add(-time.Minute), run.Started) }
		},
		Ask: func(ctx context.Context, node string, _ fsm.Query) (fsm.Report, error) {
			if node == "n1" {
				return fsm.Report{}, nil
			} else if down {
				return fsm.Report{}, errors.New("no route")
			}
			topic, answer := askRun.By(func(context.Context, struct{}) *agentRun { return &run })
			body, _ := answer(ctx, []byte("{}"))
			return fsm.Report{Problems: problems, Answers: map[string][]byte{topic: body}}, nil
		},
	})}
	want := []string{"node_joined n2"}
	step := func(outages bool, more ...string) {
		t.Helper()
		now, want = now.Add(readEvery), append(want, more...)
		if err := w.round(t.Context(), outages); err != nil || happened() != strings.Join(want, ", ") {
			t.Fatalf("%s\nwant %q; %v", happened(), want, err)
		}
	}
	step(true)
	problems = []fsm.Problem{{Code: "disk_full", Text: "1 % is free"}, {Code: "peers_silent"}}
	step(false, "problem n2")
	problems[0].Text, down = "2 % is free", true
	step(false)
	step(false, "problem n2")
	problems, down, run = nil, false, agentRun{Started: now, Killed: true}
	step(true, "no_quorum", "agent_killed n2", "problem_over n2") // its disk may still be full
	step(true)
	now = now.Add(provenAfter)
	step(false, "problem_over n2")

	if got, _ := b.get("vm=web", "root"); strings.Contains(summary(got), "n2") {
		t.Errorf("about a VM: %s", summary(got))
	}
	if got, _ := b.get("limit=2", "root"); len(got.Items) != 3 || got.Items[1].ID == got.Items[2].ID {
		t.Errorf("a page that would end within a record: %+v", got.Items)
	}
}

func TestAKilledAgentIsKnownAtItsNextStart(t *testing.T) {
	n := featuretest.Node(newBed(t), feature.Node{DataDir: t.TempDir()})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	killed := func() bool {
		m := &marker{node: n}
		if err := m.Run(ended); err != nil {
			t.Fatal(err)
		}
		return m.run.Load().Killed
	}
	for range 2 {
		if killed() {
			t.Error("an orderly end is taken for a kill")
		}
	}
	if err := os.WriteFile(filepath.Join(n.DataDir, markerFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if !killed() || killed() {
		t.Error("a kill must be known once")
	}
}

func TestABulkActionIsOneMoment(t *testing.T) {
	b := newBed(t)
	happened := b.since("group=true")
	block := func(i int) fsm.Op {
		return fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix(fmt.Sprintf("203.0.113.%d/32", i))}, Reason: fsm.ReasonAbuse}
	}
	b.Apply(fsm.Batch{Ops: []fsm.Op{block(1), block(2)}})
	b.Apply(fsm.Batch{Ops: []fsm.Op{block(3), block(4), block(5)}})
	b.Apply(fsm.LiftBlock{ID: "b1"})
	b.Apply(fsm.LiftBlock{ID: "b2"})
	got, _ := b.get("group=true&limit=3", "root")
	if want := "block_set b5, block_lifted b1, block_lifted b2"; happened() != want || got.Items[2].Count != 5 {
		t.Errorf("%s, with the count %d; want %s", happened(), got.Items[2].Count, want)
	}
}

func TestASaleAndHostsAreTold(t *testing.T) {
	b := newBed(t)
	all, seller, buyer := b.since(""), b.since("account=acct-1"), b.since("account=acct-2")
	for _, state := range []string{"invited", "ready", "ready", "leaving", "gone"} {
		b.Apply(fsm.PutObject{Kind: "app_host", ID: "h1", Data: `{"name":"attic","state":"` + state + `"}`})
	}
	if all() != "host attic, host attic" || seller()+buyer() != "" {
		t.Errorf("hosts: %q, and for accounts %q", all(), seller()+buyer())
	}
	b.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "acct-2"})
	for _, account := range []string{"acct-1", "acct-2"} {
		if got, _ := b.get("limit=1&account="+account, "root"); len(got.Items) != 1 || got.Items[0].Former != "acct-1" {
			t.Errorf("%s: %+v", account, got.Items)
		}
	}
}
