package cluster

import (
	"sync"
	"testing"
)

// TestLoadBeforeRun checks that Load restores the state without Run, and that Discard releases the store, so that another Cluster can open
// it.
func TestLoadBeforeRun(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 1).start().ready()
	n := f.nodes[0]
	f.leader().propose(declare("vm", "one"))
	n.stop()

	n.create()
	if err := n.c.Load(); err != nil {
		t.Fatal(err)
	}
	if owner(n.store, "vm") != "one" {
		t.Error("the state was not read")
	}
	n.c.Discard()

	n.create()
	var loading sync.WaitGroup
	defer loading.Wait() // the cleanup clears n.c, which this goroutine reads
	loading.Go(func() { _ = n.c.Load() })
	go func() { n.ended <- n.c.Run(n.ctx) }()
	f.ready()
	if owner(n.store, "vm") != "one" {
		t.Error("the state is lost")
	}
}
