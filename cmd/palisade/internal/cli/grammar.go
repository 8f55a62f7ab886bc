package cli

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// applyTags extends the commands as their tags ask. DESIGN.md lists the tags.
func (g *Globals) applyTags(k *kong.Kong) error {
	addFlagSynonyms(k.Model.Node)
	for _, n := range k.Model.Leaves(false) {
		if err := applyEditTags(n); err != nil {
			return err
		}
		if times := n.Tag.Get("list"); times != "" {
			n.Flags = append(n.Flags, sinceFlag(&g.since.From, times))
		}
		for _, arg := range n.Positional {
			arg.Help += NamesHelp(arg.Tag.Get("names"))
		}
		if n.Tag.Has("several") {
			arg := RepeatedArgument(n)
			if arg == nil || arg.Target.Kind() != reflect.String {
				return fmt.Errorf("%s has the tag several, but no string argument for it", n.FullPath())
			}
			arg.Mapper = &targetsMapper{following: len(n.Positional) - arg.Position - 1}
			arg.Help = strings.TrimSuffix(arg.Help, ".") + ". You can give several."
		}
		for _, f := range n.Flags {
			if f.Name == "direction" {
				f.Mapper = kong.MapperFunc(decodeDirection)
			}
			if f.Tag.Has("positional") {
				n.Positional = append(n.Positional, fileArgument(f, len(n.Positional)))
			}
		}
		addFlagSynonyms(n)
	}
	return nil
}

// flagSynonyms returns other names of flags that take a value, mostly the words of the web page.
func flagSynonyms() map[string][]string {
	return map[string][]string{
		"owner": {"account"}, "account": {"owner"}, "owners": {"accounts"}, "actor": {"by", "who"},
		"until": {"ends"}, "port": {"ports"}, "src": {"from"}, "dst": {"to"}, "proto": {"protocol"}, "output": {"format"},
	}
}

// addFlagSynonyms gives the flags of a command their other names, unless the command uses such a name for something else.
func addFlagSynonyms(n *kong.Node) {
	synonyms := flagSynonyms()
	for _, f := range n.Flags {
		names := synonyms[f.Name]
		switch {
		case f.IsBool(), f.Name == "port" && !f.IsSlice():
			continue
		case f.Name == "at" && f.Tag.Get("sets") == "starts_at":
			names = []string{"starts"}
		}
		names = slices.DeleteFunc(names, func(name string) bool { return FlagNamed(n, name) != nil })
		if len(names) > 0 {
			f.Aliases = append(f.Aliases, names...)
			f.Help += " Also --" + strings.Join(names, ", --") + "."
		}
	}
}

// decodeDirection also accepts the web page's words for "in" and "out".
func decodeDirection(ctx *kong.DecodeContext, target reflect.Value) error {
	var word string
	err := ctx.Scan.PopValueInto("direction", &word)
	target.SetString(cmp.Or(map[string]string{"incoming": "in", "outgoing": "out"}[word], word))
	return err
}

// FlagNamed returns a command's own flag with this name or alias, or nil.
func FlagNamed(n *kong.Node, name string) *kong.Flag {
	for _, f := range n.Flags {
		if f.Name == name || slices.Contains(f.Aliases, name) {
			return f
		}
	}
	return nil
}

// isGiven reports whether one of the flags is on the command line. kong's Flag.Set is also true for defaults.
func isGiven(kctx *kong.Context, names ...string) bool {
	return slices.ContainsFunc(kctx.Path, func(p *kong.Path) bool { return p.Flag != nil && slices.Contains(names, p.Flag.Name) })
}

// fileArgument returns an argument that stands for a flag with a file name. It takes only what looks like a file name, or else the guess
// "backup verify" would write a backup named verify.
func fileArgument(f *kong.Flag, position int) *kong.Positional {
	decode := func(ctx *kong.DecodeContext, _ reflect.Value) error {
		name := ctx.Scan.Pop().String()
		if name != "-" && !strings.ContainsAny(name, "./") {
			return fmt.Errorf("%q is not a command; if it is a file, write ./%[1]s", name)
		}
		ctx.Scan.PushTyped(name, kong.FlagValueToken).PushTyped(f.Name, kong.FlagToken)
		return nil
	}
	return &kong.Positional{
		Name: "file", Help: "The same as --" + f.Name + ".", Position: position,
		Tag: &kong.Tag{}, Target: reflect.ValueOf(new(string)).Elem(), Mapper: kong.MapperFunc(decode),
	}
}

// checkOneFile refuses a file that is given both as an argument and by its flag.
func checkOneFile(kctx *kong.Context) error {
	flags, argument := 0, false
	for _, p := range kctx.Path {
		argument = argument || p.Positional != nil && p.Positional.Name == "file"
		if p.Flag != nil && p.Flag.Tag.Has("positional") {
			flags++
		}
		if argument && flags > 1 && p.Flag != nil {
			return Usagef("give either <file> or --%s", p.Flag.Name)
		}
	}
	return nil
}
