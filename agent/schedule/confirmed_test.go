package schedule

import (
	"context"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestOnlyAMajorityConfirmsTheTime(t *testing.T) {
	bubble(t, func(t *testing.T, f *clockFleet, ctx context.Context) {
		const year = 365 * 24 * time.Hour
		c := f.clock("n1")
		want := func(when string, confirmed bool) {
			t.Helper()
			c.Refresh(ctx)
			if now, ok := c.Confirmed(); ok != confirmed || ok && time.Until(now).Abs() > time.Second {
				t.Errorf("%s, the time is %v, %t", when, now, ok)
			}
		}
		f.set(func() { f.offsets["n2"], f.dead["n3"] = 2*year, true })
		want("with one right and one wrong clock", false)
		c.Follow(time.Now(), &fsm.Report{At: time.Now(), ClockKnown: true, ClockOffset: -year})
		want("after the reply of a leader that has the same doubt", false)
		f.set(func() { f.dead["n3"] = false })
		want("with two right clocks", true)
		f.set(func() { f.dead["n3"] = true })
		time.Sleep(2 * readingTrust)
		want("long after the majority was lost", true)

		c = f.clock("n1")
		c.Follow(time.Now(), &fsm.Report{At: time.Now()})
		want("after the reply of a leader that has not measured its clock", false)
		c.Follow(time.Now().Add(-measureInterval-time.Second), &fsm.Report{At: time.Now(), ClockKnown: true})
		want("after a reply that took too long to tell the time", false)
		c.Follow(time.Now().Add(-time.Second), &fsm.Report{At: time.Now(), ClockKnown: true})
		want("after a slow reply of the leader", true)
	})
}
