package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
)

// TestCallsMayBeginWhileTheNodeStops: connections of other nodes start such calls at any time. With the race detector, it also shows that
// no call is added to a WaitGroup while the node waits for that.
func TestCallsMayBeginWhileTheNodeStops(t *testing.T) {
	for range 2000 {
		c := &Cluster{callCtx: t.Context()}
		var stopped atomic.Bool
		var caller sync.WaitGroup
		caller.Go(func() {
			for range 10 {
				c.beside(func(context.Context) {
					if stopped.Load() {
						t.Error("a call runs after the node has stopped")
					}
				})
			}
		})
		c.calls.close()
		stopped.Store(true)
		caller.Wait()
	}
}
