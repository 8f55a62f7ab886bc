package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/agent/kit/edit"
	"github.com/palisade/palisade/cmd/palisade/internal/help"
	"github.com/palisade/palisade/httpapi/client"
)

// EditOf returns the command whose tag "edits" names n, or nil.
func EditOf(n *kong.Node) *kong.Node {
	for _, sibling := range n.Parent.Children {
		if sibling.Tag.Get("edits") == n.Name {
			return sibling
		}
	}
	return nil
}

// applyEditTags gives --yes to a command that replaces an object. For its edit, it makes all options optional and adds --reset.
func applyEditTags(n *kong.Node) error {
	if EditOf(n) != nil {
		return addFlags(n, &struct {
			Yes bool `edit:"-" help:"Do not ask before options are reset or widened. The command asks only on a terminal."`
		}{})
	}
	if !n.Tag.Has("edits") {
		return nil
	}
	n.Flags = slices.DeleteFunc(n.Flags, func(f *kong.Flag) bool { return f.Tag.Has("noedit") })
	n.Detail = "Options that you do not name keep their values, also secrets. A list that you give replaces the stored list."
	for _, v := range optionsOf(n) {
		v.Required = false
		if v.Flag != nil && v.HasDefault { // without a placeholder, the help would show the default
			v.Flag.PlaceHolder = cmp.Or(v.Flag.PlaceHolder, strings.ToUpper(v.Name))
		}
	}
	return addFlags(n, &struct {
		Reset []string `edit:"-" placeholder:"FLAG" help:"Remove these options, or return them to their defaults. Give the names of flags without the leading dashes."`
	}{})
}

// addFlags adds the flags that a struct declares to a command.
func addFlags(n *kong.Node, declaration any) error {
	parser, err := kong.New(declaration, kong.NoDefaultHelp())
	if err != nil {
		return err
	}
	n.Flags = append(n.Flags, parser.Model.Flags...)
	return nil
}

// optionsOf returns the arguments and flags of a set or edit command that are stored in its object.
func optionsOf(n *kong.Node) (options []*kong.Value) {
	for _, arg := range n.Positional {
		if arg.Tag.Has("edit") {
			options = append(options, arg)
		}
	}
	for _, f := range n.Flags {
		if f.Tag.Get("edit") != "-" && !f.Tag.Has("noedit") && f.Name != "dry-run" && f.Name != "key" {
			options = append(options, f.Value)
		}
	}
	return options
}

// describeOption reads the tags of an option. By default, --time-zone and --time-zone-file both set the field time_zone.
func describeOption(v *kong.Value) edit.Option {
	fields := cmp.Or(v.Tag.Get("edit"), v.Tag.Get("sets"), strings.ReplaceAll(strings.TrimSuffix(v.Name, "-file"), "-", "_"))
	option := edit.Option{Name: "<" + v.Name + ">", Fields: strings.Split(fields, ","), Scope: v.Tag.Has("scope")}
	if v.Flag != nil {
		option.Name = "--" + v.Name
	}
	if v.Enum != "" {
		option.Levels = v.EnumSlice()
	}
	return option
}

var _ edit.Terminal = (*Globals)(nil)

// EditCommand implements edit.Terminal.
func (g *Globals) EditCommand() *edit.Command { return g.editCommand }

// setUpEdit tells package edit which options the command line names.
func (g *Globals) setUpEdit(kctx *kong.Context) error {
	n := kctx.Selected()
	partial := n.Tag.Has("edits")
	if !partial && EditOf(n) == nil {
		return nil
	}
	named, err := namedOptions(kctx)
	if err != nil {
		return err
	}
	c := &edit.Command{Partial: partial, DryRun: isOn(n, "dry-run"), Put: g.putIfMatch}
	for _, v := range optionsOf(n) {
		option := describeOption(v)
		option.Named = named[v]
		c.Options = append(c.Options, option)
	}
	if partial && !slices.ContainsFunc(c.Options, func(o edit.Option) bool { return o.Named }) {
		return Usagef("name at least one option to change (see %s --help)", help.PathOf(n))
	}
	if !partial && !isOn(n, "yes") && g.IsInteractive() {
		c.Confirm = func(ctx context.Context, question string) error {
			return g.AskYesNo(ctx, fmt.Sprintf("%s%q changes only the options that you name.\nReplace it?", question, help.PathOf(EditOf(n))))
		}
	}
	g.editCommand = c
	return nil
}

func isOn(n *kong.Node, flag string) bool {
	f := FlagNamed(n, flag)
	return f != nil && f.Target.Bool()
}

// namedOptions returns the arguments and flags that are on the command line or in --reset. The latter still have their defaults.
func namedOptions(kctx *kong.Context) (map[*kong.Value]bool, error) {
	n, named := kctx.Selected(), map[*kong.Value]bool{}
	var resets []string
	for _, p := range kctx.Path {
		switch {
		case p.Positional != nil:
			named[p.Positional] = !isEmpty(p.Positional.Target)
		case p.Flag != nil && p.Flag.Name == "reset":
			resets, _ = reflect.TypeAssert[[]string](p.Flag.Target)
		case p.Flag != nil:
			named[p.Flag.Value] = true
		}
	}
	for _, name := range resets {
		f := cmp.Or(FlagNamed(n, name), FlagNamed(n, name+"-file"))
		switch {
		case f == nil || !slices.Contains(optionsOf(n), f.Value):
			return nil, Usagef("--reset: %q is not a stored option (see %s --help)", name, help.PathOf(n))
		case f.Tag.Required || f.Tag.Has("noreset"):
			return nil, Usagef("--reset: --%s has no default; give it a new value instead", f.Name)
		case isGiven(kctx, f.Name):
			return nil, Usagef("give either --%s or --reset %s", f.Name, name)
		}
		named[f.Value] = true
	}
	return named, nil
}

func (g *Globals) putIfMatch(ctx context.Context, path string, revision uint64, body, out any) error {
	api, err := g.Client()
	if err != nil {
		return err
	}
	return api.Put(ctx, path, body, client.Write{IfMatch: revision}, out)
}

// IsInteractive reports whether a person reads the output and can answer. A script that captures the output is never asked.
func (g *Globals) IsInteractive() bool {
	stdin, isFile := g.Stdin.(*os.File)
	return isFile && IsTerminal(stdin) && IsTerminal(g.Stdout) && IsTerminal(g.Stderr) && !g.JSON()
}

// ErrNotConfirmed is the result of a command whose question the user has declined.
var ErrNotConfirmed = errors.New("not confirmed, so nothing was changed")

// Confirm implements lockout.Terminal.
func (g *Globals) Confirm(ctx context.Context, question string) error {
	if !g.IsInteractive() {
		return nil
	}
	return g.AskYesNo(ctx, question)
}

// AskYesNo returns an error unless the user answers yes.
func (g *Globals) AskYesNo(ctx context.Context, question string) error {
	answer, err := g.Prompt(ctx, question+" [y/N]")
	if err == nil && answer != "y" && answer != "yes" {
		return ErrNotConfirmed
	}
	return err
}

// Prompt returns the user's answer to a question, in lower case.
func (g *Globals) Prompt(ctx context.Context, question string) (string, error) {
	g.Note("%s ", question)
	answers := make(chan string, 1)
	go func() { // a read from the terminal can't be canceled, and Ctrl-C must not wait for it
		line, _ := bufio.NewReader(g.Stdin).ReadString('\n') // the end of the input means no
		answers <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case answer := <-answers:
		return answer, nil
	}
}
