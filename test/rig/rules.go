package rig

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Ruleset lists a node's kernel rules without counters, as Comparable returns them.
func (r *Rig) Ruleset(t testing.TB, node string) string {
	t.Helper()
	out, err := r.Exec(t.Context(), node, "nft", "-s", "list", "ruleset")
	if err != nil {
		t.Fatal(err)
	}
	return Comparable(string(out))
}

var (
	tableOfBlocks = regexp.MustCompile(`(?ms)^table (bridge|inet) palisade \{\n.*?^\}\n`)
	setOrChain    = regexp.MustCompile(`(?ms)^\t(set|map|chain) .*?^\t\}\n\n?`)
	firstLook     = regexp.MustCompile(`(?m)^\t\t.* != .* accept\n|^\t\tmeta nfproto ipv6 accept\n`)
)

// Comparable removes from a listing of rules what depends on blocks that were lifted within the last minute: the first look with its
// sets, the base chains that exist only while they are in use, and the order of sets and chains.
func Comparable(rules string) string {
	return tableOfBlocks.ReplaceAllStringFunc(rules, func(table string) string {
		lasting := "\tchain output {"
		if strings.HasPrefix(table, "table bridge") {
			lasting = "\tchain prerouting {"
		}
		var parts []string
		for _, part := range setOrChain.FindAllString(table, -1) {
			switch {
			case strings.HasPrefix(part, lasting):
				part = firstLook.ReplaceAllString(part, "")
			case strings.HasPrefix(part, "\tset any_"), strings.Contains(part, "type filter hook"):
				continue
			}
			parts = append(parts, strings.TrimRight(part, "\n")+"\n")
		}
		slices.Sort(parts)
		return strings.TrimSuffix(setOrChain.ReplaceAllString(table, ""), "}\n") + strings.Join(parts, "\n") + "}\n"
	})
}

// Rulesets lists every node's rules.
func (r *Rig) Rulesets(t testing.TB) map[string]string {
	t.Helper()
	out := map[string]string{}
	for _, n := range r.Nodes() {
		out[n.Name] = r.Ruleset(t, n.Name)
	}
	return out
}

// Changing returns the names of the table and the set that change even if no block does. The table learns the clients of attacked VMs. The
// set has the log index of the state that the kernel enforces.
func Changing() []string { return []string{"palisade_gate", "enforced"} }

// Without removes the tables and sets with these names from a listing of rules.
func Without(rules string, names ...string) string {
	var kept strings.Builder
	end := "" // last line of the table or set that is being removed
	for line := range strings.Lines(rules) {
		if end == "" && slices.ContainsFunc(names, func(n string) bool { return strings.Contains(line, " "+n+" {") }) {
			end = line[:len(line)-len(strings.TrimLeft(line, "\t"))] + "}\n"
		}
		if end == "" {
			kept.WriteString(line)
		}
		if line == end {
			end = ""
		}
	}
	return kept.String()
}
