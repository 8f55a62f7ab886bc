package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestOnlyTheOnlyVoterIsElectedAtOnce(t *testing.T) {
	for _, c := range []struct {
		name              string
		voters, nonVoters int
		known             uint64
		want              bool
	}{
		{"alone", 1, 0, 0, true},
		{"with a standby", 1, 1, 0, true},
		{"with a store that was rolled back", 1, 0, 1000, false},
		{"one of three", 3, 0, 0, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var known uint64
				f, _ := treeFleet(t, c.voters, c.nonVoters, func(_ *memEnvironment, o *Options) {
					o.KnownIndex = func() uint64 { return known }
				})
				f.start().split()
				n := f.leader()
				usual := n.c.running.Load().raft.ReloadableConfig()
				n.crash()
				known = c.known
				n.start()
				time.Sleep(n.c.timing.Heartbeat / 2) // virtual
				r := n.c.running.Load().raft
				if stood := r.State() != raft.Follower; stood != c.want || n.leads() != c.want {
					t.Errorf("it is a %s, and accepts writes: %t", r.State(), n.leads())
				}
				if got := r.ReloadableConfig(); got != usual || got.HeartbeatTimeout != n.c.timing.Heartbeat {
					t.Errorf("raft's settings are %+v", got)
				}
				f.stopVirtual()
			})
		})
	}
}
