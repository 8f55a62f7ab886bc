package cluster

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/cputime"
)

// Assumed latency of the network and the disks: those of one data centre.
const (
	simLatency = 500 * time.Microsecond // one way
	simSync    = time.Millisecond       // of a write to the log
)

// simulation is a fleet of real Clusters without gossip. The network and the disks are simulated, and time is virtual.
type simulation struct {
	*fleet
	net       *memNet
	all       map[string]*node
	voting    []*node
	following []*node
}

// figures are the results of a simulation.
type figures struct {
	Peers int `json:"peers"`
	// Depth is the largest number of streams that the log passes on its way from a voter to a non-voter.
	Depth  int `json:"depth"`
	Writes int `json:"writes"`
	// Spread and SpreadMax are the virtual time from the proposal of a block on the leader until the last state
	// machine has it, in milliseconds, median and worst.
	Spread    float64 `json:"spread_ms"`
	SpreadMax float64 `json:"spread_max_ms"`
	// Messages and bytes that one write takes, on streams and between voters. The traffic of an idle fleet is subtracted.
	Messages       float64 `json:"messages_per_write"`
	Bytes          float64 `json:"bytes_per_write"`
	LeaderMessages float64 `json:"leader_messages_per_write"`
	LeaderBytes    float64 `json:"leader_bytes_per_write"`
	// LeaderIdle is what the leader sends in a second while nothing happens.
	LeaderIdle float64 `json:"leader_idle_messages_per_s"`
	// IdleCalls is the number of calls that the busiest node makes and answers in a second while nothing happens.
	IdleCalls float64 `json:"idle_calls_per_s"`
	// CPU time of this process for one write: for the leader, and for the average other node.
	LeaderCPU float64 `json:"leader_cpu_us_per_write"`
	OtherCPU  float64 `json:"other_cpu_us_per_write"`
	// Resume is the longest time from killing a node until all others had the next write, in milliseconds of virtual time. Killed is the
	// number of killed nodes.
	Resume float64 `json:"resume_max_ms"`
	Killed int     `json:"killed"`
}

// TestSlowManyPeers: one block reaches all state machines in milliseconds, and a leader does no more for a thousand peers than for ten.
// Nodes that followed a dead node find another upstream, and miss or repeat nothing.
//
// The environment variable PALISADE_SIMULATE has the numbers of peers to simulate instead, separated by commas. PALISADE_FIGURES has the
// name of a file for the results, as JSON. The benchmark simulates a thousand peers, whose states take 11 GB in one process.
//
//test:norace so many peers would take minutes
func TestSlowManyPeers(t *testing.T) {
	sizes := []int{30}
	if s := os.Getenv("PALISADE_SIMULATE"); s != "" {
		sizes = nil
		for _, n := range strings.Split(s, ",") {
			size, err := strconv.Atoi(n)
			if err != nil {
				t.Fatal(err)
			}
			sizes = append(sizes, size)
		}
	}
	manyPeers(t, sizes)
}

// TestSlowHundredPeers is TestSlowManyPeers with one more level of the tree.
//
//test:norace so many peers would take minutes
func TestSlowHundredPeers(t *testing.T) { manyPeers(t, []int{100}) }

