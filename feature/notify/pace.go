package notify

import (
	"fmt"
	"math"
	"slices"
	"time"
)

const (
	// paceShare is the part of a server's measured rate that a slowed channel uses. The rest is room for alerts.
	paceShare = 0.9
	// maxInterval is the slowest pace. It is shorter than the time for which idle connections stay open.
	maxInterval = 45 * time.Second
	// steadyPeriods is for how many of the limit's periods a measured pace is kept. After that it doubles within as many periods, because the
	// limit may be gone, or other programs may have used a part of it.
	steadyPeriods = 10
	maxPeriod     = time.Hour
	// maxCounted bounds the memory of a channel.
	maxCounted = 10_000
)

// pace spreads bulk mail evenly, so that a server's rate limit is not reached again. The zero value sets no limit.
type pace struct {
	next time.Time // of the next bulk mail

	counted  []time.Time   // when the server has let mails pass
	measured time.Time     // when the limit was measured
	period   time.Duration // in which the server counts
	initial  time.Duration // between two mails, right after the measurement
}

func (p *pace) count(now time.Time) {
	p.counted = append(p.counted[max(0, len(p.counted)+1-maxCounted):], now)
}

// measure sets the pace at the end of a pause. Servers don't tell their limits. But the mails that used the limit up, and the time from
// the first of them until the server took another one, give the rate whether it counts by the minute or by the hour.
func (p *pace) measure(paused, now time.Time) {
	if p.measured.After(paused) {
		return
	}
	from := paused.Add(-max(time.Minute, now.Sub(paused)))
	first, _ := slices.BinarySearchFunc(p.counted, from, time.Time.Compare)
	mails := p.counted[first:]
	if len(mails) == 0 { // another program, or the previous leader, has used the limit up
		return
	}
	period := max(time.Second, now.Sub(mails[0]))
	p.initial = min(maxInterval, time.Duration(float64(period)/float64(len(mails))/paceShare))
	p.measured, p.period, p.next = now, min(period, maxPeriod), now
}

func (p *pace) interval(now time.Time) time.Duration {
	if p.initial == 0 {
		return 0
	}
	doublings := max(0, float64(now.Sub(p.measured))/float64(steadyPeriods*p.period)-1)
	return time.Duration(float64(p.initial) / math.Exp2(doublings))
}

// take uses up one mail's time. Alerts take it too, without waiting for it. The sender works in rounds, so the time since its last round
// may be used at once.
func (p *pace) take(now time.Time) {
	if earliest := now.Add(-sendEvery); p.next.Before(earliest) {
		p.next = earliest
	}
	p.next = p.next.Add(p.interval(now))
}

func (p *pace) rate(now time.Time) string {
	return fmt.Sprintf("%.0f mails an hour", float64(time.Hour)/float64(max(time.Millisecond, p.interval(now))))
}
