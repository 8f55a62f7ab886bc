package test

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

// watched has the flows of a blocked guest, which no fault may let through, and those of its neighbours, which no fault may cut.
type watched struct {
	*rig.Flows
	t         *testing.T
	lab       *lab
	victims   []*probe.Flow
	unblocked []*probe.Flow
	since     time.Time
	block     client.Block
}

// watch blocks guest1 and starts flows over all paths that a fault could open or cut.
func watch(t *testing.T, l *lab) *watched {
	t.Helper()
	w := &watched{Flows: l.Flows(t), t: t, lab: l}
	for _, peer := range []string{"guest2", "guest3", "node-1", fleet.Outside} {
		w.victims = append(w.victims, w.UDP("guest1", peer)...)
	}
	w.unblocked = append(w.unblocked, w.UDP("guest2", "guest3")...)
	w.unblocked = append(w.unblocked, w.UDP("guest4", "node-2")...)
	w.unblocked = append(w.unblocked, w.UDP("guest6", fleet.Outside)...)
	w.Passing(append(append([]*probe.Flow{}, w.victims...), w.unblocked...))
	w.block, w.since = l.Block(t, "node-2", client.Target{VM: "guest1"})
	return w
}

// silent checks that no packet has leaked so far.
func (w *watched) silent() {
	w.t.Helper()
	w.Silent(w.victims, w.since)
}

// end checks the whole run: no packet leaked, none of the neighbours' was lost, and a lift restores the traffic.
func (w *watched) end() {
	w.t.Helper()
	w.silent()
	w.lab.Lift(w.t, w.lab.alive(w.t), w.block.ID)
	w.Passing(w.victims)
	w.Lossless(w.unblocked)
}

// expiring matches the elements of sets that the kernel fills and empties by itself: packets that lists have dropped recently.
var expiring = regexp.MustCompile(`(?s)(flags dynamic,timeout[^}]*?)\n\s*elements = \{.*?\}`)

// unchanged compares the rules with earlier ones. It ignores what changes without a block, such as the log index, unless all is set.
func (l *lab) unchanged(t *testing.T, before map[string]string, all bool) {
	t.Helper()
	strip := func(s string) string {
		s = expiring.ReplaceAllString(s, "$1")
		if all {
			return s
		}
		return rig.Without(s, rig.Changing()...)
	}
	for name, old := range before {
		if current := l.Ruleset(t, name); strip(current) != strip(old) {
			t.Errorf("the rules of %s changed:\n--- before\n%s\n--- after\n%s", name, old, current)
		}
	}
}

