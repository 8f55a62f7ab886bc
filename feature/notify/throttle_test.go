package notify

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
)

func TestThePaceFollowsTheLimit(t *testing.T) {
	start := time.Now()
	for name, c := range map[string]struct {
		mails       int
		pause, want time.Duration
	}{
		"by the minute": {60, time.Minute, time.Second * 10 / 9},
		"by the hour":   {400, time.Hour, 10 * time.Second},
		"by the day":    {500, 24 * time.Hour, maxInterval},
		"not by us":     {0, time.Minute, 0},
	} {
		var p pace
		p.count(start.Add(-48 * time.Hour))
		for range c.mails {
			p.count(start)
		}
		end := start.Add(c.pause)
		p.measure(start, end)
		p.measure(start, end.Add(time.Minute)) // by a second probe of the same pause
		steady := steadyPeriods * min(c.pause, maxPeriod)
		for after, want := range map[time.Duration]time.Duration{0: c.want, steady: c.want, 3 * steady: c.want / 4} {
			if got := p.interval(end.Add(after)); (got - want).Abs() > time.Millisecond {
				t.Errorf("%s: after %s, a mail every %s, want %s", name, after, got, want)
			}
		}
	}
}

func TestAPausedChannelHasOneProbeAtATime(t *testing.T) {
	var th throttle
	now, down := time.Now(), &channel.LaterError{Cause: channel.ChannelDown}
	begin := func(a attempt, want bool) *attempt {
		t.Helper()
		if err := th.begin(now, &a); (err == nil) != want {
			t.Fatalf("%+v: %v", a, err)
		}
		return &a
	}
	failing, late := begin(attempt{}, true), begin(attempt{}, true)
	th.end(now, failing, down)
	th.end(now, late, nil) // it began before the pause
	begin(attempt{}, false)

	now = now.Add(30 * time.Second)
	probe := begin(attempt{}, true)
	now = now.Add(5 * time.Minute) // the server hangs
	begin(attempt{early: true}, false)
	begin(attempt{bulk: true}, false)
	th.end(now, probe, down)

	now = now.Add(time.Hour)
	if text, _ := th.describe(now); text != "" {
		t.Errorf("a channel that nobody has used for an hour %s", text)
	}
	th.end(now, begin(attempt{}, true), down)
	if wait := th.staff.next.Sub(now); wait != firstPause {
		t.Errorf("a new failure pauses it for %s", wait)
	}
}

func TestAlertsUseUpThePaceWithoutWaitingForIt(t *testing.T) {
	now := time.Now()
	th := throttle{pace: pace{measured: now, next: now, period: time.Minute, initial: time.Second}}
	for range 3 {
		if err := th.begin(now, &attempt{}); err != nil {
			t.Fatal(err)
		}
	}
	if held := asHeld(th.begin(now, &attempt{bulk: true})); held == nil || held.until.Sub(now) != 3*time.Second {
		t.Errorf("after three alerts, bulk mail gets %+v", held)
	}
}

func TestWhichOutcomesPauseAChannel(t *testing.T) {
	var (
		down, unclear = &channel.LaterError{Cause: channel.ChannelDown}, &channel.LaterError{}
		mail, alert   = attempt{bulk: true, first: true}, attempt{first: true}
	)
	type outcomes = []*channel.LaterError
	for name, c := range map[string]struct {
		attempt     attempt
		outcomes    outcomes
		staff, bulk bool
	}{
		"a failed alert":               {alert, outcomes{down}, true, true},
		"a failed mail":                {mail, outcomes{down}, true, true},
		"a failed probe for bulk mail": {mail, outcomes{unclear, unclear, unclear, unclear, unclear, down}, false, true},
		"a probe that passes":          {mail, outcomes{down, nil}, false, false},
		"an alert that passes":         {alert, outcomes{down, nil}, false, true},
		"unclear failures of alerts":   {alert, outcomes{unclear, unclear, unclear, unclear, unclear}, false, false},
		"scattered unclear failures":   {mail, outcomes{unclear, unclear, unclear, nil, unclear, unclear}, false, false},
	} {
		var th throttle
		now := time.Now()
		for _, outcome := range c.outcomes {
			now = now.Add(10 * time.Second)
			a := c.attempt
			if err := th.begin(now, &a); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			th.end(now, &a, outcome)
		}
		if th.staff.active() != c.staff || th.bulk.active() != c.bulk {
			t.Errorf("%s: alerts are paused: %t, bulk mail: %t", name, th.staff.active(), th.bulk.active())
		}
	}
}

// failingChannel answers each message with an error.
type failingChannel struct{ err error }

func (c failingChannel) Send(context.Context, channel.Message) (string, error) { return "", c.err }

func TestWhatEndsAPause(t *testing.T) {
	stopped, stop := context.WithCancel(t.Context())
	stop()
	for name, c := range map[string]struct {
		ctx   context.Context
		err   error
		ended bool
	}{
		"a delivery":             {t.Context(), nil, true},
		"a dead domain":          {t.Context(), &channel.LaterError{Cause: channel.BadRecipient}, true},
		"an unknown recipient":   {t.Context(), &channel.RefusedError{}, true},
		"a refused text":         {t.Context(), &channel.RefusedError{Reaction: channel.GoOn}, false},
		"an attempt that we end": {stopped, &channel.LaterError{Cause: channel.ChannelDown}, false},
	} {
		now, state := time.Now(), &channelState{freed: make(chan struct{})}
		state.throttle.staff = pause{since: now, next: now}
		limited := limitedChannel{channel: failingChannel{c.err}, state: state, limit: 1, now: time.Now}
		_, _ = limited.Send(c.ctx, channel.Message{}) // it returns c.err
		if p := state.throttle.staff; p.active() == c.ended || p.next.After(now) {
			t.Errorf("after %s, the pause is %+v", name, p)
		}
	}
}

func TestTheFailuresOfSeveralChannels(t *testing.T) {
	now := time.Now()
	soon, late := &heldError{until: now}, &heldError{until: now.Add(time.Hour)}
	down, dead := &channel.LaterError{Cause: channel.ChannelDown}, &channel.LaterError{Cause: channel.BadRecipient}
	for _, both := range [][]error{{soon, late}, {late, soon}} {
		if held := asHeld(combine(both)); held == nil || !held.until.Equal(now) || held.attempted {
			t.Errorf("two paused channels: %+v", held)
		}
	}
	if held := asHeld(combine([]error{down, late})); held == nil || !held.attempted {
		t.Errorf("a failing and a paused channel: %+v", held)
	}
	if err := combine([]error{late, dead}); causeOf(err) != channel.BadRecipient {
		t.Errorf("a paused channel and a dead domain: %#v", err)
	}
	if err := combine([]error{errors.New("timeout"), dead}); asHeld(err) != nil || causeOf(err) != channel.Unclear {
		t.Errorf("an unclear failure and a dead domain: %#v", err)
	}
}
