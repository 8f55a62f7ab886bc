package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/text"
)

type taskCmd struct {
	Name    string   `arg:"" help:"App."`
	Command []string `arg:"" optional:"" help:"After --: the program and its arguments."`
	Cancel  bool     `help:"End the task that runs, instead of starting one."`
}

func (c *taskCmd) Run(ctx context.Context, t console.Terminal, typed console.Arguments) error {
	path, command := appPath(c.Name)+"/tasks", afterDashes(typed)
	switch {
	case c.Cancel && len(c.Command) == 0:
		return t.Send(ctx, http.MethodDelete, path, nil, nil)
	case c.Cancel || len(command) == 0 || len(command) != len(c.Command):
		return fmt.Errorf("give either --cancel or a command, as in: palisade app task %s -- php migrate.php", c.Name)
	}
	var task state.AppTask
	if err := t.Send(ctx, http.MethodPost, path, apitypes.TaskRequest{Command: command}, &task); err != nil {
		return err
	}
	if err := followTask(ctx, t, &task); err != nil {
		return fmt.Errorf(`%w; the task may go on, see "palisade app show %s"`, err, c.Name)
	}
	if t.JSON() {
		if err := t.PrintJSON(task); err != nil {
			return err
		}
	}
	switch failed := errors.New("the task " + task.Reason); {
	case task.Succeeded():
		return nil
	case task.Exit == nil:
		return failed
	default:
		return taskError{failed, *task.Exit}
	}
}

// followTask prints the output of a task until it has ended, and keeps task up to date.
func followTask(ctx context.Context, t console.Terminal, task *state.AppTask) error {
	r := logReader{t: t, app: task.App, place: task.ID, printed: map[string]uint64{}}
	for listed := false; task.Ended.IsZero(); {
		if !loop.Sleep(ctx, followEvery) {
			return ctx.Err()
		}
		var status apitypes.AppStatus
		if err := t.Get(ctx, appPath(task.App), nil, &status); err != nil {
			return err
		}
		i := slices.IndexFunc(status.Tasks, func(other state.AppTask) bool { return other.ID == task.ID })
		if i < 0 && listed {
			return errors.New("the app has lost its tasks")
		} else if listed = i >= 0; listed {
			*task = status.Tasks[i]
		}
		lines, err := r.read(ctx, 0) // after the status: the fleet has all lines before it learns of the end
		if err != nil {
			return err
		}
		for _, l := range lines.Items {
			if t.JSON() {
				t.Note("%s\n", l.Text)
			} else if err := t.PrintText(l.Text + "\n"); err != nil {
				return err
			}
		}
	}
	return nil
}

// taskError ends the program with the exit code of a task.
type taskError struct {
	error
	code int
}

func (e taskError) Unwrap() error { return e.error }

// CommandExitCode returns the exit code of the task.
func (e taskError) CommandExitCode() int {
	if e.code < 1 || e.code > 255 { // the host has reported nonsense, which must not look like success
		return 1
	}
	return e.code
}

// afterDashes returns the words after "--", nil if there is none.
func afterDashes(typed console.Arguments) []string {
	if i := slices.Index(typed, "--"); i >= 0 {
		return typed[i+1:]
	}
	return nil
}

var commandWord = regexp.MustCompile(`^\s*(?:'([^']*)'|"([^"$\\]*)"|([^\s'"&|;<>$*\\]+))(?:\s+|$)`)

// splitCommand divides a command into words, which may be in quotes. It refuses what only a shell would understand.
func splitCommand(command string) (words []string, _ error) {
	for rest := command; rest != ""; {
		word := commandWord.FindStringSubmatch(rest)
		if word == nil {
			return nil, errors.New(`--before runs no shell; if it needs one, write --before "sh -c '…'"`)
		}
		words, rest = append(words, word[1]+word[2]+word[3]), rest[len(word[0]):]
	}
	return words, nil
}

func showTasks(t console.Terminal, tasks []state.AppTask) error {
	if len(tasks) == 0 {
		return nil
	}
	var rows [][]string
	for _, task := range tasks {
		rows = append(rows, []string{task.ID, text.Time(task.Asked), strconv.Itoa(task.Version), strings.Join(task.Command, " "),
			cmp.Or(task.Reason, "has not ended yet")})
	}
	if err := t.PrintText("\n"); err != nil {
		return err
	}
	return t.PrintTable([]string{"TASK", "ASKED", "VERSION", "COMMAND", "RESULT"}, rows)
}
