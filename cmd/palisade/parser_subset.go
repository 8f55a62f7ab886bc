package main

import (
	"cmp"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/help"
)

// parserFor returns a parser for one command line. Building the grammar of all commands takes longer than running most of them. So a line
// that spells its command exactly gets a parser without the top-level commands that it does not mention.
func parserFor(c *rootCmd, args []string, stdout, stderr io.Writer) (*kong.Kong, error) {
	if listsAllCommands := slices.Contains(args, "man") || slices.Contains(args, "completion"); !listsAllCommands {
		blank := *c
		withoutOthers := kong.OptionFunc(func(k *kong.Kong) error {
			return kong.IgnoreFields(`^rootCmd\.(` + strings.Join(c.commandsNotIn(args), "|") + `)$`).Apply(k)
		})
		if parser, err := newParser(c, stdout, stderr, withoutOthers); err == nil && help.IsExact(parser.Model.Node, args) {
			return parser, nil
		}
		*c = blank
	}
	return newParser(c, stdout, stderr)
}

// commandsNotIn returns the field names of the top-level commands whose names are not among the words.
func (c *rootCmd) commandsNotIn(words []string) (fields []string) {
	simplify := func(name string) string { return strings.ToLower(strings.ReplaceAll(name, "-", "")) }
	for _, commands := range append([]any{c}, c.Plugins...) {
		for field := range reflect.TypeOf(commands).Elem().Fields() {
			name := simplify(cmp.Or(field.Tag.Get("name"), field.Name))
			_, isCommand := field.Tag.Lookup("cmd")
			if isCommand && !slices.ContainsFunc(words, func(word string) bool { return simplify(word) == name }) {
				fields = append(fields, field.Name)
			}
		}
	}
	return fields
}
