package cli

import (
	"context"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

// Printf prints to standard output. Text that does not come from this program must go through Cell first, or it could add lines.
func Printf(t console.Terminal, format string, args ...any) {
	_ = t.PrintText(fmt.Sprintf(format, args...))
}

// Table collects rows for Terminal.PrintTable.
type Table struct {
	to   console.Terminal
	head []string
	rows [][]string
}

// NewTable returns an empty table with these headings.
func NewTable(t console.Terminal, head ...string) *Table {
	return &Table{to: t, head: head}
}

// Row adds a row.
func (p *Table) Row(cells ...string) { p.rows = append(p.rows, slices.Clone(cells)) }

// Flush prints the table.
func (p *Table) Flush() error { return p.to.PrintTable(p.head, p.rows) }

// Show prints the document that a call returned, as JSON or by calling text. If the call failed, show returns its error.
func Show[T any](t console.Terminal, doc T, err error, text func(*T) error) error {
	switch {
	case err != nil:
		return err
	case t.JSON():
		return t.PrintJSON(doc)
	}
	return text(&doc)
}

// PrintList prints a list of the API: all pages as one document, or as a table.
func PrintList[T any](t console.Terminal, items iter.Seq2[T, error], head []string, row func(T) []string) error {
	list := wire.Page[T]{Items: []T{}}
	for item, err := range items {
		if err != nil {
			return err
		}
		list.Items = append(list.Items, item)
	}
	if t.JSON() {
		return t.PrintJSON(list)
	}
	table := NewTable(t, head...)
	for _, item := range list.Items {
		table.Row(row(item)...)
	}
	return table.Flush()
}

// PrintDone prints what was done, unless the output is JSON.
func PrintDone(t console.Terminal, format string, args ...any) error {
	if !t.JSON() {
		Printf(t, format, args...)
	}
	return nil
}

// DoEach calls do for each name. Then it prints the names for which it succeeded, in the place of %s in done.
func DoEach(ctx context.Context, t console.Terminal, names []string, do func(context.Context, string, client.Write) error,
	done string) error {
	changed, err := TryEach(names, func(name string) error { return do(ctx, name, client.Write{}) })
	if len(changed) > 0 {
		_ = PrintDone(t, done, Cell(strings.Join(changed, ", ")))
	}
	return err
}

// TryEach calls do for each name and returns those for which it succeeded. After a refusal, for example because a name does not exist, it
// goes on with the other names. So a command that stopped half-way can be repeated unchanged. After any other error it stops, because the
// next name would fail too.
func TryEach(names []string, do func(name string) error) (done []string, err error) {
	var failed SeveralError
	for _, name := range names {
		err := do(name)
		if err == nil {
			done = append(done, name)
			continue
		}
		failed = append(failed, err)
		if ExitCode(err) != ExitRefused {
			break
		}
	}
	if len(failed) > 0 {
		return done, failed
	}
	return done, nil
}

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// AlreadySo says that a command had nothing to do.
func AlreadySo(t console.Terminal, what string) error {
	if t.JSON() {
		return t.PrintJSON(map[string]bool{"already": true})
	}
	t.Note("already so: %s\n", Cell(what))
	return nil
}
