// Package loop has the waits that almost every long-running goroutine of the agent needs: pauses that end with the context, and a wake-up
// call that never blocks the caller.
package loop

import (
	"context"
	"time"
)

// Sleep waits for d. It returns false, at once, when ctx ends.
func Sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// SleepUntilTick waits until the clock shows a multiple of period. It returns false, at once, when ctx ends.
func SleepUntilTick(ctx context.Context, period time.Duration) bool {
	return Sleep(ctx, UntilTick(period))
}

// BaseTick is the period at which every agent wakes up to check its kernel. Waking the process costs more than most periodic work, so
// other loops should run at multiples of BaseTick.
const BaseTick = 50 * time.Millisecond

// UntilTick returns the time until the clock shows a multiple of period: more than 0, and at most period. That moment is the same on all
// nodes, so it is wrong for a loop in which they all call one peer.
func UntilTick(period time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(period).Add(period).Sub(now)
}

// Wake wakes the goroutine that reads from c, which must have a buffer of one. Calls that come before the goroutine reads count as one.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
