package sense_test

// The files scale_*_test.go simulate a fleet with the agent's features in virtual time. They are in this folder because only its tests can
// replace the packet counters. All nodes share one state; raft, gossip and the log for non-voters are simulated in package cluster.

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"text/tabwriter"
	"time"

	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/testutil/cputime"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

const (
	restTime   = 2 * time.Minute  // as long as an idle connection stays open
	floodLimit = 11 * time.Second // for a spread flood to become an incident
)

// figures are the results for one size of the fleet.
type figures struct {
	nodes                   int
	leader, voter, nonVoter load          // at rest
	restCPU                 time.Duration // per node and second
	restWrites              uint64
	readCalls, setCalls     int             // for one quota
	leaderInBilling         load            // while a quota is set each second
	floodSeen               []time.Duration // for each wide network
	leaderInFlood           load
	invoiceCalls            int
	invoiceCPU              time.Duration
}

// TestSlowManyNodesWithFeatures checks that a node's calls do not grow with the fleet, and the leader's only by the nodes' reports.
//
// The environment variable PALISADE_SIMULATE has the numbers of nodes to simulate instead, separated by commas, the smallest first. The
// invoice then has traffic on all days of its month. A thousand nodes take over 10 minutes of CPU and about 14 GB.
//
//test:long it simulates a large fleet
//test:norace so many peers would take minutes
func TestSlowManyNodesWithFeatures(t *testing.T) {
	sizes, billedDays := "10,30", 2
	if s := os.Getenv("PALISADE_SIMULATE"); s != "" {
		sizes, billedDays = s, 31
	}
	if _, err := os.Stat("/dev/shm"); err == nil {
		t.Setenv("TMPDIR", "/dev/shm") // or all nodes would wait for one disk
	}
	var all []figures
	for field := range strings.SplitSeq(sizes, ",") {
		size, err := strconv.Atoi(field)
		if err != nil || size < 10 {
			t.Fatalf("PALISADE_SIMULATE has %q, want a number of at least 10", field)
		}
		synctest.Test(t, func(t *testing.T) { all = append(all, simulate(t, size, billedDays)) })
	}
	printFigures(t, all)
	for i := range all {
		all[i].check(t, &all[0])
	}
}

func simulate(t *testing.T, size, billedDays int) figures {
	time.Sleep(time.Until(time.Date(2027, time.February, 2, 12, 1, 0, 0, time.UTC)))
	f, got := newFleet(t, size), figures{nodes: size}
	stop := f.start(10 * time.Second)
	defer stop()
	time.Sleep(time.Minute)
	f.measureRest(&got)
	f.measureQuotas(&got)
	f.measureFloods(&got)
	f.checkNoFalseAlarm()
	stop()
	got.invoiceCalls, got.invoiceCPU = f.measureInvoice(billedDays)
	return got
}

func (f *fleet) measureRest(got *figures) {
	cpu, index := cputime.Used(), f.state.View().Index()
	calls := f.network.during(func() { time.Sleep(restTime) })
	got.restCPU = (cputime.Used() - cpu) / time.Duration(len(f.nodes)*int(restTime.Seconds()))
	got.restWrites = f.state.View().Index() - index
	got.leader = loadOf(f.nodes[:1], calls, restTime)
	got.voter = loadOf(f.nodes[1:voters], calls, restTime)
	got.nonVoter = loadOf(f.nodes[voters:], calls, restTime)
	f.t.Logf("%d nodes at rest\nleader: %v\nother voters: %v\nnon-voters: %v", got.nodes, got.leader, got.voter, got.nonVoter)
}

func (f *fleet) measureQuotas(got *figures) {
	guests := f.nodes[voters].guests[:10]
	var body []byte
	body, got.readCalls = f.request(http.MethodGet, "/v1/quotas/vm:"+guests[0].id, "")
	var quota struct{ Period struct{ Used float64 } }
	if err := json.Unmarshal(body, &quota); err != nil || quota.Period.Used < 2*bytesPerSecond*restTime.Seconds() {
		f.t.Errorf("the quota lacks traffic: %s, %v", body, err)
	}
	began := time.Now()
	calls := f.network.during(func() {
		for _, g := range guests {
			_, calls := f.request(http.MethodPut, "/v1/quotas/vm:"+g.id, fmt.Sprintf(`{"bytes": %d}`, 2*quotaBytes))
			got.setCalls = max(got.setCalls, calls)
			time.Sleep(time.Second)
		}
	})
	got.leaderInBilling = loadOf(f.nodes[:1], calls, time.Since(began))
}

