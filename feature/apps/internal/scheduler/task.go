package scheduler

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

const (
	taskTime = time.Hour // the longest that a task may take
)

// forgetTasks deletes old tasks, those of apps that are gone, and the places of tasks that have ended.
func (p *plan) forgetTasks() {
	for app, tasks := range p.Tasks {
		var kept []*state.AppTask
		a := p.Apps[app]
		if a != nil {
			kept = p.TasksOf(a)
		}
		for _, t := range tasks {
			i := slices.Index(kept, t)
			if i < 0 || i < len(kept)-state.KeptTasks && !t.Ended.IsZero() && (a.Before == nil || t != p.TaskBefore(a)) {
				p.ops[t.ID] = append(p.ops[t.ID], state.Tasks.Delete(t.ID, 0))
			}
		}
	}
	for app, places := range p.TaskPlaces {
		for _, place := range places {
			if a := p.Apps[app]; a == nil || p.OpenTask(a) == nil || p.OpenTask(a).ID != place.ID {
				p.remove(place.ID, place)
			}
		}
	}
}

// runTask gives the open task of an app to a host, or stores how it has ended.
func (p *plan) runTask(a *state.App) {
	open := p.OpenTask(a)
	if open == nil {
		return
	}
	t := *open
	switch {
	case p.Stopped[a.Account] != nil && !t.Placed:
		t.Reason = "did not start, because the account is blocked"
	case t.Placed:
		t.Exit, t.Reason = p.outcome(p.Places[t.ID])
	default:
		t.Placed, t.Reason = p.placeTask(a, &t)
	}
	if t.Reason != "" {
		t.Ended = p.Now
	}
	if t.Reason != "" || t.Placed != open.Placed {
		p.ops[a.ID] = append(p.ops[a.ID], state.Tasks.Put(t.ID, t, t.Stored))
	}
}

// placeTask gives a task to a host. If placed is false, reason says why the task has failed, or is "" if the caller should try again.
func (p *plan) placeTask(a *state.App, t *state.AppTask) (placed bool, reason string) {
	h, _ := p.chooseAmong(a, false, p.Left, func(h *state.Host) string {
		if p.Contacts[h.ID].Reported.IsZero() { // it may be paused or too old, and a task gets no second placement
			return "silent"
		}
		return p.unfit(a, h, nil)
	})
	connected := slices.ContainsFunc(p.OfApp[a.ID], func(place *state.Placement) bool { return place.Front && p.Runs(place) })
	switch overdue := p.Now.Sub(t.Asked) > live.SilentAfter && p.Now.Sub(p.Began) > live.SilentAfter; {
	case t.Version != a.Version:
		return false, "did not start, because the app was changed"
	case h == nil && overdue:
		return false, "did not start, because no app host has room for one more replica of the app"
	case !connected && overdue:
		return false, "did not start, because the app has no entry host"
	case h == nil || !connected:
		return false, ""
	}
	place := &state.Placement{ID: t.ID, Once: true, Command: t.Command}
	if err := p.put(a, h, place); err != nil {
		return false, "did not start: " + err.Error()
	}
	return true, ""
}

// outcome returns how the task in a place has ended. The reason is "" while it may still run.
func (p *plan) outcome(place *state.Placement) (exit *int, reason string) {
	const unknown = "; it may have run in part"
	if place == nil || p.Hosts[place.Host] == nil || p.Lost(place.Host) {
		return nil, "has lost its app host" + unknown
	}
	switch report, age := p.LastReport(place), p.Now.Sub(place.Made); {
	case report.State == hostapi.Ended && report.Exit != nil:
		return report.Exit, cmp.Or(report.Reason, fmt.Sprintf("ended with exit code %d", *report.Exit))
	case report.State == hostapi.Ended, report.State == hostapi.Paused, report.State == hostapi.Failed && age > state.FailedAfter:
		return nil, "was not finished: " + cmp.Or(report.Reason, "its app host gives no reason") + unknown
	case age > taskTime:
		return nil, "was ended after an hour" + unknown
	}
	return nil, ""
}

// runBefore takes care of App.Before. Until that has succeeded, the copies of the app stay as they are.
func (p *plan) runBefore(a *state.App) {
	t, r := p.TaskBefore(a), p.Releases[a.ID]
	changed := *a
	switch {
	case t == nil:
		t = &state.AppTask{ID: a.FirstTaskID(), App: a.ID, Command: a.Before.Command, Version: a.Version, Asked: p.Now}
		if p.OpenTask(a) == nil {
			p.ops[a.ID] = append(p.ops[a.ID], state.Tasks.Put(t.ID, *t, nil))
		}
		return
	case t.Succeeded():
		changed.Before = nil
	case t.Ended.IsZero(), r == nil || r.Version < a.First: // still running, or no version to go back to
		return
	default:
		changed.ReturnTo(r)
		changed.Newest, changed.Failed = a.Version, &state.FailedVersion{Version: a.Version, Reason: t.Failure(), Place: t.ID, At: p.Now}
	}
	p.ops[a.ID] = append(p.ops[a.ID], state.Apps.Put(a.ID, changed, a.Stored))
}
