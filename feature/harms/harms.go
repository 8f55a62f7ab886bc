// Package harms shows the records of internal/state/harm in "palisade status" and "palisade harm". A record is shown until its cause is
// fixed, or an admin dismisses it.
package harms

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/harm"
)

// keepDismissed is how long a dismissed harm can't be recorded again.
const keepDismissed = 30 * 24 * time.Hour

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "harms", Commands: &commands{}, New: func(n feature.Node) feature.Parts {
		s := &service{node: &n}
		return feature.Parts{
			Leading: []feature.Loop{{Name: "review known harm", Run: s.lead}},
			Routes:  s.routes(),
			Problems: []feature.Problem{{
				// Not critical: that would stop a rolling upgrade at the leader, although the node itself is well.
				Code: "known_harm", Severity: fsm.Warning, Look: s.problem,
				Advice: "Run palisade harm for all cases and the commands that help. If a case needs no action, run palisade harm dismiss ID.",
			}},
		}
	}}
}

type service struct {
	node    *feature.Node
	summary atomic.Pointer[string] // nil unless this node leads
}

func (s *service) lead(ctx context.Context) error {
	defer s.summary.Store(nil)
	concerns := func(*fsm.Event) bool { return harm.Records.Count(s.node.View()) > 0 }
	loop := reconcile.Loop{Node: s.node, Kinds: []string{harm.Records.Name()}, Events: concerns, Pause: time.Second, Reconcile: s.review}
	return loop.Run(ctx)
}

// review updates the problem, and deletes the records that are no longer needed. Otherwise a harm would return with the customer's next
// block, or its next lift.
func (s *service) review(ctx context.Context) (time.Duration, error) {
	view, now := s.node.View(), s.node.Now()
	s.summary.Store(new(summarize(view, harm.Open(view, now))))
	var deletions []fsm.Op
	var next time.Time
	for o, h := range harm.Records.All(view) {
		ends := h.Until
		if h.Dismissed {
			ends = o.ChangedAt.Add(keepDismissed)
		}
		switch {
		case h.Gone(view, now), h.Dismissed && !now.Before(ends):
			deletions = append(deletions, harm.Records.Delete(o.ID, o.Revision))
		case ends.IsZero():
		case next.IsZero() || ends.Before(next):
			next = ends
		}
	}
	return reconcile.Until(next, now), reconcile.WriteEach(ctx, s.node, deletions)
}

func (s *service) problem(time.Time) string {
	if summary := s.summary.Load(); summary != nil {
		return *summary
	}
	return ""
}

func summarize(view *fsm.View, open []harm.Entry) string {
	const shown = 3
	var cases []string
	for _, e := range open[:min(len(open), shown)] {
		line := e.Describe(view)
		if e.Command != "" {
			line += " (to fix: " + e.Command + ")"
		}
		cases = append(cases, line)
	}
	if len(open) > shown {
		cases = append(cases, fmt.Sprintf("and %d more", len(open)-shown))
	}
	return strings.Join(cases, "; ")
}
