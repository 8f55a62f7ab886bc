// Package schedule does the work that depends on the time, mostly on the leader: it starts and ends blocks at their due times and forgets
// deleted VMs. A majority of the voters' clocks decides what time it is.
package schedule

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/wan"
)

const (
	measureInterval = 30 * time.Second // between measurements on the leader
	stampTrust      = 2 * time.Minute  // how long stamps rely on the last measurement
	readingTrust    = time.Hour        // how long the last reading of a silent voter's clock counts
	// maxDrift is how far the wall clock may drift from the monotonic clock. A larger difference means that somebody has set the wall
	// clock, so earlier measurements are void.
	maxDrift = 500 * time.Millisecond
	// maxDoubt is the largest distance between the bounds of the fleet's time at which commands are still stamped. Time in the replicated
	// state goes back only by fsm.ResetTime, so a clock that is years ahead must not set it while another voter is silent.
	maxDoubt = time.Hour
)

// Clock measures the fleet's time: the latest time that the clocks of a majority of the voters have reached. No single wrong clock can
// change it. The fleet's time is only known within bounds, because answers take time and voters may be silent. Blocks start and end by the
// lower bound. Commands are stamped with the upper bound, and durations count from that stamp. So no block ends before the clocks of a
// majority have reached its end. A Clock is safe for concurrent use.
type Clock struct {
	members func() []fsm.Member
	ask     func(ctx context.Context, node string, q fsm.Query) (fsm.Report, error)

	turn chan struct{} // holds one token during a measurement

	mu        sync.Mutex
	measured  time.Time     // by this node's clock; zero before the first measurement
	reached   time.Duration // lower bound of the fleet's time, relative to this node's clock
	bound     time.Duration // upper bound
	voters    map[string]reading
	failed    bool          // no majority has answered the last measurement
	followed  time.Time     // when the time was last taken from the leader's reply
	offset    time.Duration // how far this node's clock is ahead, according to that reply
	confirmed confirmation
}

// reading says by how much a voter's clock is ahead of this node's, at least and at most.
type reading struct {
	at        time.Time
	low, high time.Duration
}

// NewClock returns a Clock that asks the voters among the members for their time.
func NewClock(members func() []fsm.Member, ask func(context.Context, string, fsm.Query) (fsm.Report, error)) *Clock {
	return &Clock{members: members, ask: ask, turn: make(chan struct{}, 1), voters: map[string]reading{}}
}

// Stamp returns the time for a command: the upper bound of the fleet's time. It measures the clocks first if the last measurement is too
// old. It returns an error if no majority answers, or if the clocks are too far apart to tell which one is right.
func (c *Clock) Stamp(ctx context.Context) (time.Time, error) {
	if !c.fresh(stampTrust) {
		select {
		case c.turn <- struct{}{}:
		case <-ctx.Done():
			return time.Time{}, ctx.Err()
		}
		ok := c.fresh(stampTrust) || c.measure(ctx, time.Time{})
		<-c.turn
		if !ok {
			return time.Time{}, errNoMajority
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.disagreement(); err != nil {
		return time.Time{}, err
	}
	return time.Now().Add(c.bound).UTC(), nil
}

var errNoMajority = errors.New("the clocks of a majority of the voters are not known: they do not answer")

// disagreement returns an error if the bounds of the fleet's time are too far apart for a stamp. The caller holds mu.
func (c *Clock) disagreement() error {
	if doubt := c.bound - c.reached; doubt > maxDoubt {
		return fmt.Errorf("the clocks of the voters that answer are %s apart, and too few voters answer to decide which clock is right: "+
			"set the wrong one (palisade node ls shows the offsets), or bring the silent voters back", doubt.Round(time.Minute))
	}
	return nil
}

// StampError returns the error that Stamp would return, judging by the last measurement. It does not block.
func (c *Clock) StampError() error {
	trusted := c.fresh(stampTrust)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failed && !trusted {
		return errNoMajority
	}
	return c.disagreement()
}

// Now returns a time that a majority of the clocks has reached, by the last measurement.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Add(c.reached).UTC()
}

// Latest returns the upper bound of the fleet's time, by the last measurement. Unlike Stamp, it does not block.
func (c *Clock) Latest() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Add(c.bound).UTC()
}

// Until returns how long it takes until a majority of the clocks reaches t, by the last measurement.
func (c *Clock) Until(t time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Until(t.Add(-c.reached))
}

// offsetTrust is how long Offset relies on the last measurement.
const offsetTrust = 5 * time.Minute

