package notify

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
)

const (
	// staffProbe is the least time between two alerts that try a paused channel. Most rate limits count by the minute, and an alert has to
	// pass within seconds after that minute.
	staffProbe = 4 * time.Second
	// staffLead is how long bulk mail stays behind the staff's alerts, which try a paused channel in each round of the sender.
	staffLead = 2 * sendEvery
	// staleAfter is how long a pause is remembered after it has allowed an attempt that no message has made.
	staleAfter = time.Minute
	// maxUnclear is the number of mails in a row that may fail for unclear reasons before bulk mail pauses.
	maxUnclear = 5
	// singleTime is how long a channel uses only one connection after the server has refused more.
	singleTime = 10 * time.Minute
	// limitAlarmAfter is how long a rate limit may stop bulk mail before that is a problem.
	limitAlarmAfter = 2 * time.Minute
)

// heldError says that a message waits for its channel, through no fault of its own. The channel decides when it is tried again.
type heldError struct {
	reason    string
	until     time.Time // the earliest time of the next attempt
	limited   bool      // the server works, but takes no more for now
	attempted bool      // the server was asked
}

func (e *heldError) Error() string { return e.reason }

// attempt describes a message that is about to use a channel.
type attempt struct {
	bulk  bool
	first bool // no earlier attempt for its recipient has failed
	early bool // it may try a paused channel before the pause is over
	hurry bool // another channel may take it sooner than a slow server
	test  bool // a person waits for the server's answer, so no pause applies

	probe  bool // the channel was paused when it began
	single bool // the channel used only one connection when it began
}

// pause stops a channel's messages, except for one probe at a time. The zero value is no pause.
type pause struct {
	since, next time.Time
	probing     bool
	limited     bool // by a rate limit
	reason      string
}

func (p *pause) active() bool { return !p.since.IsZero() }

func (p *pause) stale(now time.Time) bool { return !p.probing && now.Sub(p.next) > staleAfter }

// extend starts or continues a pause. The time until the next probe grows with its age, but more slowly at a rate limit.
func (p *pause) extend(now time.Time, failure *channel.LaterError, bulk bool) {
	p.since, p.limited, p.reason = cmp.Or(p.since, now), isLimit(failure.Cause), failure.Answer
	age := now.Sub(p.since)
	wait := max(firstPause, age)
	switch {
	case p.limited && bulk:
		wait = max(2*firstPause, age/6)
	case p.limited:
		wait = max(staffProbe, age/15)
	}
	p.next = now.Add(min(maxPause, max(wait, failure.After)))
}

func isLimit(c channel.Cause) bool { return c == channel.RateLimit || c == channel.ConnectionLimit }

func isChannels(c channel.Cause) bool { return c == channel.ChannelDown || isLimit(c) }

func causeOf(err error) channel.Cause {
	if later, ok := errors.AsType[*channel.LaterError](err); ok {
		return later.Cause
	}
	return channel.Unclear
}

// throttle pauses a channel after its failures, and slows bulk mail down after a rate limit. It is safe for concurrent use.
//
// A failure pauses all messages, but staff and bulk mail have their own probes. They have different senders, so the server may go on
// refusing only bulk mail, and that must not lengthen the staff's wait.
type throttle struct {
	mu          sync.Mutex
	staff, bulk pause
	pace        pace
	unclear     int // mails in a row that failed for unclear reasons
	singleUntil time.Time
}

func (t *throttle) pauseOf(a *attempt) *pause {
	if a.bulk {
		return &t.bulk
	}
	return &t.staff
}

// check returns a *heldError if a message has to wait, and otherwise how many of the channel's connections may be used.
func (t *throttle) check(now time.Time, a *attempt, connections int) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if a.single = now.Before(t.singleUntil); a.single {
		connections = 1
	}
	return connections, t.hold(now, a)
}

