package main

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/help"
)

func grammarFor(t *testing.T, line string) *kong.Node {
	t.Helper()
	parser, err := parserFor(&rootCmd{}, strings.Fields(line), io.Discard, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	return parser.Model.Node
}

func TestOnlyAnExactCommandGetsASmallerParser(t *testing.T) {
	all := len(newGrammar(t).parser.Model.Children)
	for line, want := range map[string]int{
		"block add web": 1, "--socket s quota ls": 1, "join-token create": 1, "block add status": 2,
		"": all, "man": all, "--help": all, "web": all, "blocks": all, "block web": all, "block health web": all, "--nonsense x status": all,
	} {
		if got := len(grammarFor(t, line).Children); got != want {
			t.Errorf("the parser for %q has %d commands, want %d", line, got, want)
		}
	}
}

func TestACommandIsTheSameInASmallerParser(t *testing.T) {
	manual := func(root kong.Node, command string) string {
		root.Children = slices.DeleteFunc(slices.Clone(root.Children), func(n *kong.Node) bool { return n.Name != command })
		var page strings.Builder
		help.ManPage(&page, &root, description, "test")
		return page.String()
	}
	whole := newGrammar(t).parser.Model.Node
	for _, n := range whole.Children {
		if got, want := manual(*grammarFor(t, n.Name+" --help"), n.Name), manual(*whole, n.Name); got != want {
			t.Errorf("%s has the manual\n%s\nwant\n%s", n.Name, got, want)
		}
	}
}
