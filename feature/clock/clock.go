// Package clock reports that the time of the replicated state is ahead of the voters' clocks, and lets an admin set it back. That is not
// automatic, because the clocks may be what is wrong: expired tokens would then become valid again.
package clock

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
)

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "clock", Commands: &commands{}, New: func(n feature.Node) feature.Parts {
		s := &service{node: &n}
		return feature.Parts{
			Leading: []feature.Loop{{Name: "watch the time", Run: s.lead}},
			Routes:  s.routes(),
			Problems: []feature.Problem{{
				Code: "state_time_ahead", Severity: fsm.Critical, After: 5 * time.Second, Look: s.problem,
				Advice: "Tokens may count as expired, and blocks and exemptions with a start or an end are refused. If the voters' clocks are behind, correct them. If they are right, run palisade clock reset.",
			}},
		}
	}}
}

type service struct {
	node    *feature.Node
	leading atomic.Bool
}

func (s *service) lead(ctx context.Context) error {
	s.leading.Store(true)
	defer s.leading.Store(false)
	<-ctx.Done()
	return nil
}

// problem is about the whole fleet, so only the leader reports it.
func (s *service) problem(time.Time) string {
	view, now := s.node.View(), s.node.Now()
	if !s.leading.Load() || view.Ahead(now) == 0 {
		return ""
	}
	return fmt.Sprintf("the fleet's state is dated %s, which is ahead of the voters' clocks (%s)", stamp(view.Time()), stamp(now))
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 MST") }
