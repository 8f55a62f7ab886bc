package test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

// problem returns the problem with this code that the status of one node (asked) shows for another one (of). If there is none, it returns
// an error.
func (l *lab) problem(t *testing.T, asked, of, code string) (client.NodeProblem, error) {
	t.Helper()
	st, err := l.Clients[asked].Status(t.Context())
	if err != nil {
		return client.NodeProblem{}, err
	}
	for _, p := range st.Problems {
		if p.Node == of && p.Code == code {
			return p, nil
		}
	}
	return client.NodeProblem{}, fmt.Errorf("%s shows no %s of %s: %+v", asked, code, of, st.Problems)
}

// shows waits until the status of a node shows a problem whose text contains the given one. It returns how long that took.
func (l *lab) shows(t *testing.T, asked, of, code, text string) time.Duration {
	t.Helper()
	begin := time.Now()
	l.Eventually(t, code+" of "+of+" is shown", func() error {
		p, err := l.problem(t, asked, of, code)
		if err == nil && !strings.Contains(p.Text, text) {
			err = fmt.Errorf("it does not say %q: %s", text, p.Text)
		}
		return err
	})
	return time.Since(begin)
}

// ended waits until a problem is no longer shown.
func (l *lab) ended(t *testing.T, asked, of, code string) {
	t.Helper()
	l.Eventually(t, code+" of "+of+" is over", func() error {
		if p, err := l.problem(t, asked, of, code); err == nil {
			return fmt.Errorf("%+v", p)
		}
		return nil
	})
}

// TestSlowRulesThatOthersFlushComeBack: another program flushes all rules of a node. They must be restored within a second or two, the node
// must report it to the others, and unblocked guests must lose no packet.
func TestSlowRulesThatOthersFlushComeBack(t *testing.T) {
	l := sharedLab(t)
	w := watch(t, l)
	w.silent()
	const listed = "198.51.100.77"
	putList(t, l.Clients["node-2"], listed)
	l.blockList(t, "node-2", "")
	before := l.Ruleset(t, "node-1")
	healed := func(tables string) string {
		return l.metric(t, "node-1", fmt.Sprintf("palisade_kernel_drift_healed_total{tables=%q}", tables))
	}
	counts := map[string]string{"blocks": healed("blocks"), "lists": healed("lists")}
	begin := time.Now()
	flush, err := l.Command(t.Context(), "node-1", "nft", "flush", "ruleset")
	if err != nil {
		t.Fatal(err)
	}
	if out, err := flush.CombinedOutput(); err != nil {
		t.Fatal(err, string(out))
	}
	l.Eventually(t, "the rules are back", func() error {
		for tables, before := range counts {
			if healed(tables) == before {
				return fmt.Errorf("those of %s not yet", tables)
			}
		}
		return nil
	})
	back := time.Now()
	l.Eventually(t, "the rules are the same as before", func() error { // those of features may take a moment longer
		after := l.Ruleset(t, "node-1")
		if want, got := strings.Count(before, listed), strings.Count(after, listed); got != want || want == 0 {
			return fmt.Errorf("the kernel has the listed address %d times, want %d:\n%s", got, want, after)
		}
		if withoutLists(after) != withoutLists(before) {
			return fmt.Errorf("--- before\n%s\n--- after\n%s", before, after)
		}
		return nil
	})
	t.Logf("the rules were back after %s", back.Sub(begin).Round(time.Millisecond))
	l.shows(t, "node-2", "node-1", "kernel_drift", "it was undone")
	if v := l.metric(t, "node-1", `palisade_problem{code="kernel_drift",severity="critical"}`); v != "1" {
		t.Errorf("the problem's metric is %q", v)
	}
	w.since = back
	w.end()
}

// withoutLists returns a node's rules in a form in which they can be compared. The tables are sorted. Those of lists are left out, because
// their sets get other names when they are loaded again, and so is everything that changes without a block.
func withoutLists(rules string) string {
	// The kernel lists tables in the order of their creation.
	tables := strings.SplitAfter(rig.Without(rules, append(rig.Changing(), "palisade_lists")...), "\n}\n")
	slices.Sort(tables)
	return strings.Join(tables, "")
}

// TestSlowAStoppedNodeIsShown: the agent is frozen, as on a hanging machine. The others must show that within seconds. When the agent
// continues, the problem must end, on the others and on the node itself.
func TestSlowAStoppedNodeIsShown(t *testing.T) {
	l := sharedLab(t)
	_, leader := l.follower(t)
	var stopped, other string
	for _, n := range l.Nodes() {
		switch {
		case n.Name == leader:
		case stopped == "":
			stopped = n.Name
		default:
			other = n.Name
		}
	}
	signal := func(s syscall.Signal) {
		n, err := l.Node(stopped)
		if err != nil {
			t.Fatal(err)
		}
		if err := syscall.Kill(n.Agent.PID, s); err != nil {
			t.Fatal(err)
		}
	}
	signal(syscall.SIGSTOP)
	defer signal(syscall.SIGCONT)
	t.Logf("shown after %s", l.shows(t, other, stopped, "node_silent", "keeps enforcing").Round(time.Millisecond))
	l.Eventually(t, "the leader's metric shows it, too", func() error {
		if v := l.metric(t, leader, `palisade_problem{code="peers_silent",severity="warning"}`); v != "1" {
			return fmt.Errorf("it is %q", v)
		}
		return nil
	})
	signal(syscall.SIGCONT)
	l.ended(t, other, stopped, "node_silent")
	l.Eventually(t, "the stopped node has no problem left", func() error {
		st, err := l.Clients[stopped].Status(t.Context())
		for _, p := range st.Problems {
			if p.Node == stopped && p.Code != "kernel_drift" { // caused by another test
				err = errors.Join(err, fmt.Errorf("%+v", p))
			}
		}
		return err
	})
}

// TestSlowANodeThatIsCutOffSaysSo: the node reports that nothing can be changed there, and the others report that it is silent.
func TestSlowANodeThatIsCutOffSaysSo(t *testing.T) {
	l := sharedLab(t)
	cut, leader := l.follower(t)
	if err := l.CutNode(t.Context(), cut); err != nil {
		t.Fatal(err)
	}
	l.shows(t, cut, cut, "no_quorum", "Nothing can be changed")
	l.shows(t, leader, cut, "node_silent", "")
	if err := l.HealNode(t.Context(), cut); err != nil {
		t.Fatal(err)
	}
	l.ended(t, cut, cut, "no_quorum")
	l.ended(t, leader, cut, "node_silent")
}

// metric returns the value of one line of a node's metrics, "" if there is none.
func (l *lab) metric(t *testing.T, node, series string) string {
	t.Helper()
	res := l.raw(t, node, "GET", "/metrics", "")
	for line := range strings.Lines(string(res.body)) {
		if v, ok := strings.CutPrefix(line, series+" "); ok {
			return strings.TrimSpace(v)
		}
	}
	return ""
}
