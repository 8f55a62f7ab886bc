package enforcing

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/watchdog"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/text"
)

// lookInterval is the time between two checks for changes by other programs. A check takes 8 us if nothing has changed, otherwise a
// millisecond. So changes are found after 25 ms on average, and undone some milliseconds later.
const lookInterval = loop.BaseTick

// emptyLookFactor lengthens the interval while the tables contain no block, when tampering lets no packet through.
const emptyLookFactor = 5

// watch restores the tables after changes by other programs, until ctx ends.
func (e *Enforcer) watch(ctx context.Context) {
	tick := time.NewTimer(loop.UntilTick(e.interval))
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			tick.Reset(e.untilLook())
			e.look(ctx)
		case <-e.lookCh:
			tick.Reset(e.untilLook())
			e.look(ctx)
		}
	}
}

func (e *Enforcer) untilLook() time.Duration {
	if e.empty.Load() {
		return loop.UntilTick(emptyLookFactor * e.interval)
	}
	return loop.UntilTick(e.interval)
}

// setEmpty records whether the tables contain no block. With the first block they are checked at once.
func (e *Enforcer) setEmpty(empty bool) {
	if wasEmpty := e.empty.Swap(empty); wasEmpty && !empty {
		loop.Wake(e.lookCh)
	}
}

func (e *Enforcer) look(ctx context.Context) {
	if e.drift.Pending() == "" {
		d, err := e.kernel.Check(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			e.metrics.failures.Inc()
			e.log.Warn("can't compare the kernel with the state", "err", err)
			return
		case d.None():
			return
		}
		what := differs(d)
		e.drift.Found(what)
		e.log.Error("another program changed the kernel's rules; restoring them", "found", what)
	}
	if err := e.kernel.Heal(ctx); err != nil {
		if ctx.Err() == nil {
			e.drift.Failed(err)
			e.log.Error("can't restore the kernel's rules; trying again", "err", err)
		}
		return
	}
	e.drift.Undone()
	e.log.Info("the kernel's rules are restored")
}

// Drifts returns the records of changes by other programs: to the tables of blocks, of lists and of features.
func (e *Enforcer) Drifts() []*watchdog.Drift {
	all := []*watchdog.Drift{e.drift, e.lists.drift}
	for _, r := range e.reconcilers {
		all = append(all, r.drift)
	}
	return all
}

// Differs describes how the kernel's rules for blocks differ from those that the enforcer wrote, "" if they don't.
func (e *Enforcer) Differs(ctx context.Context) (string, error) {
	d, err := e.kernel.Check(ctx)
	return differs(d), err
}

// differs describes a difference in a short text, although it can have many parts.
func differs(d nft.Difference) string {
	var parts []string
	const limit = 3
	if len(d.Problems) > 0 {
		parts = append(parts, text.FirstFew(d.Problems, limit, ", "))
	}
	if n := len(d.Missing); n > 0 {
		parts = append(parts, fmt.Sprintf("%d elements missing", n))
	}
	if n := len(d.Unexpected); n > 0 {
		parts = append(parts, fmt.Sprintf("%d elements of others", n))
	}
	if d.Index != d.WantIndex {
		parts = append(parts, fmt.Sprintf("log index %d instead of %d", d.Index, d.WantIndex))
	}
	return strings.Join(parts, ", ")
}
