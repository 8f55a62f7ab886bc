package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"time"
	"unicode"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
	"golang.org/x/text/runes"
	"golang.org/x/text/transform"

	"github.com/palisade/palisade/apphost/execstream"
	"github.com/palisade/palisade/apphost/tarball"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
)

type execCmd struct {
	Name    string   `arg:"" help:"App."`
	Command []string `arg:"" optional:"" help:"After --: the program and its arguments."`
	Replica string   `placeholder:"ID" help:"One of the replicas that app show lists; by default any that runs."`
	User    string   `short:"u" placeholder:"USER[:GROUP]" help:"Name or id of the user to run it as; by default that of the replica."`
	Stdin   bool     `short:"i" help:"Pass standard input to the command, up to 4GiB. The command starts once all of it is uploaded."`
}

func (c *execCmd) Run(ctx context.Context, t console.Terminal, typed console.Arguments) error {
	path, command := appPath(c.Name)+"/execs", afterDashes(typed)
	if len(command) == 0 || len(command) != len(c.Command) {
		return fmt.Errorf("give a command after --, as in: palisade app exec %s -- ls /data", c.Name)
	}
	e, err := c.start(ctx, t, command, os.Stdin)
	if err != nil {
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

func (c *execCmd) start(ctx context.Context, t console.Terminal, command []string, stdin *os.File) (e state.AppExec, err error) {
	var size int64 // 0 for a pipe
	if info, err := stdin.Stat(); err == nil && info.Mode().IsRegular() {
		size = info.Size()
	}
	switch {
	case !c.Stdin:
		request := apitypes.ExecRequest{Command: command, Replica: c.Replica, User: c.User}
		err = t.Send(ctx, http.MethodPost, appPath(c.Name)+"/execs", request, &e)
		if size > 0 || pipeHasData(stdin) { // after the request, so that a pipe's writer has had time to begin
			t.Note("Warning: the command does not get the data on standard input. To pass it on, add -i.\n")
		}
		return e, err
	case term.IsTerminal(int(stdin.Fd())):
		return e, fmt.Errorf("-i takes a file or a pipe, not a terminal: palisade app exec %s -i -- psql < dump.sql", c.Name)
	case size > state.MaxExecInput:
		return e, fmt.Errorf("the input exceeds %d GiB; compress it, and run sh -c 'gunzip | COMMAND'", state.MaxExecInput>>30)
	}
	words, _ := json.Marshal(command) // strings can always be encoded
	query := url.Values{"command": {string(words)}, "replica": {c.Replica}, "user": {c.User}}
	maps.DeleteFunc(query, func(_ string, values []string) bool { return values[0] == "" })
	body := piped(func(w io.Writer) error { _, err := io.Copy(w, stdin); return err })
	defer body.Close()
	defer context.AfterFunc(ctx, func() { _ = body.Close() })() // a read of standard input itself can't be interrupted
	err = t.Upload(ctx, appPath(c.Name)+"/execs-with-input?"+query.Encode(), body, &e)
	return e, err
}

// pipeHasData reports whether f is a pipe with unread bytes. Commands under ssh and cron have an empty pipe, which deserves no warning.
func pipeHasData(f *os.File) bool {
	info, err := f.Stat()
	if err != nil || info.Mode()&os.ModeNamedPipe == 0 {
		return false
	}
	unread, err := unix.IoctlGetInt(int(f.Fd()), unix.TIOCINQ)
	return err == nil && unread > 0
}

// awaitExec updates e until it has ended. If the user interrupts the wait, the command is killed.
func awaitExec(ctx context.Context, t console.Terminal, path string, e *state.AppExec) (err error) {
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
