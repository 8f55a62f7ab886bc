package apps

import (
	"context"
	"testing"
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
