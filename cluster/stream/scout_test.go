package stream

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
)

type failingCaller struct{ peer.Caller }

func (failingCaller) Follow(context.Context, string, *peerpb.FollowUp) (peer.Upstream, error) {
	return nil, peer.ErrNotSent
}

// countSearches returns how often a non-voter at depth 3 searches for a nearer upstream in an hour, if every attempt to connect fails.
// room is the number of levels between the voter and the nearest node with free capacity.
func countSearches(t *testing.T, room uint32) (searches int) {
	f := &NonVoter{
		opts: Options{
			Heartbeat: time.Hour,
			Server:    NewServer("self", time.Second, func() int { return FanOut }),
			Voters:    func() []string { return []string{"voter"} },
			Alive:     func(string) bool { return true },
			Room: func(context.Context, string) (uint32, error) {
				searches++
				return room, nil
			},
		},
		log:    &localLog{},
		view:   &leaderView{state: Leader{Attached: true, Contact: time.Now(), Path: []string{"voter", "a", "b"}}},
		finder: &upstreamFinder{self: "self", rpc: failingCaller{}},
	}
	f.log.last.Store(&position{})
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	f.scout(ctx)
	return searches
}

func TestARefusedSearchIsRetriedUpToALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if n := countSearches(t, 2); n != searchesAfterChange {
			t.Errorf("%d searches without a nearer place, want %d", n, searchesAfterChange)
		}
		if n := countSearches(t, 1); n != searchesAfterChange+maxSearchRetries {
			t.Errorf("%d searches with a nearer place, want %d", n, searchesAfterChange+maxSearchRetries)
		}
	})
}
