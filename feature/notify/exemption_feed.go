package notify

import (
	"time"

	"github.com/palisade/palisade/fsm"
)

const (
	maxReminderLead = 24 * time.Hour
	// minRemindedLength is the length of the shortest exemption that has a reminder.
	minRemindedLength = time.Hour
	remindEvery       = time.Minute
)

// exemptionFeed finds the starts, reminders and ends of exemptions for the decider.
type exemptionFeed struct {
	previous *fsm.View // the state before the next events; nil until a new leader has caught up
	reminded time.Time // reminders that were due up to this time have been found
	// changed is set if an exemption has changed since the progress was written. The next leader could not tell whether that moved its end.
	changed bool
}

// exemptionChange is something to announce about an exemption.
type exemptionChange struct {
	*fsm.Exemption

	event string
	at    time.Time
	index uint64
	by    string
	moved bool // it has a new end
}

// reminder returns the change that warns of an exemption's end, and whether that is due.
func reminder(e *fsm.Exemption, now time.Time) (c exemptionChange, due bool) {
	length := e.EndsAt.Sub(e.CreatedAt)
	c = exemptionChange{Exemption: e, event: exemptionEnding, at: e.EndsAt.Add(-min(maxReminderLead, length/3)), by: e.Actor}
	return c, length >= minRemindedLength && !c.at.After(now) && e.EndsAt.After(now)
}

// reminders returns the reminders that have become due.
func (f *exemptionFeed) reminders(view *fsm.View, now time.Time) (all []exemptionChange) {
	if f.reminded.Sub(now) > time.Hour { // a clock was far ahead
		f.reminded = now.UTC()
	}
	elapsed := now.Sub(f.reminded)
	if elapsed < 0 || elapsed < remindEvery && !f.changed {
		return nil
	}
	for e := range view.Exemptions() {
		if c, due := reminder(e, now); due && c.at.After(f.reminded) {
			all = append(all, c)
		}
	}
	f.reminded = now.UTC()
	return all
}

// changes returns what is news in some events of the change feed. view is the state after them.
func (f *exemptionFeed) changes(view *fsm.View, feed []*fsm.Event) (all []exemptionChange) {
	latest := map[string]*fsm.Exemption{}
	for _, event := range feed {
		e := event.Exemption
		if e == nil {
			continue
		}
		old := latest[e.ID]
		if old == nil && f.previous != nil {
			old, _ = f.previous.Exemption(e.ID)
		}
		latest[e.ID] = e
		c := exemptionChange{Exemption: e, event: exemptionGranted, at: event.Time, index: event.Index, by: event.Actor}
		if event.Type == fsm.EventExemptionChanged {
			f.changed, c.moved = true, old == nil || !old.EndsAt.Equal(e.EndsAt)
		}
		current, exists := view.Exemption(e.ID)
		switch {
		case event.Type == fsm.EventExemptionEnded:
			c.event = exemptionEnded
			if !e.EndsAt.IsZero() && !e.EndsAt.After(c.at) { // the leader has only removed it
				c.by = e.Actor
			}
			all = append(all, c)
		case !exists || !current.EndsAt.Equal(e.EndsAt): // the promise is out of date, and a later event says so
		case event.Type == fsm.EventExemptionGranted, c.moved:
			all = append(all, c)
		}
	}
	f.previous = view
	return all
}

// missedEvents stands in for events that the change feed has lost. It compares the state with the previous one, if there is one.
func (f *exemptionFeed) missedEvents(view *fsm.View) (feed []*fsm.Event) {
	if f.previous == nil || f.previous.Index() > view.Index() {
		return nil
	}
	for e := range view.Exemptions() {
		event := &fsm.Event{Type: fsm.EventExemptionGranted, Exemption: e, Index: e.Revision, Time: e.CreatedAt, Actor: e.Actor}
		if _, existed := f.previous.Exemption(e.ID); existed {
			event.Type, event.Time = fsm.EventExemptionChanged, view.Time()
		}
		imported := event.Time.Before(f.previous.Time())
		if e.Revision > f.previous.Index() && !imported {
			feed = append(feed, event)
		}
	}
	for e := range f.previous.Exemptions() {
		if _, exists := view.Exemption(e.ID); !exists {
			feed = append(feed, &fsm.Event{Type: fsm.EventExemptionEnded, Exemption: e, Index: view.Index(), Time: view.Time(), Actor: e.Actor})
		}
	}
	return feed
}
