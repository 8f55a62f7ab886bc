package neutron

import (
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// maxGaps keeps the coverage within the size of an object.
const maxGaps = 150

// updateCoverage writes the coverage if update changes it.
func (p *poller) updateCoverage(ctx context.Context, update func(*shared.Coverage)) error {
	old, _ := shared.SourceCoverage.Object(p.node.View(), source)
	c, _ := shared.SourceCoverage.Decode(old)
	c.Delay = max(c.Delay, promisedDelay)
	update(&c)
	if op := shared.SourceCoverage.Put(source, c, old); old == nil || op.Data != old.Data {
		return p.commit(ctx, []fsm.Op{op})
	}
	return nil
}

// lastKnownRound returns a time up to which earlier leaders have surely followed Neutron. They record only the failures that they survive.
func (p *poller) lastKnownRound() time.Time {
	view, at := p.node.View(), p.node.Now()
	stored, known := shared.SourceCoverage.Object(view, source)
	if !known {
		return at
	}
	for from := range p.node.Leaderless(stored.Revision, 0) { // the earliest comes last
		at = from
	}
	if fleet, _ := view.Fleet(); fleet != nil && fleet.Since.Index > stored.Revision { // a restore has lost the log since the backup
		at = stored.ChangedAt
		for o := range view.Objects(tenancy.Object) {
			if o.Revision < fleet.Since.Index && o.ChangedAt.After(at) {
				at = o.ChangedAt
			}
		}
	}
	c, _ := shared.SourceCoverage.Decode(stored)
	return at.Add(-c.Delay)
}

// openGap begins a gap, unless one is open.
func openGap(c *shared.Coverage, from time.Time) {
	if n := len(c.Gaps); n > 0 && c.Gaps[n-1].Until.IsZero() {
		return
	}
	c.Gaps = append(c.Gaps, shared.CoverageGap{From: from.UTC()})
	if len(c.Gaps) <= maxGaps {
		return
	}
	// Joining the two closest gaps sends a few more reports to a person. Dropping one could accuse the wrong customer.
	distance := func(i int) time.Duration { return c.Gaps[i+1].From.Sub(c.Gaps[i].Until) }
	closest := 0
	for i := range len(c.Gaps) - 1 {
		if distance(i) < distance(closest) {
			closest = i
		}
	}
	c.Gaps[closest].Until = c.Gaps[closest+1].Until
	c.Gaps = slices.Delete(c.Gaps, closest+1, closest+2)
}

// closeGap ends the open gap, and reports whether there was one.
func closeGap(c *shared.Coverage, now time.Time) bool {
	n := len(c.Gaps)
	if n == 0 || !c.Gaps[n-1].Until.IsZero() {
		return false
	}
	c.Gaps[n-1].Until = now.UTC()
	return true
}