// Offset returns by how much this node's clock is ahead of the median of the voters' clocks. It returns false if the last measurement is
// too old, or if this node's clock was set since.
func (c *Clock) Offset() (time.Duration, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.followed.After(c.measured) && steady(c.followed, time.Now(), offsetTrust) {
		return c.offset, true
	}
	if c.measured.IsZero() || len(c.voters) == 0 || !steady(c.measured, time.Now(), offsetTrust) {
		return 0, false
	}
	return -c.median(), true
}

// median returns by how much the median of the voters' clocks is ahead of this node's. The caller holds mu.
func (c *Clock) median() time.Duration {
	var middles []time.Duration
	for _, r := range c.voters {
		middles = append(middles, (r.low+r.high)/2)
	}
	slices.Sort(middles)
	n := len(middles)
	return (middles[(n-1)/2] + middles[n/2]) / 2
}

// Follow takes the fleet's time from a reply of the leader that has just come, to a call that began at sent. It spares the voters a call
// from every node. Voters ignore it: they may have to stamp commands, and so measure by themselves.
func (c *Clock) Follow(sent time.Time, reply *fsm.Report) {
	now := time.Now()
	voter := slices.ContainsFunc(c.members(), func(m fsm.Member) bool { return m.Self && m.Voter })
	follows := reply.ClockKnown && steady(sent, now, wan.MaxRoundTrip+answerTime) && !voter
	c.confirmByLeader(sent, reply, follows)
	if !follows {
		return
	}
	halfway := sent.Add(now.Sub(sent) / 2).Round(0)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.followed, c.offset = now, halfway.Sub(reply.At)+reply.ClockOffset
}

// followTrust is how long a call of Follow replaces measurements. It covers an election.
const followTrust = 2 * time.Minute

// Refresh measures the clocks unless that was done in the last 30 seconds, or Follow keeps the time. Until the time is first confirmed, it
// always measures. It takes at most wan.CallTimeout, and as long again if another measurement is under way.
func (c *Clock) Refresh(ctx context.Context) {
	c.mu.Lock()
	following, confirmed := steady(c.followed, time.Now(), followTrust), !c.confirmed.at.IsZero()
	c.mu.Unlock()
	if !confirmed || !following && !c.fresh(measureInterval) {
		c.Measure(ctx, time.Time{})
	}
}

// fresh reports whether the last measurement is not older than age, and this node's clock was not set since.
func (c *Clock) fresh(age time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.measured != time.Time{} && steady(c.measured, time.Now(), age)
}

// steady reports whether earlier is not longer ago than age, and the clock was not set in between.
func steady(earlier, now time.Time, age time.Duration) bool {
	passed, shown := now.Sub(earlier), now.Round(0).Sub(earlier.Round(0))
	return passed <= age && (shown-passed).Abs() <= maxDrift
}

// Measure asks the voters for their clocks, and reports whether a majority answered. It returns as soon as the clocks of a majority have
// reached the time given in the parameter enough, unless that is zero, and after wan.CallTimeout at the latest.
func (c *Clock) Measure(ctx context.Context, enough time.Time) bool {
	select {
	case c.turn <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	defer func() { <-c.turn }()
	return c.measure(ctx, enough)
}

func (c *Clock) measure(ctx context.Context, enough time.Time) bool {
	voters := map[string]fsm.Member{}
	for _, m := range c.members() {
		if m.Voter {
			voters[m.ID] = m
		}
	}
	majority, readings := len(voters)/2+1, c.readVoters(ctx, voters, enough)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failed = len(readings) < majority
	if c.failed {
		return false
	}
	c.measured, c.reached = time.Now(), latest(readings, majority, lowerBound)
	for id, r := range c.voters {
		if _, answered := readings[id]; !answered && voters[id].Voter && steady(r.at, c.measured, readingTrust) {
			readings[id] = r
		}
	}
	c.voters = readings
	// A voter without a reading may have any time, so it counts as later than all others.
	c.bound = latest(readings, majority-(len(voters)-len(readings)), upperBound)
	c.confirmByVoters(majority)
	return true
}

// latest returns the latest time that at least n of the clocks have reached, as the difference to this node's clock.
func latest(clocks map[string]reading, n int, of func(reading) time.Duration) time.Duration {
	var sorted []time.Duration
	for _, r := range clocks {
		sorted = append(sorted, of(r))
	}
	slices.Sort(sorted)
	return sorted[len(sorted)-n]
}
