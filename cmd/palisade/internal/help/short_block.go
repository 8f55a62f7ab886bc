package help

import (
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// expandShortBlock turns "block web" into "block add web". It refuses a target that reads like a verb: whoever types "block status" has a
// question, and a customer may have given a VM that name.
func expandShortBlock(root, block *kong.Node, args []string) ([]string, error) {
	flags, first := slices.Concat(root.Flags, childFor(block, "add").Flags), wordAfter(args, "block")
	for i := skipFlags(flags, args, first); i < len(args); i = skipFlags(flags, args, i+1) {
		if isVerb(root, args[i]) {
			return nil, notABlockCommand(block, args[i])
		}
	}
	return slices.Insert(args, first, "add"), nil
}

func notABlockCommand(block *kong.Node, word string) error {
	return fmt.Errorf("%q reads like a command. If it is a target, use palisade block add. Commands follow block directly, and are: %s",
		word, subcommands(block))
}

// isVerb reports whether a word ends one of the program's commands, or is a usual guess for one.
func isVerb(root *kong.Node, word string) bool {
	const (
		guesses = "active all change clear del delete describe details disable enable end exceptions find flush get help info inspect " +
			"list log new off on pending print query release remove search start state stats summary unban unexcept view watch why"
		serverNames = "agent home libvirt panel site" // these end commands too, but nobody takes them for verbs
	)
	word = strings.ToLower(word)
	endsWithWord := func(n *kong.Node) bool { return n.Name == word || slices.Contains(n.Aliases, word) }
	return slices.Contains(strings.Fields(guesses), word) ||
		!slices.Contains(strings.Fields(serverNames), word) && slices.ContainsFunc(root.Leaves(false), endsWithWord)
}
