package state

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
)

// KeptTasks is how many ended tasks of an app are kept.
const KeptTasks = 5

const maxCommand = 1024 // bytes

// AppTask is a command that runs once, in a container of its own with the app's image, variables and links.
type AppTask struct {
	ID     string      `json:"id" doc:"Also for the query place of GET /v1/apps/{name}/logs"`
	Stored *fsm.Object `json:"-"` // from which it was read; nil if it is new

	App     string    `json:"app"`
	Command []string  `json:"command" nullable:"false"`
	Version int       `json:"version" doc:"Of the app"`
	Asked   time.Time `json:"asked"`
	Placed  bool      `json:"placed,omitempty" doc:"It was given to a host. It is never given to a second one"`
	Ended   time.Time `json:"ended,omitzero"`
	Exit    *int      `json:"exit_code,omitempty" doc:"Missing if the command has not come to its own end; it may have run in part"`
	Reason  string    `json:"reason,omitempty" doc:"How it has ended"`
}

// Succeeded reports whether the command has ended with exit code 0.
func (t *AppTask) Succeeded() bool { return t.Exit != nil && *t.Exit == 0 }

// Failure says why a version does not start after its App.Before task has failed.
func (t *AppTask) Failure() string { return "the command before it " + t.Reason }

// FirstTask is a command that must succeed before a version of an app starts.
type FirstTask struct {
	Command []string  `json:"command"`
	Asked   time.Time `json:"asked"` // distinguishes it from an earlier request for the same command
}

// FirstTaskID returns the id of the task for App.Before. It follows from the version, so that no leader makes a second task. It has the
// app's number, because apps from before tenures all have the same prefix.
func (a *App) FirstTaskID() string {
	return fmt.Sprintf("%s%dv%d", a.PlacePrefix(), a.Number, a.Version)
}

// CommandFault says what is wrong with a command, "" if nothing is.
func CommandFault(command []string) string {
	switch text := strings.Join(command, " "); {
	case len(command) > 0 && command[0] == "" || strings.ContainsRune(text, 0):
		return "has an empty program, or a zero byte"
	case len(text) > maxCommand:
		return fmt.Sprintf("has more than %d bytes; put it into a script in the image", maxCommand)
	}
	return ""
}

// TasksOf returns the tasks of an app, oldest first, without those of an earlier owner.
func (c *Catalog) TasksOf(a *App) []*AppTask {
	return slices.DeleteFunc(slices.Clone(c.Tasks[a.ID]), func(t *AppTask) bool {
		return t.Version < a.First || !strings.HasPrefix(t.ID, a.PlacePrefix())
	})
}

// OpenTask returns the task of an app that runs, or is next; nil if there is none. An app runs one task at a time.
func (c *Catalog) OpenTask(a *App) *AppTask {
	open := slices.DeleteFunc(c.TasksOf(a), func(t *AppTask) bool { return !t.Ended.IsZero() })
	if len(open) == 0 {
		return nil
	}
	return open[max(0, slices.IndexFunc(open, func(t *AppTask) bool { return t.Placed }))]
}

// TaskBefore returns the task for App.Before, nil if there is none yet.
func (c *Catalog) TaskBefore(a *App) *AppTask {
	if i := slices.IndexFunc(c.Tasks[a.ID], func(t *AppTask) bool { return t.ID == a.FirstTaskID() }); i >= 0 {
		return c.Tasks[a.ID][i]
	}
	return nil
}
