package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/cputime"
)

// BenchmarkReach measures the time from a proposal on a follower until all three nodes have applied it, with real disks and TLS over the
// loopback.
func BenchmarkReach(b *testing.B) {
	f := realFleet(b, 3).start().ready()
	n := f.follower()
	samples := make([]time.Duration, 0, b.N)
	for i := 0; b.Loop(); i++ {
		samples = append(samples, reach(f, n, strconv.Itoa(i)))
	}
	report(b, samples)
}

// reach proposes on one node and waits until every node has applied it.
func reach(f *fleet, on *node, owner string) time.Duration {
	before := make([]*fsm.Watcher, len(f.nodes))
	from := on.store.View().Index()
	for i, n := range f.nodes {
		before[i] = n.store.Watch(from)
	}
	var wg sync.WaitGroup
	begin := time.Now()
	index := make(chan uint64, len(f.nodes))
	for _, w := range before {
		wg.Go(func() {
			want := uint64(1 << 62)
			got := uint64(0)
			for got < want {
				v, _, err := w.Next(context.Background())
				if err != nil {
					return
				}
				got = v.Index()
				select {
				case want = <-index:
				default:
					// There are no other writes, so the first change is this one.
					want = got
				}
			}
		})
	}
	on.propose(declare("vm", owner))
	wg.Wait()
	return time.Since(begin)
}

func report(b *testing.B, samples []time.Duration) {
	slices.Sort(samples)
	b.ReportMetric(float64(samples[len(samples)/2].Microseconds())/1000, "p50-ms")
	b.ReportMetric(float64(samples[len(samples)*99/100].Microseconds())/1000, "p99-ms")
}

// BenchmarkSighting measures the time from an announcement until both other nodes have received it by gossip.
func BenchmarkSighting(b *testing.B) {
	f := realFleet(b, 3).start().ready()
	for _, n := range f.nodes {
		f.await("all peers to be alive", func() bool {
			return !slices.ContainsFunc(n.c.Members(), func(m fsm.Member) bool { return !n.c.gossip.Alive(m.ID) })
		})
	}
	samples := make([]time.Duration, 0, b.N)
	for i := 0; b.Loop(); i++ {
		begin := time.Now()
		f.nodes[0].c.Announce(fsm.Sighting{VM: strconv.Itoa(i), Node: "n1", Phase: fsm.PhaseIncoming, At: begin})
		for _, n := range f.nodes[1:] {
			<-n.sightings
		}
		samples = append(samples, time.Since(begin))
	}
	report(b, samples)
}

// BenchmarkWriters measures 64 writers on three nodes.
func BenchmarkWriters(b *testing.B) {
	f := realFleet(b, 3).start().ready()
	var next atomic.Int64
	var mu sync.Mutex
	var samples []time.Duration
	b.ResetTimer()
	begin := time.Now()
	var wg sync.WaitGroup
	for w := range 64 {
		n := f.nodes[w%len(f.nodes)]
		wg.Go(func() {
			var own []time.Duration
			for {
				i := next.Add(1)
				if i > int64(b.N) {
					break
				}
				at := time.Now()
				if _, err := n.c.Propose(context.Background(), declare(fmt.Sprintf("vm%d", i%1000), strconv.FormatInt(i, 10))); err != nil {
					b.Error(err)
					return
				}
				own = append(own, time.Since(at))
			}
			mu.Lock()
			samples = append(samples, own...)
			mu.Unlock()
		})
	}
	wg.Wait()
	b.ReportMetric(float64(b.N)/time.Since(begin).Seconds(), "writes/s")
	report(b, samples)
}

// BenchmarkIdle measures which share of a core three idle nodes in one process use.
func BenchmarkIdle(b *testing.B) {
	f := realFleet(b, 3).start().ready()
	f.leader()
	time.Sleep(2 * time.Second)
	begin, cpu := time.Now(), cputime.Used()
	for b.Loop() {
		time.Sleep(5 * time.Second)
	}
	b.ReportMetric(100*(cputime.Used()-cpu).Seconds()/time.Since(begin).Seconds(), "%core")
}