// measureFloods floods one wide network after the other, each at another phase of the nodes' timers. No VM gets enough for an incident of
// its own: together they get three times a VM's threshold, or in a large fleet 1.5 % each, because less than 1 % does not count.
func (f *fleet) measureFloods(got *figures) {
	const interval = floodLimit + 700*time.Millisecond
	calls := f.network.during(func() {
		for i := range wideNetworks {
			flood := &synFlood{began: time.Now(), length: interval, perSecond: synThreshold * max(0.015, 3/float64(len(f.nodes)))}
			for _, n := range f.nodes {
				n.guests[i].flood.Store(flood)
			}
			time.Sleep(interval)
			for _, found := range fsmtest.Objects[incident.Incident](f.state.View(), incident.Object) {
				if found.Network == wideNetwork(i).String() {
					got.floodSeen = append(got.floodSeen, found.Began.Sub(flood.began).Round(100*time.Millisecond))
				}
			}
		}
	})
	got.leaderInFlood = loadOf(f.nodes[:1], calls, wideNetworks*interval)
}

// checkNoFalseAlarm checks that ordinary traffic has caused no incident, that no message is due, and that all cases are open.
func (f *fleet) checkNoFalseAlarm() {
	open := 0
	for _, found := range fsmtest.Objects[incident.Incident](f.state.View(), incident.Object) {
		switch {
		case found.Case != nil && found.Ended == nil:
			open++
		case !strings.HasSuffix(found.Network, "/48"):
			f.t.Errorf("unexpected incident: %+v", found)
		}
	}
	if open != len(f.nodes) {
		f.t.Errorf("%d cases are open, want %d", open, len(f.nodes))
	}
	if body, _ := f.request(http.MethodGet, "/v1/notify/messages", ""); strings.Contains(string(body), `"ann"`) {
		f.t.Errorf("unexpected messages: %.1000s", body)
	}
}

// check compares the figures with their limits, some of which follow from those of a small fleet.
func (g *figures) check(t *testing.T, small *figures) {
	atMost := func(what string, got, limit float64) {
		if got > limit {
			t.Errorf("%d nodes: %s: %.2f, want at most %.2f", g.nodes, what, got, limit)
		}
	}
	// Nodes keep copies for different numbers of other nodes, by a hash. So only the mean of many nodes includes files.
	atMost("calls a second at a non-voter", g.nonVoter.calls, 1.25*small.nonVoter.calls)
	atMost("calls a second at a non-voter, without files", g.nonVoter.withoutFiles(), 1.25*small.nonVoter.withoutFiles())
	atMost("calls a second at a voter, without files", g.voter.withoutFiles(), 1.25*small.voter.withoutFiles())
	atMost("connections of a node that does not lead", float64(max(g.voter.maxConnections, g.nonVoter.maxConnections)), 30)
	reports := float64(g.nodes) / 10
	atMost("calls a second at the leader, without files", g.leader.withoutFiles(), reports+0.5)
	atMost("calls a second at the leader while quotas are set", g.leaderInBilling.withoutFiles(), 1.5*reports+5)
	atMost("calls for reading a quota", float64(g.readCalls), float64(small.readCalls))
	atMost("calls for setting a quota", float64(g.setCalls), float64(small.setCalls))
	atMost("calls for the invoice", float64(g.invoiceCalls), float64(g.nodes*(1+vmsPerNode)))
	if len(g.floodSeen) != wideNetworks || slices.Max(g.floodSeen) > floodLimit {
		t.Errorf("%d nodes: %d floods were seen after %v, want each within %s", g.nodes, wideNetworks, g.floodSeen, floodLimit)
	}
}

func printFigures(t *testing.T, all []figures) {
	var names []string
	cells := map[string]string{}
	row := func(name, format string, values ...any) {
		if cells[name] == "" {
			names = append(names, name)
		}
		cells[name] += "\t" + fmt.Sprintf(format, values...)
	}
	for _, g := range all {
		row("nodes", "%d", g.nodes)
		row("non-voter: calls/s, mean (max)", "%.2f (%.2f)", g.nonVoter.calls, g.nonVoter.maxCalls)
		row("non-voter: connections, max", "%d", g.nonVoter.maxConnections)
		row("other voter: calls/s, mean (max)", "%.2f (%.2f)", g.voter.calls, g.voter.maxCalls)
		row("other voter: connections, max", "%d", g.voter.maxConnections)
		row("leader: calls/s", "%.2f", g.leader.calls)
		row("leader: kB/s", "%.0f", g.leader.bytes/1000)
		row("leader: calls/s while quotas are set", "%.1f", g.leaderInBilling.calls)
		row("leader: calls/s during floods", "%.1f", g.leaderInFlood.calls)
		row("log entries at rest", "%d", g.restWrites)
		row("CPU per node and second at rest", "%s", g.restCPU.Round(time.Microsecond))
		row("calls to read, to set a quota", "%d, %d", g.readCalls, g.setCalls)
		row("invoice: calls", "%d", g.invoiceCalls)
		row("invoice: CPU of all nodes", "%s", g.invoiceCPU.Round(time.Millisecond))
		row("spread floods seen after", "%v", g.floodSeen)
	}
	w := tabwriter.NewWriter(t.Output(), 0, 0, 2, ' ', 0)
	for _, name := range names {
		_, _ = fmt.Fprintln(w, name+cells[name])
	}
	_ = w.Flush()
}