// begin is like check, for a message that has got a connection. Unless it returns an error, the caller must call end.
func (t *throttle) begin(now time.Time, a *attempt) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.hold(now, a); err != nil {
		return err
	}
	if !a.single && now.Before(t.singleUntil) { // it has got its connection by the former limit
		return &heldError{reason: "the server takes only one connection", limited: true}
	}
	p := t.pauseOf(a)
	a.probe, p.probing = p.active(), p.active()
	if !a.probe {
		t.pace.take(now)
	}
	return nil
}

func (t *throttle) hold(now time.Time, a *attempt) error {
	for _, p := range []*pause{&t.staff, &t.bulk} {
		if p.stale(now) {
			*p = pause{}
		}
	}
	p := t.pauseOf(a)
	switch {
	case a.test:
		return nil
	case a.bulk && t.staff.probing:
		p = &t.staff
	case p.probing, now.Before(p.next) && !a.early:
	case a.bulk && now.Before(t.pace.next):
		return &heldError{reason: "slowed down to " + t.pace.rate(now) + " by the server's rate limit", until: t.pace.next, limited: true}
	default:
		return nil
	}
	return &heldError{reason: "paused after: " + p.reason, until: p.next, limited: p.limited}
}

// end learns from the outcome of an attempt. failure is nil if the server has accepted the message, or has objected only to its recipient.
func (t *throttle) end(now time.Time, a *attempt, failure *channel.LaterError) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.pauseOf(a)
	if a.probe {
		p.probing = false
	}
	switch {
	case failure == nil:
		t.unclear = 0
		if a.probe {
			t.resume(now, a.bulk)
		}
		t.pace.count(now)
	case failure.Cause == channel.ConnectionLimit && !a.single:
		t.singleUntil = now.Add(singleTime)
	case p.active() && !a.probe: // it began before the pause, and says nothing new
	case isChannels(failure.Cause):
		t.fail(now, failure, a.bulk)
	case a.bulk && a.first: // retries don't count, or a single bad address could pause all mails
		t.unclear++
		if t.unclear >= maxUnclear {
			t.bulk.extend(now, failure, true)
		}
	}
}

func (t *throttle) fail(now time.Time, failure *channel.LaterError, bulk bool) {
	if bulk && t.bulk.active() {
		t.bulk.extend(now, failure, true)
		return
	}
	t.staff.extend(now, failure, false)
	t.bulk.extend(now, failure, true)
	if behind := t.staff.next.Add(staffLead); t.bulk.next.Before(behind) {
		t.bulk.next = behind
	}
}

// resume ends a pause after a successful probe. If that was an alert, bulk mail still has to pass its own probe.
func (t *throttle) resume(now time.Time, bulk bool) {
	if t.bulk.limited {
		t.pace.measure(t.bulk.since, now)
	}
	t.staff = pause{}
	if bulk {
		t.bulk = pause{}
	} else if t.bulk.active() {
		t.bulk.next = now.Add(staffLead)
	}
}

// hurry brings the next probes forward, because somebody may have corrected what was wrong.
func (t *throttle) hurry(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.staff.active() {
		t.staff.next = now
	}
	if t.bulk.active() {
		t.bulk.next = now.Add(staffLead)
	}
}

// describe says what delays bulk mail, or returns "". stopped is true if that is a pause that has lasted long enough to be a problem.
func (t *throttle) describe(now time.Time) (text string, stopped bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	since := t.bulk.since.UTC().Format(problemTime)
	switch {
	case !t.bulk.stale(now) && t.bulk.limited:
		return "has been paused by its server's rate limit since " + since, now.Sub(t.bulk.since) >= limitAlarmAfter
	case !t.bulk.stale(now):
		return "has been paused by failures since " + since, now.Sub(t.bulk.since) >= alarmAfter
	case t.pace.interval(now) > sendEvery/customerLanes:
		return "is slowed down to " + t.pace.rate(now) + " by its server's rate limit", false
	}
	return "", false
}
