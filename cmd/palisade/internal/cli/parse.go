package cli

import (
	"cmp"
	"errors"
	"reflect"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/help"
)

// ParserOptions returns the options that give all commands the same grammar and help. They must follow kong.Name, because
// they find commands by their paths.
func (g *Globals) ParserOptions() []kong.Option {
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

// Parse reads a command line, and checks its flags and arguments. It does not run the command.
func (g *Globals) Parse(parser *kong.Kong, args []string) (*kong.Context, error) {
	args, err := help.Respell(parser.Model.Node, args)
	if err != nil {
		return nil, UsageError{Err: err}
	}
	kctx, err := parser.Parse(args)
	if err != nil {
		return nil, usageOf(err)
	}
	g.Names = namesOf(kctx.Selected().Positional, kctx.Flags())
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
				return Usagef("unknown flag --%s (see %s --help)%s", name, path, help.FlagHint(n, name))
			}
		}
		return Usagef("%w (see %s --help)", err, path)
	}
	return UsageError{Err: err}
}
