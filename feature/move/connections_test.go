package move

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestCopied(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		migration       *fsm.Migration
		copies, replace bool
	}{
		"never migrated":     {nil, false, false},
		"on its way":         {&fsm.Migration{Phase: fsm.MigrationArmed, From: "a", To: "b", ChangedAt: now.Add(-time.Hour)}, true, true},
		"has just come":      {&fsm.Migration{Phase: fsm.MigrationLive, From: "a", To: "b", ChangedAt: now.Add(-time.Second)}, true, false},
		"came some time ago": {&fsm.Migration{Phase: fsm.MigrationSettled, From: "a", To: "b", ChangedAt: now.Add(-time.Minute)}, false, false},
		"did not come":       {&fsm.Migration{Phase: fsm.MigrationAborted, From: "a", To: "b", ChangedAt: now}, false, false},
		"does not run":       {&fsm.Migration{Phase: fsm.MigrationArmed, From: "a", To: "b", Cold: true}, false, false},
		"to another node":    {&fsm.Migration{Phase: fsm.MigrationArmed, From: "a", To: "c"}, false, false},
		"ran nowhere before": {&fsm.Migration{Phase: fsm.MigrationArmed, To: "b"}, false, false},
	} {
		if copies, replace := copied(&fsm.VM{Migration: c.migration}, "b", now); copies != c.copies || replace != c.replace {
			t.Errorf("%s: %v, replace %v", name, copies, replace)
		}
	}
}

// addedConnections records the conntrack entries that a node adds.
type addedConnections struct {
	feature.Connections
	entries [][]byte
}

func (c *addedConnections) Add(_ context.Context, entries [][]byte, _ bool) error {
	c.entries = append(c.entries, entries...)
	return nil
}

func TestConnectionsAreCopiedBeforeAGuestArrives(t *testing.T) {
	for name, c := range map[string]struct {
		sourceHangs   bool
		timeout, most time.Duration // of the hook, and for the copy
		entries       int
	}{
		"the source answers":                   {false, time.Minute, 0, 1},
		"the source hangs":                     {true, time.Minute, copyInterval, 0},
		"the source hangs, the hook is urgent": {true, 50 * time.Millisecond, 25 * time.Millisecond, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := apitest.New(t, "a", "b")
				topic, answer := protocol.AskTracked.By(func(context.Context, string) *protocol.Tracked {
					return &protocol.Tracked{Entries: [][]byte{{1}}}
				})
				f.Peers["a"].Answers, f.Peers["a"].Hangs = map[string]fsm.Answerer{topic: answer}, c.sourceHangs
				added, log := &addedConnections{}, slog.New(slog.DiscardHandler)
				m := &mover{
					node: featuretest.Node(f, feature.Node{ID: "b", Links: links.New(log),
						Extras: feature.Extras{feature.Migration{Connections: added}}, Log: log}),
					outcomes: map[string]outcome{}, busy: map[string]bool{},
				}
				m.free = sync.NewCond(&m.mu)

				ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
				defer cancel()
				began := time.Now()
				err := m.Arriving(ctx, feature.Guest{ID: "web", From: "a"})
				if took := time.Since(began); err != nil || took > c.most || len(added.entries) != c.entries {
					t.Errorf("%d entries after %v: %v; want %d after at most %v", len(added.entries), took, err, c.entries, c.most)
				}
			})
		})
	}
}
