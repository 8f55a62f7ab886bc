package syncstate

import (
	"slices"
	"time"
)

const (
	// sampleEvery is the shortest time between two recorded runs, so that a frequent sync that changes nothing rarely writes to the log.
	// It lies between two minutes, so that the jitter of a cron job does not decide which of its runs is recorded.
	sampleEvery = 14*time.Minute + 30*time.Second
	// maxJitter is how much the gaps of a cron job differ. Runs by hand are rarely that even.
	maxJitter = 2 * time.Minute
	// regularGaps is how many similar gaps between runs show that a cron job makes them.
	regularGaps = 3
	// keptRuns covers a week of daily runs, so that the pause of a job that skips weekends is learned.
	keptRuns = 8
	// firstInterval is assumed for a billing module until its runs show their interval.
	firstInterval = 24 * time.Hour
)

// Schedule is what the fleet has learned about when a sync runs.
type Schedule struct {
	Runs []time.Time `json:"runs,omitempty"` // oldest first
	// Interval is the longest usual gap between recorded runs. It is zero unless the sync is regular.
	Interval time.Duration `json:"interval,omitempty"`
}

// Last returns the time of the last recorded run. The sync may have run again within the next 15 minutes.
func (s *Schedule) Last() time.Time {
	if len(s.Runs) == 0 {
		return time.Time{}
	}
	return s.Runs[len(s.Runs)-1]
}

// Record notes a run, and reports whether the schedule has changed and must be stored.
func (s *Schedule) Record(now time.Time) bool {
	switch since := now.Sub(s.Last()); {
	case since.Abs() < sampleEvery:
		return false
	case since < 0: // a clock was wrong
		s.Runs = nil
	}
	s.Runs = append(s.Runs[max(0, len(s.Runs)+1-keptRuns):], now.UTC().Truncate(time.Second))
	gaps := s.gaps()
	if len(gaps) < regularGaps {
		return true
	}
	recent := gaps[len(gaps)-regularGaps:]
	if s.Interval > 0 || slices.Max(recent)-slices.Min(recent) <= maxJitter {
		s.Interval = slices.Max(gaps)
	}
	return true
}

func (s *Schedule) gaps() (gaps []time.Duration) {
	for i := 1; i < len(s.Runs); i++ {
		gaps = append(gaps, s.Runs[i].Sub(s.Runs[i-1]))
	}
	return gaps
}

// KeepsSchedule reports whether the sync has shown a rhythm, and has not missed a run yet. Two similar gaps in a row are enough, because
// it is safer to take runs by hand for a cron job than the reverse.
func (r *Run) KeepsSchedule(now time.Time) bool {
	longestPause, regular := r.Schedule.rhythm()
	return regular && now.Sub(r.LastRun()) <= longestPause
}

// rhythm reports whether the recorded runs have two similar gaps in a row, and how long the sync may then pause.
func (s *Schedule) rhythm() (longestPause time.Duration, regular bool) {
	const randomDelay = 10 // timers may delay a run by up to this part of their interval
	gaps := s.gaps()
	for i := 1; i < len(gaps); i++ {
		if jitter := max(maxJitter, gaps[i]/randomDelay); (gaps[i] - gaps[i-1]).Abs() <= jitter {
			return slices.Max(gaps) + jitter, true
		}
	}
	return 0, false
}

// Expect marks a sync as regular before its runs show that.
func (s *Schedule) Expect() {
	if s.Interval == 0 {
		s.Interval = firstInterval
	}
}

// Due returns when the sync counts as stopped unless it runs again, or zero if it is not regular. One run may fail.
func (s *Schedule) Due() time.Time {
	if s.Interval == 0 {
		return time.Time{}
	}
	return s.Last().Add(2*s.Interval + sampleEvery)
}
