package help

import (
	"fmt"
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
		lines = search(root, args[i], others)
	}
	page := PathOf(parent) + " --help"
	if parent == root {
		page = "palisade help --all"
	}
	text := fmt.Sprintf("%q is not a command (see %s)", args[i], page)
	if lines != nil {
		text += ". You may mean:\n  " + strings.Join(lines, "\n  ")
	}
	return &UnknownError{Index: i, Alone: others == nil && !slices.Contains(args, "--help"), text: text}
}

// similar returns the subcommands whose names are one typing error away from a word.
func similar(parent *kong.Node, word string) []*kong.Node {
	return slices.DeleteFunc(slices.Clone(parent.Children), func(n *kong.Node) bool { return n.Hidden || !isTypo(word, n.Name) })
}

// Scores of a word, by where a command has it.
const (
	inFlag = 1 + iota
	inHelp
	inName
)

// search returns a line for each of the commands whose help fits a word best. The other words of the command line may be names of VMs, so
// they count only where they name a command or a flag.
func search(root *kong.Node, word string, others []string) (lines []string) {
	type match struct {
		line  string
		score int
	}
	var matches []match
	for _, n := range root.Leaves(true) {
		path, best := PathOf(n), match{}
		if strings.HasPrefix(path, "palisade demo ") && !slices.Contains(others, "demo") {
			continue // its commands imitate those of other programs
		}
		consider := func(command, help string, score int) {
			for _, other := range others {
				if mentions(command, other) {
					score += inHelp
				}
			}
			if score > best.score {
				best = match{line: command + ": " + help, score: score}
			}
		}
		switch {
		case mentions(path, word), childFor(n.Parent, word) == n:
			consider(path, n.Help, inName)
		case mentions(n.Help, word):
			best = match{line: path + ": " + n.Help, score: inHelp} // other words do not count, or "vm block" would lead to "vm rm"
		}
		for _, f := range n.Flags {
			if !f.Hidden && mentions(f.Name+" "+f.Help, word) {
				consider(path+" --"+f.Name, f.Help, inFlag)
			}
		}
		if best.score > 0 {
			matches = append(matches, best)
		}
	}
	slices.SortStableFunc(matches, func(a, b match) int { return b.score - a.score })
	const limit = 3
	for _, m := range matches[:min(len(matches), limit)] {
		if m.score*3 >= matches[0].score*2 { // much weaker matches would only mislead
			lines = append(lines, m.line)
		}
	}
	return lines
}

// FlagHint says which flags of a command may be meant by one that it does not have: a mistyped one, else those whose help has the word.
func FlagHint(n *kong.Node, name string) string {
	var typos, described []string
	for _, f := range slices.Concat(n.AllFlags(true)...) {
		switch {
		case isTypo(name, f.Name), strings.HasPrefix(f.Name, name):
			typos = append(typos, "--"+f.Name+": "+f.Help)
		case slices.Contains(n.Flags, f) && mentions(f.Name+" "+f.Help, name):
			described = append(described, "--"+f.Name+": "+f.Help)
		}
	}
	if typos != nil {
		described = typos
	}
	if described == nil {
		return ""
	}
	return ". You may mean:\n  " + strings.Join(described, "\n  ")
}

// mentions reports whether a text has a word, in the singular or the plural.
func mentions(text, word string) bool {
	singular := func(s string) string { return strings.TrimSuffix(strings.ToLower(s), "s") }
	words := strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) })
	return slices.ContainsFunc(words, func(w string) bool { return singular(w) == singular(word) })
}

// isTypo reports whether two words differ by one letter at most, or by two neighbouring letters that are swapped.
func isTypo(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return len(a) <= 1 && len(b) <= 1 || len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
}
