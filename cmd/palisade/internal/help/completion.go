package help

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// CompletionScript returns the script for bash, zsh or fish.
func CompletionScript(root *kong.Node, shell string) string {
	nodes := completions(root, "", nil)
	var script strings.Builder
	switch shell {
	case "fish":
		fishCompletion(&script, nodes)
	case "zsh":
		fmt.Fprintln(&script, "#compdef palisade\nautoload -U +X bashcompinit && bashcompinit")
		bashCompletion(&script, nodes)
	default:
		bashCompletion(&script, nodes)
	}
	return script.String()
}

// completion has the subcommands and flags that can follow one command.
type completion struct {
	path     string // "block add", "" for the program itself
	help     string
	commands []*kong.Node
	flags    []*kong.Flag // its own and those of the commands above
}

func completions(n *kong.Node, path string, above []*kong.Flag) []completion {
	c := completion{path: path, help: n.Help, flags: slices.Clone(above)}
	for _, f := range n.Flags {
		if !f.Hidden {
			c.flags = append(c.flags, f)
		}
	}
	out := []completion{c}
	for _, child := range n.Children {
		if child.Hidden || child.Type != kong.CommandNode {
			continue
		}
		out[0].commands = append(out[0].commands, child)
		out = append(out, completions(child, strings.TrimSpace(path+" "+child.Name), c.flags)...)
	}
	return out
}

// bashCompletion writes a function that finds the command among the words so far, skipping flags and their values, and offers what can
// follow it.
func bashCompletion(w io.Writer, nodes []completion) {
	var paths, next, values strings.Builder
	takesValue := map[string]bool{}
	enums := map[string]map[string][]string{} // for each flag, and each set of values that it can take, the commands where it takes them
	for _, n := range nodes {
		words := make([]string, 0, len(n.commands)+len(n.flags))
		for _, c := range n.commands {
			words = append(words, c.Name)
			for _, name := range append([]string{c.Name}, c.Aliases...) {
				fmt.Fprintf(&paths, "      %q) path=%q ;;\n", strings.TrimSpace(n.path+" "+name), strings.TrimSpace(n.path+" "+c.Name))
			}
		}
		for _, f := range n.flags {
			words = append(words, "--"+f.Name)
			for _, name := range flagNames(f) {
				if !f.IsBool() {
					takesValue[name] = true
				}
				if v := strings.Join(valuesOf(f), " "); v != "" {
					if enums[name] == nil {
						enums[name] = map[string][]string{}
					}
					enums[name][v] = append(enums[name][v], fmt.Sprintf("%q", n.path+" "+name))
				}
			}
		}
		fmt.Fprintf(&next, "    %q) words=%q ;;\n", n.path, strings.Join(words, " "))
	}
	for _, name := range slices.Sorted(maps.Keys(enums)) {
		for _, v := range slices.Sorted(maps.Keys(enums[name])) {
			of := strings.Join(enums[name][v], "|")
			if len(enums[name]) == 1 { // all commands that have the flag take the same values
				of = "*' " + name + "'"
			}
			fmt.Fprintf(&values, "    %s) COMPREPLY=($(compgen -W %q -- \"$cur\")); return ;;\n", of, v)
		}
	}
	flags := strings.Join(slices.Sorted(maps.Keys(takesValue)), "|")
	fmt.Fprintf(w, `_palisade() {
  local cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD-1]} path="" words="" i word
  COMPREPLY=()
  for ((i = 1; i < COMP_CWORD; i++)); do
    word=${COMP_WORDS[i]}
    case "$word" in
      %s) ((i++)); continue ;;
      -*) continue ;;
    esac
    case "${path:+$path }$word" in
%s    esac
  done
  case "$path $prev" in
%s  esac
  case "$prev" in
    %s) COMPREPLY=($(compgen -f -- "$cur")); return ;;
  esac
  case "$path" in
%s  esac
  COMPREPLY=($(compgen -W "$words" -- "$cur"))
}
complete -F _palisade palisade
`, flags, paths.String(), values.String(), flags, next.String())
}

// valuesOf returns the values that a flag takes, or those that its tag "complete" lists as examples.
func valuesOf(f *kong.Flag) []string {
	values := f.EnumSlice()
	if f.Enum == "" {
		values = strings.Fields(f.Tag.Get("complete"))
	}
	return slices.DeleteFunc(values, func(v string) bool { return v == "" })
}

func flagNames(f *kong.Flag) []string {
	names := []string{"--" + f.Name}
	if f.Short != 0 {
		names = append(names, "-"+string(f.Short))
	}
	return names
}

// fishCompletion writes one line for each command and flag.
func fishCompletion(w io.Writer, nodes []completion) {
	fmt.Fprintln(w, "complete -c palisade -f")
	root := map[string]bool{}
	for _, f := range nodes[0].flags {
		root[f.Name] = true
		fmt.Fprintln(w, fishFlag("", f))
	}
	for _, n := range nodes {
		condition := "__fish_use_subcommand"
		if n.path != "" {
			parts := strings.Fields(n.path)
			for i, p := range parts {
				parts[i] = "__fish_seen_subcommand_from " + p
			}
			condition = strings.Join(parts, "; and ")
		}
		var names []string
		for _, c := range n.commands {
			names = append(names, c.Name)
		}
		for _, c := range n.commands {
			cond := condition
			if n.path != "" {
				cond += "; and not __fish_seen_subcommand_from " + strings.Join(names, " ")
			}
			fmt.Fprintf(w, "complete -c palisade -n %s -a %s -d %s\n", fishQuote(cond), c.Name, fishQuote(c.Help))
		}
		for _, f := range n.flags {
			if n.path != "" && !root[f.Name] {
				fmt.Fprintln(w, fishFlag(condition, f))
			}
		}
	}
}

func fishFlag(condition string, f *kong.Flag) string {
	var b strings.Builder
	b.WriteString("complete -c palisade")
	if condition != "" {
		b.WriteString(" -n " + fishQuote(condition))
	}
	b.WriteString(" -l " + f.Name)
	if f.Short != 0 {
		b.WriteString(" -s " + string(f.Short))
	}
	switch {
	case len(valuesOf(f)) > 0:
		b.WriteString(" -x -a " + fishQuote(strings.Join(valuesOf(f), " ")))
	case !f.IsBool():
		b.WriteString(" -r -F")
	}
	return b.String() + " -d " + fishQuote(f.Help)
}

func fishQuote(s string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`, "\n", " ").Replace(s) + "'"
}
