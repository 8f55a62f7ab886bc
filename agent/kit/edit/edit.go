// Package edit is shared by the commands that replace an object ("set") and those that change only the named options ("edit"). Both are
// the same struct with the same Run method, which builds a request from all options and passes it to Save. cmd/palisade/DESIGN.md lists
// the struct tags.
package edit

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

// Option is a flag or an argument that sets fields of the request.
type Option struct {
	Name   string   // as the user types it, such as "--vm"
	Fields []string // JSON names; those of nested fields are joined with "_"
	Named  bool     // the user has given the option, or named it in --reset
	Scope  bool     // the option limits whom the object affects, or how much
	Levels []string // the values of an enum, the narrowest first
}

// Command describes the command line that is running.
type Command struct {
	Partial bool // true for edit, false for set
	DryRun  bool
	Options []Option
	// Confirm asks a question, and returns an error unless the user agrees. It is nil if nobody is to be asked.
	Confirm func(ctx context.Context, question string) error
	// Put is Terminal.Put with an If-Match header, unless revision is 0.
	Put func(ctx context.Context, path string, revision uint64, body, out any) error
}

// Terminal is the terminal of the palisade command. With any other console.Terminal, Save only writes the request.
type Terminal interface{ EditCommand() *Command }

func commandOf(t console.Terminal) *Command {
	if own, ok := t.(Terminal); ok {
		return own.EditCommand()
	}
	return nil
}

// Partial reports whether the running command is "edit" rather than "set". An edit may omit options that "set" requires.
func Partial(t console.Terminal) bool {
	c := commandOf(t)
	return c != nil && c.Partial
}

// Put sends a PUT request that fails unless the object has this revision. The revision 0 is no condition.
func Put(ctx context.Context, t console.Terminal, path string, revision uint64, body, out any) error {
	if revision == 0 {
		return t.Put(ctx, path, body, out)
	}
	return commandOf(t).Put(ctx, path, revision, body, out)
}

// Stored is an object as the API shows it. The API hides its secrets, and keeps them if Value is sent back.
type Stored[T any] struct {
	Value    T
	Revision uint64
	// SideEffects has, by field, how saving widens the object even if that field keeps its value. An edit must name these fields.
	SideEffects map[string]string
	// Synonyms has, by field, another way to write the stored value, such as the name of a VM. Set does not ask about such a difference.
	Synonyms map[string]string
}

// Object says how to read and write an object whose request is the struct T.
type Object[T any] struct {
	Name string // for example "policy spam"
	// Read returns nil, or the API's 404 problem, if the object does not exist.
	Read func() (*Stored[T], error)
	// Write stores the request if the object has this revision, or if revision is 0. It returns the new value as Read would.
	Write func(request T, revision uint64) (T, error)
	// BackgroundWrites is true if the leader also changes the revision, for example when it reloads a feed.
	BackgroundWrites bool
	// Units formats the numbers in some fields.
	Units map[string]func(uint64) string
}

// Save writes a request: all of it for set, and only the fields of the named options for edit. It prints old and new values to standard
// error, because scripts read the standard output of set.
func Save[T any](ctx context.Context, t console.Terminal, o Object[T], request T) error {
	c := commandOf(t)
	if c == nil || c.DryRun && !c.Partial {
		_, err := o.Write(request, 0)
		return err
	}
	fields, err := fieldsOf(reflect.TypeFor[T](), c.Options, o.Units)
	if err != nil {
		return err
	}
	old, err := o.read(c)
	if err != nil {
		return err
	}
	if old == nil {
		_, err = o.Write(request, 0)
		return err
	}
	var revision uint64 // in a script, set replaces whatever is stored
	switch {
	case c.Partial:
		revision = old.Revision
		request, err = o.merge(fields, old, request)
	case c.Confirm != nil:
		revision = old.Revision
		if lines := warnings(fields, old, request); len(lines) > 0 {
			err = c.Confirm(ctx, "This replaces "+o.Name+":"+indent(lines))
		}
	}
	if err != nil {
		return err
	}
	saved, err := o.write(request, old.Value, revision)
	if err != nil || c.DryRun || t.JSON() {
		return err
	}
	if lines := changes(fields, old.Value, request, saved); len(lines) > 0 {
		t.Note("changed %s:%s", o.Name, indent(lines))
	} else if c.Partial {
		t.Note("%s already had these values\n", o.Name)
	}
	return nil
}

func indent(lines []string) string { return "\n  " + strings.Join(lines, "\n  ") + "\n" }

// read returns the stored object, or nil if set can go on without it.
func (o *Object[T]) read(c *Command) (*Stored[T], error) {
	old, err := o.Read()
	problem, refused := errors.AsType[*wire.Problem](err)
	switch {
	case c.Partial && err == nil && old == nil:
		return nil, &wire.Problem{Status: http.StatusNotFound, Code: wire.CodeNotFound, Detail: o.Name + " does not exist"}
	case !c.Partial && refused && (c.Confirm == nil || problem.Status == http.StatusNotFound):
		return nil, nil // only the write decides whether a script's set succeeds
	}
	return old, err
}

// merge returns the stored value with the named fields of the request.
func (o *Object[T]) merge(fields []*field, old *Stored[T], request T) (T, error) {
	merged := old.Value
	for _, f := range fields {
		if f.Named {
			f.set(&merged, f.get(request))
		} else if effect := old.SideEffects[f.jsonName]; effect != "" {
			advice := "give " + f.Name + " too"
			if f.get(merged).IsZero() {
				advice += ", or accept that with --reset " + strings.TrimPrefix(f.Name, "--")
			}
			return merged, fmt.Errorf("nothing was changed, because %s %s; %s", o.Name, effect, advice)
		}
	}
	return merged, nil
}

// write calls Write. After a conflict with one of the leader's background writes, which leave the value as it was read, it tries again.
func (o *Object[T]) write(request, old T, revision uint64) (T, error) {
	const maxAttempts = 3
	for attempt := 1; ; attempt++ {
		saved, err := o.Write(request, revision)
		problem, refused := errors.AsType[*wire.Problem](err)
		if revision == 0 || !refused || problem.Code != wire.CodeRevision {
			return saved, err
		}
		if o.BackgroundWrites && attempt < maxAttempts {
			if latest, _ := o.Read(); latest != nil && reflect.DeepEqual(latest.Value, old) { // if Read fails, the conflict is reported
				revision = latest.Revision
				continue
			}
		}
		problem.Errors = nil
		problem.Detail = "somebody else changed " + o.Name + " meanwhile, so nothing was written; check it, and repeat the command"
		return saved, problem
	}
}
