// Package statecheck decides by a majority of the voters whether this node's state is wrong. A difference between two nodes does not show
// which one is right, even if one of them leads.
package statecheck

import (
	"context"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	interval    = 20 * time.Second // between two polls of a leader, or of a node that has found a difference
	pollTimeout = 5 * time.Second
	// attempts is how often a poll asks each voter. Hashes are comparable only at the same log index, which may take a few attempts while
	// the fleet is written to.
	attempts     = 10
	attemptPause = 100 * time.Millisecond
)

// Checker polls the voters for their state hashes. At rest only the leader does so, and the others compare their state with the leader's.
type Checker struct {
	Store   *fsm.Store
	Status  func() fsm.Status
	Members func() []fsm.Member
	Ask     func(ctx context.Context, node string, q fsm.Query) (fsm.Report, error)
	// LeaderDiffers returns how this node's state differs from the leader's, "" if it does not.
	LeaderDiffers func() string
	// SetDiverged is called with true when a majority has another state, and with false when a majority has this node's state.
	SetDiverged func(bool)

	mu   sync.Mutex
	last result
}

// Outvoted returns how this node's state differs from that of a majority, which has answered the last poll. Otherwise it returns "".
func (c *Checker) Outvoted() string { return c.textIf(outvoted) }

// Disputed returns how this node's state differs from another node's while no majority decides between them. Otherwise it returns "".
func (c *Checker) Disputed() string { return c.textIf(disputed) }

func (c *Checker) textIf(v verdict) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last.verdict != v {
		return ""
	}
	return c.last.text
}

// Run checks until ctx ends.
func (c *Checker) Run(ctx context.Context) error {
	var (
		term       uint64 // of the last poll
		polled     time.Time
		difference string
	)
	for loop.SleepUntilTick(ctx, time.Second) {
		status := c.Status()
		var fallback result
		if current := c.LeaderDiffers(); current != difference {
			if difference = current; difference != "" {
				fallback = result{disputed, difference}
			}
		}
		open := c.Outvoted() != "" || c.Disputed() != ""
		periodic := (open || difference != "" || status.Leader == status.Node) && time.Since(polled) >= interval
		elected := status.Quorum && status.CaughtUp && status.Term != term // also true after this node's start
		if elected {
			term = status.Term
		}
		if !periodic && !elected && fallback.verdict == unknown {
			continue
		}
		voters, votes := c.voters()
		if periodic || votes || fallback.verdict != unknown { // hundreds of non-voters must not all call after an election
			c.record(c.poll(ctx, status.Node, voters), fallback)
			polled = time.Now()
		}
	}
	return nil
}

func (c *Checker) voters() (ids []string, includesSelf bool) {
	for _, m := range c.Members() {
		if m.Voter {
			ids = append(ids, m.ID)
			includesSelf = includesSelf || m.Self
		}
	}
	return ids, includesSelf
}

// record keeps the result of a poll, or fallback if the poll has found out nothing.
func (c *Checker) record(r, fallback result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case r.verdict != unknown:
		c.last = r
	case c.last.verdict == outvoted: // the majority may be gone, and then this node must keep its store
		c.last = result{disputed, c.last.text + ", but they could not be compared again"}
	case fallback.verdict != unknown:
		c.last = fallback
	}
	if r.verdict == confirmed || r.verdict == outvoted {
		c.SetDiverged(r.verdict == outvoted)
	}
}

// poll collects hashes until a majority decides, or the time is up.
func (c *Checker) poll(ctx context.Context, self string, voters []string) result {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	t := newTally(self, voters)
	add := func(node string, index uint64, hash string) {
		if t.add(node, index, hash) {
			cancel()
		}
	}
	view := c.Store.View()
	var wg sync.WaitGroup
	for _, id := range voters {
		if id == self {
			continue
		}
		wg.Go(func() {
			for range attempts {
				if report, err := c.Ask(ctx, id, fsm.Query{}); err == nil && report.Hash != "" {
					add(id, report.Applied, report.Hash)
				}
				if !loop.Sleep(ctx, attemptPause) {
					return
				}
			}
		})
	}
	for feed := c.Store.Watch(view.Index()); view != nil && ctx.Err() == nil; view, _, _ = feed.Next(ctx) {
		add(self, view.Index(), view.Hash())
	}
	wg.Wait()
	return t.best
}
