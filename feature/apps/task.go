package apps

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/fsm"
)

// kindTask is the kind of the objects with an appTask. A task has the same id as the place in which it runs.
const kindTask = "app_task"

const (
	taskTime   = time.Hour // the longest that a task may take
	keptTasks  = 5         // of an app
	maxCommand = 1024      // bytes
)

// appTask is a command that runs once, in a container of its own with the app's image, variables and links.
type appTask struct {
	ID       string `json:"id" doc:"Also for the query place of GET /v1/apps/{name}/logs"`
	revision uint64 `json:"-"`

	App     string    `json:"app"`
	Command []string  `json:"command" nullable:"false"`
	Version int       `json:"version" doc:"Of the app"`
	Asked   time.Time `json:"asked"`
	Placed  bool      `json:"placed,omitempty" doc:"It was given to a host. It is never given to a second one"`
	Ended   time.Time `json:"ended,omitzero"`
	Exit    *int      `json:"exit_code,omitempty" doc:"Missing if the command has not come to its own end; it may have run in part"`
	Reason  string    `json:"reason,omitempty" doc:"How it has ended"`
}

func (t *appTask) succeeded() bool { return t.Exit != nil && *t.Exit == 0 }

// firstTask is a command that must succeed before a version of an app starts.
type firstTask struct {
	Command []string  `json:"command"`
	Asked   time.Time `json:"asked"` // distinguishes it from an earlier request for the same command
}

// firstTaskID returns the id of the task for App.Before. It follows from the version, so that no leader makes a second task. It has the
// app's number, because apps from before tenures all have the same prefix.
func (a *App) firstTaskID() string {
	return fmt.Sprintf("%s%dv%d", a.placePrefix(), a.Number, a.Version)
}

// commandFault says what is wrong with a command, "" if nothing is.
func commandFault(command []string) string {
	switch text := strings.Join(command, " "); {
	case len(command) > 0 && command[0] == "" || strings.ContainsRune(text, 0):
		return "has an empty program, or a zero byte"
	case len(text) > maxCommand:
		return fmt.Sprintf("has more than %d bytes; put it into a script in the image", maxCommand)
	}
	return ""
}

func (c *catalog) readTasks(v *fsm.View) {
	c.tasks = map[string][]*appTask{}
	for o, t := range feature.Objects[appTask](v, kindTask) {
		t.revision = o.Revision
		c.tasks[t.App] = append(c.tasks[t.App], &t)
	}
	for _, tasks := range c.tasks {
		slices.SortStableFunc(tasks, func(a, b *appTask) int { return a.Asked.Compare(b.Asked) })
	}
}

// tasksOf returns the tasks of an app, oldest first, without those of an earlier owner.
func (c *catalog) tasksOf(a *App) []*appTask {
	return slices.DeleteFunc(slices.Clone(c.tasks[a.ID]), func(t *appTask) bool {
		return t.Version < a.First || !strings.HasPrefix(t.ID, a.placePrefix())
	})
}

// openTask returns the task of an app that runs, or is next; nil if there is none. An app runs one task at a time.
func (c *catalog) openTask(a *App) *appTask {
	open := slices.DeleteFunc(c.tasksOf(a), func(t *appTask) bool { return !t.Ended.IsZero() })
	if len(open) == 0 {
		return nil
	}
	return open[max(0, slices.IndexFunc(open, func(t *appTask) bool { return t.Placed }))]
}

// taskBefore returns the task for App.Before, nil if there is none yet.
func (c *catalog) taskBefore(a *App) *appTask {
	if i := slices.IndexFunc(c.tasks[a.ID], func(t *appTask) bool { return t.ID == a.firstTaskID() }); i >= 0 {
		return c.tasks[a.ID][i]
	}
	return nil
}

// forgetTasks deletes old tasks, those of apps that are gone, and the places of tasks that have ended.
func (p *plan) forgetTasks() {
	for app, tasks := range p.tasks {
		var kept []*appTask
		a := p.apps[app]
		if a != nil {
			kept = p.tasksOf(a)
		}
		for _, t := range tasks {
			i := slices.Index(kept, t)
			if i < 0 || i < len(kept)-keptTasks && !t.Ended.IsZero() && (a.Before == nil || t != p.taskBefore(a)) {
				p.ops[t.ID] = append(p.ops[t.ID], fsm.DeleteObject{Kind: kindTask, ID: t.ID})
			}
		}
	}
	for app, places := range p.taskPlaces {
		for _, place := range places {
			if a := p.apps[app]; a == nil || p.openTask(a) == nil || p.openTask(a).ID != place.ID {
				p.remove(place.ID, place)
			}
		}
	}
}

