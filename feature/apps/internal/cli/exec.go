package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"
	"unicode"

	"golang.org/x/term"
	"golang.org/x/text/runes"
	"golang.org/x/text/transform"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/execstream"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/feature/apps/internal/tarball"
	"github.com/palisade/palisade/internal/loop"
)

type execCmd struct {
	Name    string   `arg:"" help:"App."`
	Command []string `arg:"" optional:"" help:"After --: the program and its arguments."`
	Replica string   `placeholder:"ID" help:"One of the replicas that app show lists; by default any that runs."`
}

func (c *execCmd) Run(ctx context.Context, t feature.Terminal, typed feature.Arguments) error {
	path, command := appPath(c.Name)+"/execs", afterDashes(typed)
	if len(command) == 0 || len(command) != len(c.Command) {
		return fmt.Errorf("give a command after --, as in: palisade app exec %s -- ls /data", c.Name)
	}
	var e state.AppExec
	if err := t.Send(ctx, http.MethodPost, path, apitypes.ExecRequest{Command: command, Replica: c.Replica}, &e); err != nil {
		return err
	}
	path += "/" + e.ID
	if err := awaitExec(ctx, t, path, &e); err != nil {
		return err
	}
	if e.Exit == nil {
		return fmt.Errorf("the command was not finished, and may have run in part: %s", e.Reason)
	}
	stdout := os.Stdout
	if t.JSON() {
		stdout = os.Stderr
	}
	if err := tarball.Pipe(func(w io.Writer) error { return t.Download(ctx, path+"/output", w) }, func(r io.Reader) error {
		return execstream.Split(r, rawUnlessTerminal(stdout), rawUnlessTerminal(os.Stderr))
	}); err != nil {
		return fmt.Errorf("the command ended with exit code %d, but its output is incomplete: %w", *e.Exit, err)
	}
	if t.JSON() {
		if err := t.PrintJSON(e); err != nil {
			return err
		}
	}
	if *e.Exit != 0 {
		return taskError{fmt.Errorf("the command ended with exit code %d", *e.Exit), *e.Exit}
	}
	return nil
}

// awaitExec updates e until it has ended. If the user interrupts the wait, the command is killed.
func awaitExec(ctx context.Context, t feature.Terminal, path string, e *state.AppExec) (err error) {
	pause := loop.Backoff{First: askEvery, Longest: time.Second}
	for err == nil && e.Ended.IsZero() && loop.Sleep(ctx, pause.Next()) {
		err = t.Get(ctx, path, nil, e)
	}
	if ctx.Err() != nil {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		if err = t.Send(cleanup, http.MethodDelete, path, nil, nil); err == nil {
			return errors.New("the command was cancelled, and may have run in part")
		}
	}
	if err != nil {
		return fmt.Errorf("%w; the command may go on", err)
	}
	return nil
}

// rawUnlessTerminal passes every byte to a file or pipe. A terminal gets no control characters, because the output comes from somebody
// else's machine.
func rawUnlessTerminal(f *os.File) io.Writer {
	if !term.IsTerminal(int(f.Fd())) {
		return f
	}
	return transform.NewWriter(f, runes.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return unicode.ReplacementChar
		}
		return r
	}))
}
