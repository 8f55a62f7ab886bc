package apps

import (
	"context"
	"testing"
	"time"
)

// TestAPlanAfterTheEndOfLeadershipIsLeftOut: the nodes' reports may be gone before the loop that plans has ended.
func TestAPlanAfterTheEndOfLeadershipIsLeftOut(t *testing.T) {
	b := newBed(t)
	b.join(Invitation{Role: "back"})
	ended, end := context.WithCancel(t.Context())
	end()
	if b.placer.plan(ended, b.now()) || b.placer.last.Load() != nil {
		t.Error("a node that does not lead has made a plan")
	}
}

func TestPlansAreEagerOnlyInTheFirstSecondsOfANewApp(t *testing.T) {
	now := time.Now()
	c := &catalog{apps: map[string]*App{"shop": {ID: "shop", changed: now}}}
	if !c.hasNewApp(now) || c.hasNewApp(now.Add(eagerFor)) {
		t.Error("plans are not eager for a new app, or stay so")
	}
	c.releases = map[string]*Release{"shop": {}}
	if c.hasNewApp(now) {
		t.Error("plans are eager for an app that works")
	}
}
