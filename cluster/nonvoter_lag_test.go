package cluster

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/logstore"
)

// tiredLogs delays each write by a time that a test sets.
type tiredLogs struct {
	raft.LogStore
	delay *atomic.Int64
}

func (l tiredLogs) StoreLogs(logs []*raft.Log) error {
	time.Sleep(time.Duration(l.delay.Load()))
	return l.LogStore.StoreLogs(logs)
}

func (l tiredLogs) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// slowing lets a test slow the disks of nodes.
func slowing(disks map[string]*atomic.Int64) func(*memEnvironment, *Options) {
	return func(w *memEnvironment, _ *Options) {
		delay := &atomic.Int64{}
		disks[w.id] = delay
		w.wrap = func(d *logstore.Store) { d.Logs = tiredLogs{d.Logs, delay} }
	}
}

// under keeps proposing writes on a node until do returns.
func (n *node) under(t *testing.T, writers int, do func()) {
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				if _, err := n.c.Propose(within(t, 20*time.Second), declare(fmt.Sprint("vm", w), strconv.Itoa(i))); err != nil {
					t.Error(err)
					return
				}
				time.Sleep(100 * time.Millisecond) // virtual
			}
		})
	}
	do()
	close(stop)
	wg.Wait()
}

// TestFollowerThatFallsBehindKnowsIt: the disk of a non-voter is too slow for the log. Heartbeats wait in the stream behind the entries,
// so they alone would not show how far the node is behind.
func TestFollowerThatFallsBehindKnowsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disks := map[string]*atomic.Int64{}
		f, _ := treeFleet(t, 3, 2, slowing(disks))
		f.start()
		_, followers := f.split()
		n := followers[0]
		l := f.leader()
		l.under(t, 5, func() {
			time.Sleep(5 * time.Second)
			index := n.store.View().Index()
			time.Sleep(time.Second)
			for range 20 {
				if s := n.c.Status(); s.CaughtUp && s.Quorum && s.Applied > index {
					index = 0
					break
				}
				time.Sleep(50 * time.Millisecond)
			}
			if index != 0 {
				t.Errorf("under load, a non-voter with a fast disk does not report that it is up to date: %+v", n.c.Status())
			}
			disks[n.id].Store(int64(3 * time.Second))
			var marks []uint64 // the leader's log index in each second
			looks, unknown := 0, 0
			var oldest time.Duration // of its contacts with the leader
			for range 45 {
				for range 100 {
					time.Sleep(10 * time.Millisecond)
					oldest = max(oldest, time.Since(n.c.Status().LastContact))
				}
				marks = append(marks, l.store.View().Index())
				s := n.c.Status()
				const maxLag = 7 // seconds
				if len(marks) <= maxLag || s.Applied >= marks[len(marks)-1-maxLag] {
					continue
				}
				looks++
				if s.CaughtUp {
					t.Errorf("more than %d s behind it says that it is up to date: %+v", maxLag, s)
				}
				if !s.Quorum || s.CommitIndex < marks[len(marks)-1-4] { // it does not know how far behind it is
					unknown++
					t.Logf("second %d: quorum %t, commit index %d, the leader had %v", len(marks), s.Quorum, s.CommitIndex, marks[len(marks)-7:])
				}
			}
			if limit := n.c.timing.Heartbeat; oldest > limit*9/10 {
				t.Errorf("it let its contact with the leader get %v old; at %v it reports no quorum", oldest, limit)
			}
			if looks < 20 {
				t.Errorf("it was behind in %d of 45 looks: this shows nothing", looks)
			}
			if unknown > looks/10 {
				t.Errorf("in %d of %d looks it did not know how far it is behind", unknown, looks)
			}
			disks[n.id].Store(0)
		})
		f.ready().agree(l.store.View().Index())
		if s := n.c.Status(); !s.CaughtUp {
			t.Errorf("afterwards it says %+v", s)
		}
		f.stopVirtual()
	})
}

// TestFollowersLeaveASlowSource: non-voters below a node that stores too slowly find another upstream.
func TestFollowersLeaveASlowSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disks := map[string]*atomic.Int64{}
		f, _ := treeFleet(t, 3, 10, serving(2), slowing(disks))
		f.start()
		_, followers := f.split()
		time.Sleep(time.Minute) // virtual
		var slow *node
		for _, n := range followers {
			if slow == nil || f.served(n) > f.served(slow) {
				slow = n
			}
		}
		if f.served(slow) == 0 {
			t.Fatal("nobody follows a follower")
		}
		l := f.leader()
		l.under(t, 8, func() {
			disks[slow.id].Store(int64(time.Second))
			time.Sleep(15 * time.Second) // virtual
			last := l.store.View().Index()
			time.Sleep(2 * time.Second) // virtual
			if index := slow.store.View().Index(); index >= last {
				t.Errorf("the slow node is not slow: index %d, the leader was at %d", index, last)
			}
			for _, n := range followers {
				if index := n.store.View().Index(); n != slow && index < last {
					t.Errorf("%s, which gets the log through %v, is at index %d; 2 s ago the leader was at %d", n.id, n.path(), index, last)
				}
			}
			if n := f.served(slow); n > 0 {
				t.Errorf("%d still follow the slow node", n)
			}
			disks[slow.id].Store(0)
		})
		f.ready().agree(l.store.View().Index())
		f.stopVirtual()
	})
}
