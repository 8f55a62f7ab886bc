package main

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

// printf prints to standard output. Text that does not come from this program must go through cell first, or it could add lines.
func printf(t console.Terminal, format string, args ...any) {
	_ = t.PrintText(fmt.Sprintf(format, args...))
}

// pendingTable collects rows for Terminal.PrintTable.
type pendingTable struct {
	to   console.Terminal
	head []string
	rows [][]string
}

func newTable(t console.Terminal, head ...string) *pendingTable {
	return &pendingTable{to: t, head: head}
}

func (p *pendingTable) row(cells ...string) { p.rows = append(p.rows, slices.Clone(cells)) }

func (p *pendingTable) flush() error { return p.to.PrintTable(p.head, p.rows) }

// show prints the document that a call returned, as JSON or by calling text. If the call failed, show returns its error.
func show[T any](t console.Terminal, doc T, err error, text func(*T) error) error {
	switch {
	case err != nil:
		return err
	case t.JSON():
		return t.PrintJSON(doc)
	}
	return text(&doc)
}

// printList prints a list of the API: all pages as one document, or as a table.
func printList[T any](t console.Terminal, items iter.Seq2[T, error], head []string, row func(T) []string) error {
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
	table := newTable(t, head...)
	for _, item := range list.Items {
		table.row(row(item)...)
	}
	return table.flush()
}

// printDone prints what was done, unless the output is JSON.
func printDone(t console.Terminal, format string, args ...any) error {
	if !t.JSON() {
		printf(t, format, args...)
	}
	return nil
}

// doEach calls do for each name. Then it prints the names for which it succeeded, in the place of %s in done.
func doEach(ctx context.Context, t console.Terminal, names []string, do func(context.Context, string, client.Write) error,
	done string) error {
	changed, err := tryEach(names, func(name string) error { return do(ctx, name, client.Write{}) })
	if len(changed) > 0 {
		_ = printDone(t, done, cell(strings.Join(changed, ", ")))
	}
	return err
}

// tryEach calls do for each name and returns those for which it succeeded. After a refusal, for example because a name does not exist, it
// goes on with the other names. So a command that stopped half-way can be repeated unchanged. After any other error it stops, because the
// next name would fail too.
func tryEach(names []string, do func(name string) error) (done []string, err error) {
	var failed severalError
	for _, name := range names {
		err := do(name)
		if err == nil {
			done = append(done, name)
			continue
		}
		failed = append(failed, err)
		if exitCode(err) != exitRefused {
			break
		}
	}
	if len(failed) > 0 {
		return done, failed
	}
	return done, nil
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// alreadySo says that a command had nothing to do.
func alreadySo(t console.Terminal, what string) error {
	if t.JSON() {
		return t.PrintJSON(map[string]bool{"already": true})
	}
	t.Note("already so: %s\n", cell(what))
	return nil
}
