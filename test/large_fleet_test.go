package test

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// largeFleetConfig turns off the problems that are true of a machine on which 32 agents share a few cores and one disk.
const largeFleetConfig = `[sense]
counters = "tc"
[notify]
allow = ["10.90.0.0/16"]
[health.norms]
cpu_pressure = {limit = 0}
disk_slow = {limit = 0}
`

// TestReleaseALargeFleetLosesNothing kills a third of 32 agents at once, starts them again, and then restarts all agents one by one.
// Blocks and quotas are written all the time. No acknowledged write may be lost, and only the killed nodes may be reported.
func TestReleaseALargeFleetLosesNothing(t *testing.T) {
	l := newLab(t, fleet.Options{Nodes: 32, GuestsPerNode: 1, Config: largeFleetConfig})
	l.awaitThreeVoters(t)
	webhook := l.startWebhook(t, "problem,problem_over,incident")
	_, leader := l.follower(t)
	_, nonVoters, err := l.roles(t, leader)
	if err != nil {
		t.Fatal(err)
	}
	killed := append([]string{leader}, nonVoters[:10]...)

	flows, blocked := l.Flows(t), l.guestOn(t, leader)
	cut := flows.UDP(blocked, fleet.Outside)
	flows.Passing(cut)
	block, since := l.Block(t, leader, client.Target{VM: blocked})
	writes := l.startWriter(t)
	writes.awaitProgress(t)

	want := map[nodeEvent]int{}
	awaitEvents := func(eventType string) {
		t.Helper()
		began := time.Now()
		for _, node := range killed {
			event := nodeEvent{Type: eventType, Kind: wire.ProblemSilent, Node: node}
			want[event] = 1
			l.Within(t, 3*time.Minute, fmt.Sprint("the webhook gets ", event), func() error {
				got := webhook.counts()
				return errorUnless(got[event] > 0, fmt.Sprint("it has ", got))
			})
		}
		t.Logf("%s of %v arrived within %s", eventType, killed, time.Since(began).Round(time.Second))
	}
	l.kill(t, killed...)
	awaitEvents("problem")
	writes.awaitProgress(t)
	for _, node := range killed { // all at once would starve each other of CPU time, and rightly report that they are slow
		l.startUntilReady(t, node)
	}
	awaitEvents("problem_over")

	var slowest time.Duration
	for _, n := range l.Nodes() {
		slowest = max(slowest, l.restartAgent(t, n.Name))
		writes.awaitProgress(t)
	}
	t.Logf("the slowest restart took %s", slowest.Round(time.Millisecond))
	writes.stop()
	rest(time.Minute) // long enough for a false message about the last node

	l.AwaitApplied(t)
	writes.checkStored(t)
	l.awaitEqualHashes(t)
	flows.Silent(cut, since)
	l.Lift(t, leader, block.ID)
	flows.Passing(cut)
	if got := webhook.counts(); !maps.Equal(got, want) {
		t.Errorf("the webhook got\n%v, want\n%v", got, want)
	}
	var incidents struct{ Items []any }
	if err := l.Call(t.Context(), leader, http.MethodGet, "/v1/incidents", nil, &incidents); err != nil || len(incidents.Items) > 0 {
		t.Errorf("incidents: %v, %v", incidents.Items, err)
	}
}

// restartAgent restarts an agent as systemd does, and returns the time until it was ready.
func (l *lab) restartAgent(t *testing.T, node string) time.Duration {
	t.Helper()
	began := time.Now()
	if err := l.KillAgent(t.Context(), node, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	l.startUntilReady(t, node)
	return time.Since(began)
}

// startUntilReady starts an agent and waits until it is ready. Other agents may be down.
func (l *lab) startUntilReady(t *testing.T, node string) {
	t.Helper()
	if err := l.StartAgent(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, node+" is ready", func() error { return l.Call(t.Context(), node, http.MethodGet, "/readyz", nil, nil) })
}

func (l *lab) awaitEqualHashes(t *testing.T) {
	t.Helper()
	l.Eventually(t, "all nodes have the same index and state hash", func() error {
		var states []string
		for _, n := range l.Nodes() {
			st, err := l.Clients[n.Name].Status(t.Context())
			if err != nil {
				return err
			}
			states = append(states, fmt.Sprint(st.Index, " ", st.StateHash))
		}
		states = slices.Compact(states)
		return errorUnless(len(states) == 1, fmt.Sprintf("they have %q", states))
	})
}