// runTask gives the open task of an app to a host, or stores how it has ended.
func (p *plan) runTask(a *App) {
	open := p.openTask(a)
	if open == nil {
		return
	}
	t := *open
	switch {
	case p.stopped[a.Account] != nil && !t.Placed:
		t.Reason = "did not start, because the account is blocked"
	case t.Placed:
		t.Exit, t.Reason = p.outcome(p.places[t.ID])
	default:
		t.Placed, t.Reason = p.placeTask(a, &t)
	}
	if t.Reason != "" {
		t.Ended = p.now
	}
	if t.Reason != "" || t.Placed != open.Placed {
		p.ops[a.ID] = append(p.ops[a.ID], feature.PutObject(kindTask, t.ID, t, t.revision))
	}
}

// placeTask gives a task to a host. If placed is false, reason says why the task has failed, or is "" if the caller should try again.
func (p *plan) placeTask(a *App, t *appTask) (placed bool, reason string) {
	h, _ := p.chooseAmong(a, false, p.left, func(h *Host) string {
		if !p.contacts[h.ID].supportsTasks() {
			return tooOld
		}
		return p.unfit(a, h, nil)
	})
	connected := slices.ContainsFunc(p.ofApp[a.ID], func(place *Place) bool { return place.Front && p.runs(place) })
	switch overdue := p.now.Sub(t.Asked) > silentAfter && p.now.Sub(p.began) > silentAfter; {
	case t.Version != a.Version:
		return false, "did not start, because the app was changed"
	case h == nil && overdue:
		return false, "did not start, because no host has room for one more copy of the app, and a version that knows tasks"
	case !connected && overdue:
		return false, "did not start, because the app has no front"
	case h == nil || !connected:
		return false, ""
	}
	place := &Place{ID: t.ID, Once: true, Command: t.Command}
	if err := p.put(a, h, place); err != nil {
		return false, "did not start: " + err.Error()
	}
	return true, ""
}

// outcome returns how the task in a place has ended. The reason is "" while it may still run.
func (p *plan) outcome(place *Place) (exit *int, reason string) {
	const unknown = "; it may have run in part"
	if place == nil || p.hosts[place.Host] == nil || p.lost(place.Host) {
		return nil, "has lost its host" + unknown
	}
	switch report, age := p.lastReport(place), p.now.Sub(place.Made); {
	case report.State == hostapi.Ended && report.Exit != nil:
		return report.Exit, cmp.Or(report.Reason, fmt.Sprintf("ended with exit code %d", *report.Exit))
	case report.State == hostapi.Ended, report.State == hostapi.Paused, report.State == hostapi.Failed && age > failedAfter:
		return nil, "was not finished: " + cmp.Or(report.Reason, "its host gives no reason") + unknown
	case age > taskTime:
		return nil, "was ended after an hour" + unknown
	}
	return nil, ""
}

// runBefore takes care of App.Before. Until that has succeeded, the copies of the app stay as they are.
func (p *plan) runBefore(a *App) {
	t, r := p.taskBefore(a), p.releases[a.ID]
	changed := *a
	switch {
	case t == nil:
		t = &appTask{ID: a.firstTaskID(), App: a.ID, Command: a.Before.Command, Version: a.Version, Asked: p.now}
		if p.openTask(a) == nil {
			p.ops[a.ID] = append(p.ops[a.ID], feature.PutObject(kindTask, t.ID, t, 0))
		}
		return
	case t.succeeded():
		changed.Before = nil
	case t.Ended.IsZero(), r == nil || r.Version < a.First: // still running, or no version to go back to
		return
	default:
		changed.returnTo(r)
		changed.Newest, changed.Failed = a.Version, &FailedVersion{Version: a.Version, Reason: t.failure(), Place: t.ID, At: p.now}
	}
	p.ops[a.ID] = append(p.ops[a.ID], feature.PutObject(kindApp, a.ID, changed, a.revision))
}

// failure says why a version does not start after its App.Before task has failed.
func (t *appTask) failure() string { return "the command before it " + t.Reason }