func manyPeers(t *testing.T, sizes []int) {
	var all []figures
	for _, n := range sizes {
		var got figures
		var p *profiler // CPU time is measured for the benchmark only
		if os.Getenv("PALISADE_SIMULATE") != "" {
			p = newProfiler()
		}
		synctest.Test(t, func(t *testing.T) {
			began := cputime.Used()
			s := simulate(t, n)
			got = s.measure(t, p)
			s.killInner(t, &got)
			s.stopVirtual()
			t.Logf("%+v; %.1f s of CPU", got, (cputime.Used() - began).Seconds())
		})
		all = append(all, got)
		limit := 12.0 // ms: two voters append the entry, and each level of the tree passes it on
		if got.Spread > limit || got.SpreadMax > 3*limit {
			t.Errorf("%d peers: a block took %.1f ms, at worst %.1f ms, to all", n, got.Spread, got.SpreadMax)
		}
		if got.LeaderMessages > 20 || got.Depth > 4 || got.Resume > 4000 || got.IdleCalls > 1.5 {
			t.Errorf("%d peers: %+v", n, got)
		}
		p.end()
		runtime.GC()
	}
	if file := os.Getenv("PALISADE_FIGURES"); file != "" {
		data, err := json.Marshal(all)
		if err == nil {
			err = os.WriteFile(file, data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// simulate starts a fleet in which at most three nodes vote.
func simulate(t *testing.T, peers int) *simulation {
	f, net := memFleet(t, peers, func(w *memEnvironment, o *Options) {
		o.Logger = slog.New(slog.DiscardHandler)
		o.seams.voters = 0
		o.seams.raft = func(c *raft.Config) { c.TrailingLogs = 10 }
		w.wrap = func(d *logstore.Store) { d.Logs = laggingLogs{d.Logs} }
	})
	net.latency = simLatency
	net.work = func(id string, do func() error) (err error) {
		pprof.Do(context.Background(), pprof.Labels("node", id), func(context.Context) { err = do() })
		return err
	}
	s := &simulation{fleet: f, net: net, all: map[string]*node{}}
	f.voters = min(3, peers)
	for i, n := range f.nodes {
		s.all[n.id] = n
		s.up(n)
		if i > 0 {
			continue
		}
		// The other nodes begin with a snapshot. If every node applied every admission, that would cost more than the rest of the simulation.
		if err := s.leader().c.running.Load().raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
	}
	s.voting, s.following = f.split()
	time.Sleep(4 * time.Minute) // virtual: all non-voters have had time to look for a better upstream
	return s
}

// up starts a node, with a label by which its CPU time is counted.
func (s *simulation) up(n *node) {
	_ = s.net.as(n.id, func() error { n.start(); return nil })
}

// laggingLogs delays each write by simSync.
type laggingLogs struct{ raft.LogStore }

func (l laggingLogs) StoreLogs(logs []*raft.Log) error {
	time.Sleep(simSync)
	return l.LogStore.StoreLogs(logs)
}

func (l laggingLogs) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// block proposes a block on a node, and waits until all living nodes have it.
func (s *simulation) block(i int) (index uint64, took time.Duration) {
	begin := time.Now()
	index = s.leader().propose(fsm.Command{Actor: "token:test", Op: fsm.AddBlock{
		Target: target(s.t, fmt.Sprintf("203.%d.%d.%d/32", i>>16&255, i>>8&255, i&255)), Reason: "abuse",
	}}).Index
	for _, n := range s.nodes {
		for n.alive() && n.store.View().Index() < index {
			time.Sleep(50 * time.Microsecond) // virtual
			if time.Since(begin) > 20*time.Second {
				s.t.Fatalf("%s is at index %d, not at %d", n.id, n.store.View().Index(), index)
			}
		}
	}
	return index, time.Since(begin)
}

func (s *simulation) measure(t *testing.T, p *profiler) figures {
	got := figures{Peers: len(s.nodes), Writes: 100}
	if os.Getenv("PALISADE_SIMULATE") != "" { // for the benchmark: a CPU sample stands for 2 ms, so it takes many writes
		got.Writes = min(max(100_000/len(s.nodes), 400), 2000)
	}
	for _, n := range s.following {
		got.Depth = max(got.Depth, len(n.path()))
	}
	leader := s.leader()
	const idle = 80 * time.Second // non-voters ask for a proof about once in this time
	for id := range s.all {
		s.net.traffic(id).calls.Store(0)
	}
	all, own := s.traffic(leader.id)
	time.Sleep(idle) // virtual
	all2, own2 := s.traffic(leader.id)
	idleAll, idleOwn := all2.minus(all).over(idle), own2.minus(own).over(idle)
	got.LeaderIdle = idleOwn[0]
	for id := range s.all {
		got.IdleCalls = max(got.IdleCalls, float64(s.net.traffic(id).calls.Load())/idle.Seconds())
	}

	p.start()
	begin := time.Now()
	var spread []time.Duration
	var last uint64
	for i := range got.Writes {
		index, took := s.block(i)
		spread, last = append(spread, took), index
	}
	took := time.Since(begin).Seconds()
	prof := p.stop()
	all3, own3 := s.traffic(leader.id)
	s.agree(last)
	if !leader.leads() {
		t.Error("the leader changed")
	}
	slices.Sort(spread)
	got.Spread, got.SpreadMax = ms(spread[len(spread)/2]), ms(spread[len(spread)-1])
	n := float64(got.Writes)
	d, o := all3.minus(all2), own3.minus(own2)
	got.Messages, got.Bytes = (d[0]-idleAll[0]*took)/n, (d[1]-idleAll[1]*took)/n
	got.LeaderMessages, got.LeaderBytes = (o[0]-idleOwn[0]*took)/n, (o[1]-idleOwn[1]*took)/n
	if prof == nil {
		return got
	}
	byNode, err := cpuByLabel(prof, "node")
	if err != nil {
		t.Fatal(err)
	}
	var others time.Duration
	for id, d := range byNode {
		if id != leader.id && id != "" {
			others += d
		}
	}
	got.LeaderCPU = float64(byNode[leader.id].Microseconds()) / n
	got.OtherCPU = float64(others.Microseconds()) / n / float64(len(s.nodes)-1)
	return got
}

// killInner kills inner nodes of the tree one after the other, up to a limit, then a voter and the leader. It checks that the nodes that
// got the log from a killed one miss no event.
func (s *simulation) killInner(t *testing.T, got *figures) {
	var inner []*node
	for _, n := range s.following {
		if s.served(n) > 0 {
			inner = append(inner, n)
		}
	}
	limit := min(max(10_000/len(s.nodes), 8), 16)
	inner = inner[:min(len(inner), limit)]
	for _, v := range s.voting {
		if !v.leads() {
			inner = append(inner, v)
			break
		}
	}
	inner = append(inner, s.leader())
	for i, n := range inner {
		var orphans []*node
		for _, m := range s.following {
			if p := m.path(); len(p) > 0 && p[len(p)-1] == n.id {
				orphans = append(orphans, m)
			}
		}
		from := n.store.View().Index()
		s.agree(from)
		watch := map[*node]*fsm.Watcher{}
		for _, m := range orphans {
			watch[m] = m.store.Watch(from)
		}
		n.crash()
		begin := time.Now()
		var last uint64
		for k := range 3 {
			last, _ = s.block(1<<20 + i*10 + k)
			if k == 0 {
				got.Resume = max(got.Resume, ms(time.Since(begin)))
			}
		}
		want := feed(t, s.leader().store.Watch(from), last)
		for _, m := range orphans {
			if seen := feed(t, watch[m], last); seen != want {
				t.Errorf("%s followed %s, which died, and saw %s, not %s", m.id, n.id, seen, want)
			}
		}
		s.up(n)
		s.ready()
		s.agree(last)
		got.Killed++
	}
}

// feed returns the events of a node's state machine up to an index, as text.
func feed(t *testing.T, w *fsm.Watcher, last uint64) string {
	var b strings.Builder
	for {
		v, events, err := w.Next(within(t, time.Second))
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range events {
			fmt.Fprintf(&b, "%d %s; ", e.Index, e.Type)
		}
		if v.Index() >= last {
			return b.String()
		}
	}
}

type sums [2]float64 // messages, bytes

func (s sums) minus(o sums) sums { return sums{s[0] - o[0], s[1] - o[1]} }

func (s sums) over(d time.Duration) sums { return sums{s[0] / d.Seconds(), s[1] / d.Seconds()} }

// traffic returns what all nodes have sent, and what one of them has.
func (s *simulation) traffic(of string) (all, own sums) {
	for id := range s.all {
		t := s.net.traffic(id)
		sent := sums{float64(t.messages.Load()), float64(t.bytes.Load())}
		all[0], all[1] = all[0]+sent[0], all[1]+sent[1]
		if id == of {
			own = sent
		}
	}
	return all, own
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1e3 }

// samples of the CPU each second
const profileRate = 500

// profiler takes CPU profiles of a synctest bubble, from a goroutine outside of it. Inside the bubble, virtual time would stand still
// while pprof waits.
type profiler struct {
	phase atomic.Int32 // odd: an order to the goroutine; the next even number: it is done
	data  bytes.Buffer
	ended chan struct{}
}

func newProfiler() *profiler {
	p := &profiler{ended: make(chan struct{})}
	go func() {
		defer close(p.ended)
		for {
			switch p.phase.Load() {
			case 1:
				runtime.SetCPUProfileRate(profileRate) // pprof's default is too coarse; pprof then complains that it can't set its rate
				_ = pprof.StartCPUProfile(&p.data)     // after an error there is no profile
				p.phase.Store(2)
			case 3:
				pprof.StopCPUProfile()
				p.phase.Store(4)
				return
			case 5:
				return
			}
			time.Sleep(5 * time.Millisecond)
		}
	}()
	return p
}

func (p *profiler) start() {
	if p != nil {
		p.order(1)
	}
}

// stop returns the profile, or nil without a profiler.
func (p *profiler) stop() []byte {
	if p == nil {
		return nil
	}
	p.order(3)
	return p.data.Bytes()
}

// order gives the profiler an order, and spins until that is done. If order blocked instead, virtual time would go on.
func (p *profiler) order(phase int32) {
	p.phase.Store(phase)
	for p.phase.Load() == phase {
		runtime.Gosched()
	}
}

func (p *profiler) end() {
	if p == nil {
		return
	}
	p.phase.CompareAndSwap(0, 5)
	<-p.ended
}

// cpuByLabel sums the time in a CPU profile by the value of a label of the goroutines.
func cpuByLabel(profile []byte, label string) (map[string]time.Duration, error) {
	zip, err := gzip.NewReader(bytes.NewReader(profile))
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(zip)
	if err != nil {
		return nil, err
	}
	var texts []string
	var samples [][]byte
	fields(data, func(field protowire.Number, _ uint64, value []byte) {
		if field == 2 {
			samples = append(samples, value)
		}
		if field == 6 {
			texts = append(texts, string(value))
		}
	})
	out := map[string]time.Duration{}
	for _, s := range samples {
		var values []uint64
		who := ""
		fields(s, func(field protowire.Number, number uint64, value []byte) {
			switch {
			case field == 2 && value == nil:
				values = append(values, number)
			case field == 2:
				for len(value) > 0 {
					v, n := protowire.ConsumeVarint(value)
					values, value = append(values, v), value[n:]
				}
			case field == 3:
				var key, str uint64
				fields(value, func(f protowire.Number, number uint64, _ []byte) {
					if f == 1 {
						key = number
					}
					if f == 2 {
						str = number
					}
				})
				if texts[key] == label {
					who = texts[str]
				}
			}
		})
		if len(values) == 2 { // samples, nanoseconds
			out[who] += time.Duration(values[1])
		}
	}
	return out, nil
}

// fields calls f for each field of an encoded message.
func fields(data []byte, f func(field protowire.Number, number uint64, value []byte)) {
	for len(data) > 0 {
		field, kind, n := protowire.ConsumeTag(data)
		data = data[max(n, 0):]
		switch {
		case n < 0:
			return
		case kind == protowire.VarintType:
			v, n := protowire.ConsumeVarint(data)
			data = data[n:]
			f(field, v, nil)
		case kind == protowire.BytesType:
			v, n := protowire.ConsumeBytes(data)
			data = data[n:]
			f(field, 0, v)
		default:
			data = data[protowire.ConsumeFieldValue(field, kind, data):]
		}
	}
}
