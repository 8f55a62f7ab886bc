package schedule

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/wan"
)

// answerTime is how long a voter on a LAN may take to answer.
const answerTime = 250 * time.Millisecond

func lowerBound(r reading) time.Duration { return r.low }
func upperBound(r reading) time.Duration { return r.high }

// readVoters returns the readings of the voters that answer; see Measure for enough. After answerTime it waits only for living voters, and
// only until a majority agrees. So a distant voter is heard when it is needed, and a hung one delays nothing.
func (c *Clock) readVoters(ctx context.Context, voters map[string]fsm.Member, enough time.Time) map[string]reading {
	type answer struct {
		id      string
		reading reading
		err     error
	}
	ctx, cancel := context.WithTimeout(ctx, wan.CallTimeout)
	defer cancel()
	readings, pending, answers := map[string]reading{}, map[string]fsm.Member{}, make(chan answer, len(voters))
	for id, m := range voters {
		if m.Self {
			readings[id] = reading{at: time.Now()}
			continue
		}
		pending[id] = m
		go func() {
			r, err := c.readPrecisely(ctx, m)
			answers <- answer{id, r, err}
		}()
	}
	majority, overdue, timer := len(voters)/2+1, false, time.After(answerTime)
	for len(pending) > 0 {
		quorate := len(readings) >= majority
		if quorate && !enough.IsZero() && time.Until(enough) <= latest(readings, majority, lowerBound) {
			break
		}
		expected := slices.ContainsFunc(slices.Collect(maps.Values(pending)), func(m fsm.Member) bool { return m.Alive })
		if overdue && (!expected || quorate && agree(readings)) {
			break
		}
		select {
		case <-timer:
			overdue = true
		case a := <-answers:
			delete(pending, a.id)
			if a.err == nil {
				readings[a.id] = a.reading
			}
		}
	}
	return readings
}

// agree reports whether all clocks may show about the same time.
func agree(readings map[string]reading) bool {
	return latest(readings, 1, lowerBound)-latest(readings, len(readings), upperBound) <= maxDrift
}

// readPrecisely reads a voter's clock, and does so again if a new connection or a lost packet has delayed the answer. The error of such a
// reading can exceed a second.
func (c *Clock) readPrecisely(ctx context.Context, voter fsm.Member) (reading, error) {
	r, err := c.read(ctx, voter.ID)
	if err == nil && r.high-r.low > voter.RoundTrip+answerTime {
		if second, err := c.read(ctx, voter.ID); err == nil && second.high-second.low < r.high-r.low {
			return second, nil
		}
	}
	return r, err
}

func (c *Clock) read(ctx context.Context, voter string) (reading, error) {
	sent := time.Now()
	report, err := c.ask(ctx, voter, fsm.Query{})
	now, theirs := time.Now(), report.At.Round(0) // the voter read its clock between sent and now
	return reading{at: now, low: theirs.Sub(now.Round(0)), high: theirs.Sub(sent.Round(0))}, err
}
