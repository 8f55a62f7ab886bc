package main

import (
	"cmp"
	"encoding"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/internal/testutil/promisetest"
)

func TestPromisedCommandsAndFlags(t *testing.T) {
	p, err := newParser(&rootCmd{}, io.Discard, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	promisetest.Keep(t, "testdata/promised-commands.txt", usages("palisade", p.Model.Node), *update)
}

// usages returns a line for a command, and for each alias, argument and flag of it and of its subcommands.
func usages(path string, n *kong.Node) []string {
	lines := []string{path}
	if n.Leaf() {
		lines = append(lines, path+" needs "+required(n))
	}
	if path == "palisade join" || path == "palisade block add" { // what needs nothing works with the argument, too
		lines = append(lines, path+" needs ARG")
	}
	for i, arg := range n.Positional {
		lines = append(lines, valueLines(path+strings.Repeat(" ARG", i+1), arg)...)
		if arg == cli.RepeatedArgument(n) {
			lines = append(lines, path+strings.Repeat(" ARG", i+1)+" repeated")
		}
	}
	for _, flag := range n.Flags {
		lines = append(lines, valueLines(path+" --"+flag.Name, flag.Value)...)
		for _, alias := range flag.Aliases {
			lines = append(lines, path+" --"+alias)
		}
		if flag.Short != 0 {
			lines = append(lines, path+" -"+string(flag.Short))
		}
		for _, env := range flag.Envs {
			lines = append(lines, path+" --"+flag.Name+" from $"+env)
		}
	}
	for _, child := range n.Children {
		if child.Hidden && n.Name == "demo" { // only the demo itself runs these; units run the other hidden commands
			continue
		}
		lines = append(lines, usages(path+" "+child.Name, child)...)
		for _, alias := range child.Aliases {
			lines = append(lines, path+" "+alias)
		}
		if child == n.DefaultCmd {
			lines = append(lines, path+" means "+child.Name)
		}
	}
	return lines
}

// required returns the arguments and flags that a command can't do without. One more of them would break the scripts that call it.
func required(n *kong.Node) string {
	var needed []string
	for _, arg := range n.Positional {
		if arg.Required {
			needed = append(needed, "ARG")
		}
	}
	for _, flag := range n.Flags {
		if flag.Required {
			needed = append(needed, "--"+flag.Name)
		}
	}
	return cmp.Or(strings.Join(needed, " "), "nothing")
}

// valueLines returns the ways in which a flag or an argument can be given.
func valueLines(usage string, v *kong.Value) []string {
	if v.Flag != nil && !v.IsBool() {
		usage += "=VALUE"
	}
	lines := []string{usage}
	if v.IsCumulative() {
		lines = append(lines, usage+" repeated")
	}
	if v.Enum != "" {
		for _, choice := range v.EnumSlice() {
			lines = append(lines, strings.TrimSpace(usage+" takes "+choice))
		}
	}
	return lines
}

func TestPromisedConfigKeys(t *testing.T) {
	promisetest.Keep(t, "testdata/promised-config.txt", allConfigKeys(), *update)
}

func allConfigKeys() []string {
	keys := configKeys("", reflect.TypeFor[agent.Config]())
	for _, f := range features() {
		if f.Config != nil {
			keys = append(keys, configKeys(f.Name, reflect.TypeOf(f.Config))...)
		}
	}
	return keys
}

// configKeys returns a line for each key that a value of this type can have in the config file, with the kind of the key's value.
func configKeys(key string, of reflect.Type) (lines []string) {
	if reflect.PointerTo(of).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		return []string{key + " string"}
	}
	switch of.Kind() {
	case reflect.Pointer:
		return configKeys(key, of.Elem())
	case reflect.Slice:
		return configKeys(key+"[]", of.Elem())
	case reflect.Map:
		return configKeys(key+".*", of.Elem())
	case reflect.Struct:
		for field := range of.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("toml"), ",")
			switch {
			case name == "-":
			case field.Anonymous && name == "":
				lines = append(lines, configKeys(key, field.Type)...)
			case field.IsExported() && name == "":
				lines = append(lines, configKeys(key+"."+strings.ToLower(field.Name), field.Type)...)
			case field.IsExported():
				lines = append(lines, configKeys(strings.TrimPrefix(key+"."+name, "."), field.Type)...)
			}
		}
		return lines
	default:
		return []string{key + " " + strings.TrimPrefix(strings.TrimRight(of.Kind().String(), "0123456789"), "u")}
	}
}
