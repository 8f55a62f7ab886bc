package scheduler

import (
	"context"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// TestAPlanAfterTheEndOfLeadershipIsLeftOut: the nodes' reports may be gone before the loop that plans has ended.
func TestAPlanAfterTheEndOfLeadershipIsLeftOut(t *testing.T) {
	w := newWorld(t)
	w.host("a", state.AppHost, nil)
	node := featuretest.Node(w, feature.Node{})
	p := &Scheduler{node: node, contacts: live.NewTracker(node)}
	ended, end := context.WithCancel(t.Context())
	end()
	if _, err := p.Plan(ended, w.now); err == nil || p.last.Load() != nil {
		t.Error("a node that does not lead has made a plan")
	}
}

func TestPlansAreEagerOnlyInTheFirstSecondsOfANewApp(t *testing.T) {
	now := time.Now()
	c := &state.Catalog{Apps: map[string]*state.App{"shop": {ID: "shop", Stored: &fsm.Object{ChangedAt: now}}}}
	if !hasNewApp(c, now) || hasNewApp(c, now.Add(eagerFor)) {
		t.Error("plans are not eager for a new app, or stay so")
	}
	c.Releases = map[string]*state.Release{"shop": {}}
	if hasNewApp(c, now) {
		t.Error("plans are eager for an app that works")
	}
}
