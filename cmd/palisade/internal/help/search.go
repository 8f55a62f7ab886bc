package help

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/alecthomas/kong"
)

// UnknownError is the error for a word that is not a command. Its text names the commands that may be meant; none of them is run.
type UnknownError struct {
	Index int  // of the word in the arguments
	Alone bool // the line has no other word, so this one may be the name of a VM or another object
	text  string
}

func (e *UnknownError) Error() string { return e.text }

// unknown returns the error for args[i], which is not a subcommand of parent.
func unknown(root, parent *kong.Node, args []string, i int) error {
	var others []string
	for j := nextWord(root, args, 0); j < len(args); j = nextWord(root, args, j+1) {
		if j != i {
			others = append(others, args[j])
		}
	}
	var lines []string
	for _, child := range similar(parent, args[i]) {
		lines = append(lines, PathOf(child)+": "+child.Help)
	}
	if lines == nil {
		lines = search(root, parent, args[i], others)
	}
	page := PathOf(parent) + " --help"
	if parent == root {
		page = "palisade help --all"
	}
	text := fmt.Sprintf("%q is not a command (see %s)", args[i], page)
	if parent != root {
		text += ". The commands are: " + subcommands(parent)
	} else if lines == nil { // the overview would bury a hint
		var overview strings.Builder
		Overview(&overview)
		text += "\n\n" + strings.TrimSpace(overview.String())
	}
	if lines != nil {
		text += "\nYou may mean:\n  " + strings.Join(lines, "\n  ")
	}
	return &UnknownError{Index: i, Alone: others == nil && !slices.Contains(args, "--help"), text: text}
}

// similar returns the subcommands whose names are one typing error away from a word.
func similar(parent *kong.Node, word string) []*kong.Node {
	return slices.DeleteFunc(slices.Clone(parent.Children), func(n *kong.Node) bool { return n.Hidden || !isTypo(word, n.Name) })
}

// search returns a line for each command or flag that has a word as its name or synonym. A word that merely occurs in a help text leads
// nowhere, because an unrelated hint is worse than none. others are the other words of the command line.
func search(root, parent *kong.Node, word string, others []string) []string {
	var named, bySynonym, byVerb []string
	for _, n := range root.Leaves(true) {
		path, line := PathOf(n), PathOf(n)+": "+n.Help
		noun := strings.Fields(path)[1]
		hasNoun := slices.ContainsFunc(others, func(other string) bool { return mentions(noun, other) })
		isVerb := n.Parent != root && childFor(n.Parent, word) == n
		isNoun := noun == word && (n.Parent == root || n.Name == "ls" && word != "block" || path == "palisade block add")
		switch {
		case isVerb && hasNoun: // "show vm"
			named = append(named, line)
		case slices.Contains([]string{"app", "host", "demo"}, noun): // "restart web" is hardly about an app
		case parent != root && !hasNoun && !takes(n, parent.Name):
		case isNoun, hasSynonym(n.Help, word): // "vm block"
			bySynonym = append(bySynonym, line)
		case isVerb && parent == root: // "drain node-1"
			byVerb = append(byVerb, line)
		default:
			for _, f := range n.Flags {
				if hasSynonym(f.Help, word) {
					bySynonym = append(bySynonym, path+" --"+f.Name+": "+f.Help)
				}
			}
		}
	}
	switch {
	case named != nil:
		return named
	case bySynonym == nil && len(byVerb) == 1:
		return byVerb
	}
	return bySynonym
}

// takes reports whether a command has an argument for the objects of a noun.
func takes(n *kong.Node, noun string) bool {
	return slices.ContainsFunc(n.Positional, func(arg *kong.Positional) bool { return mentions(arg.Help, noun) })
}

// synonyms matches the other words for a command or a flag in its help: "Block (suspend, ban) a VM".
var synonyms = regexp.MustCompile(`\([a-z]+(, [a-z]+)*\)`)

func hasSynonym(help, word string) bool { return mentions(synonyms.FindString(help), word) }

// FlagHint returns the hint for an unknown flag: the command's valid flags, and any that match it as a typo, a prefix or a synonym.
func FlagHint(n *kong.Node, name string) string {
	usual := map[string]string{
		"limit": "rate", "comment": "note", "duration": "for", "end": "until", "expires": "until", "status": "state",
		"scope": "role", "source-guard": "anti-spoofing", "fronts": "entry-hosts", "backs": "app-hosts", "link": "connect", // the API's words
	}
	var valid, lines []string
	for _, f := range slices.Concat(n.AllFlags(true)...) {
		own := slices.Contains(n.Flags, f)
		if own {
			valid = append(valid, "--"+f.Name)
		}
		resembles := func(known string) bool {
			return isTypo(name, known) || own && len(name) > 2 && strings.HasPrefix(known, name)
		}
		if resembles(f.Name) || slices.ContainsFunc(f.Aliases, resembles) && own || usual[name] == f.Name || hasSynonym(f.Help, name) {
			if f.IsBool() && len(f.Name) > len(name)+1 && !strings.HasPrefix(f.Name, name+"-") {
				continue // --for is not short for --force
			}
			lines = append(lines, "--"+f.Name+": "+f.Help)
		}
	}
	hint := ". It has no flags of its own"
	if valid != nil {
		hint = ". The flags are: " + strings.Join(valid, ", ")
	}
	if lines != nil {
		hint += "\nYou may mean:\n  " + strings.Join(lines, "\n  ")
	}
	byCommand := map[string]string{
		"do-not-block-until": "\nTo give time to pay: palisade exemption add TARGET --reason unpaid --until TIME",
		"no-protection":      "\nTo end an exemption or the time to pay: palisade exemption rm ID",
	}
	return hint + byCommand[name]
}

// mentions reports whether a text has a word, in the singular or the plural.
func mentions(text, word string) bool {
	singular := func(s string) string { return strings.TrimSuffix(strings.ToLower(s), "s") }
	words := strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) })
	return slices.ContainsFunc(words, func(w string) bool { return singular(w) == singular(word) })
}

// isTypo reports whether two words differ by one letter at most, or by two neighbouring letters that are swapped. In a short word,
// a replaced letter does not count, because it often gives a different word: "last" is not a mistyped "list".
func isTypo(a, b string) bool {
	const short = 4
	mayReplace, mayOmit := len(a) > short, max(len(a), len(b)) >= short
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	switch {
	case len(a)+len(b) <= 1:
		return mayOmit
	case len(a) == 1 && len(b) == 1:
		return mayReplace
	}
	return len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
}
