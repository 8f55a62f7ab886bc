package loop

import (
	"math/rand/v2"
	"time"
)

// Backoff is a pause between attempts that doubles from First up to Longest. It is not safe for concurrent use.
type Backoff struct {
	First, Longest time.Duration

	taken int
}

// Next returns the pause after one more failed attempt.
func (b *Backoff) Next() time.Duration {
	b.taken++
	return Doubled(b.First, b.taken-1, b.Longest)
}

// Reset makes the next pause the first one again.
func (b *Backoff) Reset() { b.taken = 0 }

// Doubled returns a pause that was doubled some times, but at most longest.
func Doubled(pause time.Duration, times int, longest time.Duration) time.Duration {
	for ; times > 0 && pause > 0 && pause < longest; times-- {
		pause *= 2
	}
	return min(pause, longest)
}

// Jitter returns between half and one and a half of a pause, so that several nodes do not try again at the same moment.
func Jitter(pause time.Duration) time.Duration { return pause/2 + rand.N(pause) }
