package main

import (
	"cmp"
	"errors"
	"reflect"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/help" //nolint:depguard // to give it back, see main
)

// parserOptions returns the options that give all commands the same grammar and help.
func (g *Globals) parserOptions() []kong.Option {
	return []kong.Option{
		kong.BindToProvider((*Globals).Client),
		kong.PostBuild(acceptValueAliases),
		kong.PostBuild(help.AddDetails),
		kong.PostBuild(g.applyTags),
		kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(decodeDuration)),
		kong.Help(printHelp),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, NoExpandSubcommands: true}),
	}
}

// parse reads a command line, and checks its flags and arguments. It does not run the command.
func (g *Globals) parse(parser *kong.Kong, args []string) (*kong.Context, error) {
	args, err := help.Respell(parser.Model.Node, args)
	if err != nil {
		return nil, usageError{Err: err}
	}
	kctx, err := parser.Parse(args)
	if err != nil {
		return nil, usageOf(err)
	}
	g.names = namesOf(kctx.Selected().Positional, kctx.Flags())
	return kctx, cmp.Or(checkOneFile(kctx), cleanArguments(kctx), g.setUpEdit(kctx))
}

func printHelp(o kong.HelpOptions, kctx *kong.Context) error {
	if kctx.Selected() != nil {
		return kong.DefaultHelpPrinter(o, kctx)
	}
	help.Overview(kctx.Stdout)
	return nil
}

func usageOf(err error) error {
	var parse *kong.ParseError
	if errors.As(err, &parse) && parse.Context != nil {
		path := "palisade"
		if n := parse.Context.Selected(); n != nil {
			path = help.PathOf(n)
			if rest, ok := strings.CutPrefix(err.Error(), "unknown flag --"); ok {
				name, _, _ := strings.Cut(rest, ",") // kong goes on with flags that only look alike: --list for --limit
				return usagef("unknown flag --%s (see %s --help)%s", name, path, help.FlagHint(n, name))
			}
		}
		return usagef("%w (see %s --help)", err, path)
	}
	return usageError{Err: err}
}
