package help

import (
	"errors"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// Respell rewrites common guesses into the commands that the grammar has: "tokens new" becomes "token create", "block guest1" becomes
// "block add guest1", and "vms" becomes "vm ls". A line that the grammar knows stays as it is. For a word that has an entry in hints, the
// error is that hint. A noun with a name shows the object: "vm guest1". Any other word is an UnknownError.
func Respell(root *kong.Node, args []string) ([]string, error) {
	args = slices.Clone(args)
	n, i := root, nextWord(root, args, 0)
	if i < len(args) && args[i] == "help" {
		args = append(slices.Delete(args, i, i+1), "--help")
		i = nextWord(root, args, i)
	}
	plural := i < len(args) && args[i] == "blocks" // only the singular is a verb
	for ; i < len(args) && !n.Leaf(); i = nextWord(root, args, i+1) {
		child := childFor(n, args[i])
		afterFlag := i > 0 && strings.HasPrefix(args[i-1], "-") && args[i-1] != "--json" && !strings.Contains(args[i-1], "=")
		switch hint := hints()[PathOf(n)+" "+args[i]]; {
		case child != nil && n.DefaultCmd != nil && child.Name != args[i]: // the word may be an argument
			return args, nil
		case child != nil:
			n, args[i] = child, child.Name
		case hint != "":
			return nil, errors.New(hint)
		case PathOf(n) == "palisade block" && plural:
			return slices.Insert(args, wordAfter(args, "block"), "ls"), nil
		case PathOf(n) == "palisade block" && !afterFlag && hasWordAfter(args, i) && resemblesCommand(root, n, args[i]):
			// Otherwise "block status web" would block web as soon as a customer names a VM "status".
			return nil, notABlockCommand(n, args[i])
		case PathOf(n) == "palisade block":
			return expandShortBlock(root, n, args)
		case afterFlag && n != root && childFor(n, "ls") != nil: // "incidents --since 2d"
			return slices.Insert(args, wordAfter(args, n.Name), "ls"), nil
		case n.DefaultCmd != nil && n.DefaultCmd.Tag.Default == "withargs", afterFlag: // the word may be a value
			return args, nil
		case showsOne(n) && nextWord(root, args, i+1) >= len(args) && len(similar(n, args[i])) == 0:
			return slices.Insert(args, i, "show"), nil
		default:
			return nil, unknown(root, n, args, i)
		}
	}
	switch {
	case n.Leaf() || n.DefaultCmd != nil && n.DefaultCmd.Name != "ls" || slices.Contains(args, "--help") || slices.Contains(args, "-h"):
		return args, nil
	case PathOf(n) == "palisade block" && !plural && slices.Contains(args, "--all-vms"):
		return slices.Insert(args, wordAfter(args, "block"), "add"), nil
	case PathOf(n) == "palisade block" && !plural: // a script's variable may be empty, so this must not succeed
		return nil, errors.New("say what to block: palisade block TARGET. To list blocks: palisade blocks. For more: palisade help block")
	case n != root && childFor(n, "ls") != nil:
		return slices.Insert(args, wordAfter(args, n.Name), childFor(n, "ls").Name), nil
	case n == root && slices.Contains(args, "--version"):
		return args, nil
	}
	return append(args, "--help"), nil
}

// IsExact reports whether a command line names one of root's commands, and Respell leaves it as it is. Its meaning then does not depend on
// root's other commands.
func IsExact(root *kong.Node, args []string) bool {
	if i := nextWord(root, args, 0); i >= len(args) || childFor(root, args[i]) == nil {
		return false
	}
	respelled, err := Respell(root, args)
	return err == nil && slices.Equal(respelled, args)
}

func subcommands(n *kong.Node) string {
	var names []string
	for _, child := range n.Children {
		if !child.Hidden {
			names = append(names, child.Name)
		}
	}
	return strings.Join(names, ", ")
}

func hasWordAfter(args []string, i int) bool {
	return i+1 < len(args) && !strings.HasPrefix(args[i+1], "-")
}

// resemblesCommand reports whether a word is a mistyped subcommand of parent, a word of any other command, or a usual verb.
func resemblesCommand(root, parent *kong.Node, word string) bool {
	return len(similar(parent, word)) > 0 || isVerb(root, word) ||
		slices.ContainsFunc(root.Leaves(false), func(n *kong.Node) bool {
			return slices.Contains(slices.Concat(strings.Fields(PathOf(n)), n.Aliases, n.Parent.Aliases), word)
		})
}

// showsOne reports whether a noun has a command "show" that takes a name.
func showsOne(n *kong.Node) bool {
	show := childFor(n, "show")
	return show != nil && len(show.Positional) > 0
}

func wordAfter(args []string, word string) int { return slices.Index(args, word) + 1 }

// nextWord returns the index of the first argument from i on that is neither a flag nor the value of one of the program's own flags.
func nextWord(root *kong.Node, args []string, i int) int { return skipFlags(root.Flags, args, i) }

func skipFlags(flags []*kong.Flag, args []string, i int) int {
	for ; i < len(args) && strings.HasPrefix(args[i], "-"); i++ {
		if slices.ContainsFunc(flags, func(f *kong.Flag) bool {
			named := args[i] == "--"+f.Name || args[i] == "-"+string(f.Short) || slices.Contains(f.Aliases, strings.TrimLeft(args[i], "-"))
			return named && !f.IsBool()
		}) {
			i++
		}
	}
	return i
}

// childFor returns the subcommand that a word means, nil if there is none.
func childFor(n *kong.Node, word string) *kong.Node {
	tries := []string{word}
	for _, same := range [][]string{
		{"add", "create", "new"}, {"rm", "remove", "delete", "del"}, {"ls", "list"}, {"show", "get", "info"},
		{"channels", "channel"}, {"rules", "alerts"}, {"logs", "log"}, {"accept", "approve"}, // the words of the web page
	} {
		if slices.Contains(same, word) && n.Parent != nil {
			tries = append(tries, same...)
		}
	}
	if PathOf(n) == "palisade block" && slices.Contains(tries, "rm") {
		tries = append(tries, "lift")
	}
	if n.Parent == nil {
		tries = append(tries, strings.TrimSuffix(word, "s"), strings.TrimSuffix(word, "ies")+"y", word+"s")
	}
	for _, try := range tries {
		for _, child := range n.Children {
			if child.Name == try || slices.Contains(child.Aliases, try) {
				return child
			}
		}
	}
	return nil
}

// hints returns the error messages for words that could mean several things, or whose command does more than the word says.
func hints() map[string]string {
	const (
		allow = "to lift a block: palisade unblock TARGET. To protect an address or a VM from all blocks: palisade protected add TARGET. " +
			"To let it through for a while: palisade exemption add --help"
		add   = "a node adds itself. Here: palisade join-token create. Then on the new machine: palisade join TOKEN"
		leave = "to remove a node permanently: palisade node drain NODE, then palisade node retire NODE"
		block = "to cut off a VM or an address: palisade block TARGET"
		logs  = "for this node's log: journalctl -u palisade. For who changed what: palisade audit ls"

		accept  = "to approve what a policy proposes: palisade response accept VM. To list the proposals: palisade response ls"
		decline = "to decline a proposal: palisade response decline VM. For a false alarm: palisade incident expect VM"
	)
	return map[string]string{
		"palisade log": logs, "palisade logs": logs,
		"palisade members":      "to list the members of the fleet: palisade node ls",
		"palisade config check": "to check this node's config file: palisade agent --check. For the fleet's file: palisade config diff FILE",
		"palisade list add":     "to add entries: palisade list patch LIST --add ADDRESS. To create a list: palisade list put LIST FILE",
		"palisade allow":        allow, "palisade whitelist": allow, "palisade allowlist": allow,
		"palisade exempt": allow, "palisade bans": "to list the bans inside a prefix: palisade block ls CIDR --bans",
		"palisade node add": add, "palisade node create": add, "palisade node join": add,
		"palisade node rm": leave, "palisade node remove": leave, "palisade node delete": leave,
		"palisade ban": block, "palisade suspend": block, "palisade blacklist": block, "palisade deny": block,
		"palisade incident approve": accept, "palisade incident accept": accept,
		"palisade incident decline": decline, "palisade incident reject": decline,

		"palisade block resume":     "to end a grace period or an exemption now: palisade exemption rm ID",
		"palisade block unexcept":   "to end an exemption: palisade exemption rm ID",
		"palisade block exceptions": "to list the exemptions: palisade exemption ls",

		// The API's words for these commands.
		"palisade answer": "the command is: palisade response", "palisade answers": "the command is: palisade response",
		"palisade guard": "the command is: palisade protected", "palisade guards": "the command is: palisade protected",
		"palisade ca": "the command is: palisade keys ca", "palisade gossip-key": "the command is: palisade keys gossip",
		"palisade incident ceilings": "the command is: palisade incident thresholds",
		"palisade notify gateways":   "the command is: palisade notify channels",
		"palisade customer":          "for a customer's page, signed URLs and tokens: palisade account --help",
	}
}
