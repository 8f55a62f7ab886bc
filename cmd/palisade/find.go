package main

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/apicmd"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/help"
)

// find returns the command line that shows the object which a line of one word names. If there is no such object, or the fleet can't be
// asked, it returns mistake, the error of parsing that line.
func (c *rootCmd) find(ctx context.Context, parser *kong.Kong, args []string, mistake error) ([]string, error) {
	unknown, ok := errors.AsType[*help.UnknownError](mistake)
	if !ok || !unknown.Alone || args[unknown.Index] == "" {
		return nil, mistake
	}
	name := args[unknown.Index]
	replace := func(words ...string) []string {
		return slices.Concat(args[:unknown.Index], words, args[unknown.Index+1:])
	}
	if _, err := parser.Parse(replace("version")); err != nil { // reads the flags that say which node to ask
		return nil, mistake
	}
	c.RetryFor = 0
	api, err := c.QuietClient()
	if err != nil {
		return nil, mistake
	}
	ctx, cancel := context.WithTimeout(ctx, cli.LookupTimeout)
	defer cancel()
	commands := apicmd.CommandsShowing(ctx, api, name)
	switch len(commands) {
	case 0:
		return nil, mistake
	case 1:
		return replace(commands[0]...), nil
	}
	var lines []string
	for _, words := range commands {
		lines = append(lines, "palisade "+cli.Cell(strings.Join(words, " ")))
	}
	return nil, cli.Usagef("%s can mean several things:\n  %s", cli.Cell(name), strings.Join(lines, "\n  "))
}
