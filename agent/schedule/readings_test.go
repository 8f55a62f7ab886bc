package schedule

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/wan"
)

type remoteVoter struct {
	roundTrip, offset time.Duration
	dead              bool
}

// clockAmong returns the clock of a third voter. Its first call to each of the others needs two more round trips for the connection.
func clockAmong(n2, n3 remoteVoter) *Clock {
	voters, members := map[string]remoteVoter{"n2": n2, "n3": n3}, []fsm.Member{{ID: "n1", Voter: true, Self: true}}
	for id, v := range voters {
		members = append(members, fsm.Member{ID: id, Voter: true, Alive: !v.dead, RoundTrip: v.roundTrip})
	}
	var connected sync.Map
	return NewClock(func() []fsm.Member { return members }, func(ctx context.Context, id string, _ fsm.Query) (fsm.Report, error) {
		v := voters[id]
		if _, open := connected.Swap(id, true); !open {
			loop.Sleep(ctx, 2*v.roundTrip)
		}
		loop.Sleep(ctx, v.roundTrip)
		return fsm.Report{At: time.Now().Add(v.offset - v.roundTrip/2)}, ctx.Err()
	})
}

func TestStampWaitsOnlyForVotersThatItNeeds(t *testing.T) {
	near, far := remoteVoter{roundTrip: time.Millisecond}, remoteVoter{roundTrip: wan.MaxRoundTrip}
	hung, dead, wrong := remoteVoter{roundTrip: time.Hour}, remoteVoter{roundTrip: time.Hour, dead: true}, remoteVoter{offset: 2 * maxDoubt}
	for name, tc := range map[string]struct {
		n2, n3 remoteVoter
		takes  time.Duration
		fails  bool
	}{
		"the leader is far":          {far, far, 4 * wan.MaxRoundTrip, false},
		"the far voter is needed":    {hung, far, 4 * wan.MaxRoundTrip, false},
		"the far voter breaks a tie": {wrong, far, 4 * wan.MaxRoundTrip, false},
		"a voter hangs on a LAN":     {near, hung, answerTime, false},
		"both hang":                  {hung, hung, wan.CallTimeout, true},
		"nobody can break a tie":     {wrong, dead, answerTime, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, began := clockAmong(tc.n2, tc.n3), time.Now()
			_, err := c.Stamp(t.Context())
			if took := time.Since(began); (err != nil) != tc.fails || (c.StampError() != nil) != tc.fails || took != tc.takes {
				t.Errorf("%s: %v after %v, want %v; reported: %v", name, err, took, tc.takes, c.StampError())
			}
			if offset, _ := c.Offset(); !tc.fails && offset.Abs() > time.Millisecond {
				t.Errorf("%s: a right clock seems off by %v", name, offset)
			}
		})
	}
}