func (l *lab) kill(t *testing.T, nodes ...string) {
	t.Helper()
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() {
			if err := l.KillAgent(t.Context(), n, syscall.SIGKILL); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
}

func (l *lab) start(t *testing.T, nodes ...string) {
	t.Helper()
	for _, n := range nodes {
		if err := l.StartAgent(t.Context(), n); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestKillingAgentsOpensNothing kills one agent, the leader, and all of them.
//
//test:smoke blocks must outlive their agents
func TestKillingAgentsOpensNothing(t *testing.T) {
	tests := map[string]func(l *lab) []string{
		"the agent where the guest runs": func(*lab) []string { return []string{"node-1"} },
		"the leader":                     func(l *lab) []string { _, leader := l.follower(t); return []string{leader} },
		"all":                            func(*lab) []string { return []string{"node-1", "node-2", "node-3"} },
	}
	for name, pick := range tests {
		t.Run(name, func(t *testing.T) {
			l := sharedLab(t)
			w := watch(t, l)
			before := l.Rulesets(t)
			nodes := pick(l)
			l.kill(t, nodes...)
			orphaned := make(map[string]string) // without an agent, not even the log index in the rules may change
			for _, n := range nodes {
				orphaned[n] = l.Ruleset(t, n)
			}
			w.silent()
			l.unchanged(t, orphaned, true)
			l.unchanged(t, before, false)
			l.start(t, nodes...)
			l.unchanged(t, before, false)
			w.end()
		})
	}
}

// TestAFailoverKeepsWrites kills the leader while blocks are written. Every write must be acknowledged and kept, and none may take effect
// twice.
//
//test:smoke real agents lose their leader
func TestAFailoverKeepsWrites(t *testing.T) {
	l := sharedLab(t)
	node, leader := l.follower(t)
	const writes = 60
	answered := make([]string, writes)
	var wg sync.WaitGroup
	begun := make(chan struct{})
	wg.Go(func() {
		for i := range writes {
			if i == 10 {
				close(begun)
			}
			w, err := l.Clients[node].AddBlock(t.Context(), client.BlockRequest{
				Target: client.Target{Prefix: fmt.Sprintf("198.51.100.%d", i+1)}, Reason: "attack",
			}, client.Write{})
			if err != nil {
				t.Errorf("write %d did not survive the failover: %v", i, err)
				continue
			}
			answered[i] = w.Block.ID
		}
	})
	<-begun
	l.kill(t, leader)
	wg.Wait()
	l.start(t, leader)
	for _, n := range l.Nodes() {
		seen := map[string]string{}
		for b, err := range l.Clients[n.Name].Blocks(t.Context(), client.BlockFilter{Reason: "attack"}) {
			if err != nil {
				t.Fatal(err)
			}
			if other, twice := seen[b.Target.Prefix]; twice {
				t.Errorf("%s has two blocks on %s: %s and %s", n.Name, b.Target.Prefix, other, b.ID)
			}
			seen[b.Target.Prefix] = b.ID
		}
		for i, id := range answered {
			if target := fmt.Sprintf("198.51.100.%d", i+1); seen[target] != id {
				t.Errorf("%s has block %q on %s, the answer said %q", n.Name, seen[target], target, id)
			}
		}
	}
}

// TestSlowANodeThatWasAwayCatchesUpByLog lifts and adds blocks while one agent is dead.
func TestSlowANodeThatWasAwayCatchesUpByLog(t *testing.T) {
	l := sharedLab(t)
	old, _ := l.Block(t, "node-1", client.Target{Prefix: "203.0.113.1"})
	l.kill(t, "node-3")
	var missed client.Block
	l.Eventually(t, "a write with two nodes", func() error {
		w, err := l.Clients["node-1"].AddBlock(t.Context(), client.BlockRequest{Target: client.Target{Prefix: "203.0.113.2"}},
			rig.InForce())
		missed = w.Block
		return err
	})
	if len(missed.Unconfirmed) != 1 || missed.Unconfirmed[0].Node != "node-3" || missed.Unconfirmed[0].Since.IsZero() {
		t.Errorf("the answer hides that node-3 did not confirm: %+v", missed)
	}
	if _, err := l.Clients["node-1"].LiftBlock(t.Context(), old.ID, rig.InForce()); err != nil {
		t.Fatal(err)
	}
	if rules := l.Ruleset(t, "node-3"); !strings.Contains(rules, "203.0.113.1") || strings.Contains(rules, "203.0.113.2") {
		t.Errorf("a dead agent's kernel changed:\n%s", rules)
	}
	l.start(t, "node-3")
	l.Eventually(t, "node-3 enforces what it missed", func() error {
		if rules := l.Ruleset(t, "node-3"); strings.Contains(rules, "203.0.113.1,") || !strings.Contains(rules, "203.0.113.2") {
			return errors.New(rules)
		}
		b, err := l.Clients["node-1"].Block(t.Context(), missed.ID)
		if err != nil || len(b.Receipts) != 3 {
			return fmt.Errorf("receipts %+v: %w", b.Receipts, err)
		}
		return nil
	})
}

// TestSlowANodeWhoseKernelDropsItComesBack: while a node's agent was down, the node's own address was added to the blocked ones in its
// kernel. The agent reaches the other nodes only after it has removed that address.
func TestSlowANodeWhoseKernelDropsItComesBack(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{})
	l.Block(t, "node-1", client.Target{Prefix: "203.0.113.1"})
	n, err := l.Node("node-3")
	if err != nil {
		t.Fatal(err)
	}
	l.kill(t, n.Name)
	for _, set := range []string{"bridge palisade a4_32", "bridge palisade any_a4_32", "inet palisade a4_32", "inet palisade any_a4_32"} {
		if _, err := l.Exec(t.Context(), n.Name, "nft", "add", "element", set, "{", n.Addresses[0], "}"); err != nil {
			t.Fatal(err)
		}
	}
	l.start(t, n.Name)
	if rules := l.Ruleset(t, n.Name); strings.Contains(rules, n.Addresses[0]) || !strings.Contains(rules, "203.0.113.1") {
		t.Errorf("the kernel of node-3 should block 203.0.113.1, and not the address of the node itself:\n%s", rules)
	}
}

// TestWithoutQuorum cuts off two of three nodes, so that no node has a quorum. All nodes continue to enforce and to answer reads, report
// the age of their state, and refuse writes with the reason. After the network is healed, everything continues by itself.
func TestWithoutQuorum(t *testing.T) {
	l := sharedLab(t)
	l.awaitThreeVoters(t)
	w := watch(t, l)
	before := l.Rulesets(t)
	for _, n := range []string{"node-1", "node-2"} {
		if err := l.CutNode(t.Context(), n); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range l.Nodes() {
		// Before a leader notices that it has no quorum, it accepts writes whose outcome is then unknown: they may still take effect later.
		l.Eventually(t, n.Name+" knows that it has no quorum", func() error {
			s, err := l.Clients[n.Name].Status(t.Context())
			if err == nil && s.Quorum {
				err = fmt.Errorf("it says that %s leads", s.Leader)
			}
			return err
		})
		res := l.raw(t, n.Name, http.MethodPost, "/v1/blocks", `{"target":{"prefix":"203.0.113.9"}}`)
		if res.status != http.StatusServiceUnavailable {
			t.Fatalf("%s answers a write with %d: %s", n.Name, res.status, res.body)
		}
		if p := res.problem(t); p.Code != "no_quorum" || !strings.Contains(p.Detail, "quorum") {
			t.Errorf("%s: problem %+v does not say why", n.Name, p)
		}
		age := func() int {
			res := l.raw(t, n.Name, http.MethodGet, "/v1/blocks/"+w.block.ID, "")
			if res.status != http.StatusOK {
				t.Fatalf("%s does not answer reads: %d %s", n.Name, res.status, res.body)
			}
			ms, err := strconv.Atoi(res.header.Get("Palisade-Age-Ms"))
			if err != nil {
				t.Fatal(err)
			}
			return ms
		}
		first := age()
		l.Eventually(t, n.Name+" says that its picture ages", func() error {
			if now := age(); now < first+300 {
				return fmt.Errorf("age %d ms, then %d ms", first, now)
			}
			return nil
		})
	}
	w.silent()
	for name, old := range before {
		// CutNode has added a table of its own, so only the first table is compared.
		if current := l.Ruleset(t, name); !strings.Contains(current, firstTable(old)) {
			t.Errorf("%s: our rules changed without quorum", name)
		}
	}
	for _, n := range []string{"node-1", "node-2"} {
		if err := l.HealNode(t.Context(), n); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	l.unchanged(t, before, false)
	for b, err := range l.Clients["node-1"].Blocks(t.Context(), client.BlockFilter{}) {
		if err != nil || b.Target.Prefix == "203.0.113.9" {
			t.Errorf("a refused write had an effect: %+v, %v", b, err)
		}
	}
	w.end()
}

func firstTable(ruleset string) string {
	if i := strings.Index(ruleset, "\ntable "); i > 0 {
		return ruleset[:i]
	}
	return ruleset
}

// newestSnapshot returns the highest log index among the paths of raft's complete snapshots.
func newestSnapshot(paths string) (index uint64) {
	for _, m := range regexp.MustCompile(`/\d+-(\d+)-\d+/state\.bin`).FindAllStringSubmatch(paths, -1) {
		n, _ := strconv.ParseUint(m[1], 10, 64) // it has only digits
		index = max(index, n)
	}
	return index
}

// TestSlowANodeThatWasAwayCatchesUpBySnapshot writes more than the leader's log keeps, while an agent is dead. It uses its own fleet,
// because there are many blocks.
func TestSlowANodeThatWasAwayCatchesUpBySnapshot(t *testing.T) {
	l := newLab(t, fleet.Options{GuestsPerNode: -1})
	l.kill(t, "node-3")
	mark := len(l.log(t, "node-3"))
	l.Eventually(t, "two nodes have a leader", func() error {
		_, err := l.Clients["node-1"].AddBlock(t.Context(), client.BlockRequest{Target: client.Target{Prefix: "203.0.113.1"}}, client.Write{})
		return err
	})
	before, err := l.Clients["node-1"].Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	// A snapshot may be taken at any time, and at the latest 16,384 entries after the previous one. The log keeps 10,240 entries.
	const writers, each = 64, 420 // 26,880 is more than the sum
	trimsAt := before.Index + 10_240 + 100
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			c := l.Clients[[]string{"node-1", "node-2"}[w%2]]
			for i := range each {
				target := fmt.Sprintf("100.%d.%d.%d", 64+w/32, (w%32)*8+i/250, i%250+1)
				if _, err := c.AddBlock(t.Context(), client.BlockRequest{Target: client.Target{Prefix: target}}, client.Write{}); err != nil {
					t.Errorf("%s: %v", target, err)
					return
				}
			}
		})
	}
	wg.Wait()
	if t.Failed() {
		return
	}
	l.Eventually(t, "the others have taken a snapshot", func() error {
		for _, n := range []string{"node-1", "node-2"} {
			out, err := l.Exec(t.Context(), n, "find", l.Dir()+"/"+n+"/data/raft", "-name", "state.bin")
			if err != nil || newestSnapshot(string(out)) < trimsAt {
				return errors.Join(fmt.Errorf("%s has none after index %d: %s", n, trimsAt, out), err)
			}
		}
		return nil
	})
	l.start(t, "node-3")
	l.Eventually(t, "node-3 has what node-1 has", func() error {
		want, err := l.Clients["node-1"].Status(t.Context())
		if err != nil {
			return err
		}
		got, err := l.Clients["node-3"].Status(t.Context())
		if err == nil && (got.Index != want.Index || got.StateHash != want.StateHash || got.NodeEnforcedIndex != want.Index) {
			err = fmt.Errorf("node-3 stands at %+v, node-1 at %+v", got, want)
		}
		return err
	})
	if rules := l.Ruleset(t, "node-3"); strings.Count(rules, "100.") < 2*writers*each {
		t.Errorf("node-3's kernel has %d of %d addresses", strings.Count(rules, "100.")/2, writers*each)
	}
	if !strings.Contains(l.log(t, "node-3")[mark:], "snapshot") {
		t.Error("node-3 did not catch up by snapshot")
	}
}
