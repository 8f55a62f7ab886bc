package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// TestTheLastContactOutlastsEveryChangeOfRole: no node reports an old contact, or none, while it becomes the leader, a non-voter or a
// voter, or after raft has ended.
func TestTheLastContactOutlastsEveryChangeOfRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disks := map[string]*atomic.Int64{}
		f, _ := treeFleet(t, 3, 1, slowing(disks))
		defer f.stopVirtual()
		f.start().voting(3, anyNode)
		time.Sleep(time.Minute) // virtual: the start is long ago
		for _, delay := range disks {
			delay.Store(int64(50 * time.Millisecond)) // so that a new leader waits for its barrier
		}
		ctx, stop := context.WithCancel(t.Context())
		var watchers sync.WaitGroup
		defer watchers.Wait()
		defer stop()
		for _, n := range f.nodes {
			watchers.Go(func() {
				for loop.Sleep(ctx, 10*time.Millisecond) {
					if s := n.status(); time.Since(s.LastContact) > 30*time.Second {
						t.Errorf("%s has forgotten its last contact: %+v", n.id, s)
						return
					}
				}
			})
		}
		first := f.leader()
		first.propose(fsm.Command{Actor: "test", Op: fsm.MarkRemote{ID: first.id, Remote: true}})
		f.voting(3, other(first))
		stop()
		watchers.Wait()

		time.Sleep(time.Minute) // virtual: the changes of role are long ago
		for _, n := range f.nodes {
			c, _ := n.now()
			n.stop()
			if s := c.Status(); time.Since(s.LastContact) > 30*time.Second {
				t.Errorf("%s after its end: %+v", n.id, s)
			}
		}
	})
}
