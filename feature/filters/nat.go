package filters

import (
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// A packet that this node routes into a bridge reaches the bridge's rules after source NAT, which may have given it the node's address. So
// its sender is judged while it is routed. If it passes and then has an address of a node, a mark tells the bridge's rules to accept it.

const (
	judgedMark   = "0x70616c05"
	markPriority = 490 // after source NAT, and after the rules of other programs that use marks
)

// beforeNAT has what the tables need to judge senders before NAT. All but onBridge is for the family inet.
type beforeNAT struct {
	sets                   []table.Set
	chains                 []table.Chain
	whileRouting, onBridge []string // the first rules of the base chains
}

// judgeBeforeNAT returns nothing if no filter applies to a guest on a bridge whose address is known.
func (l *layout) judgeBeforeNAT() (nat beforeNAT) {
	if len(l.ofAllVMs) == 0 && len(l.chainOf) == 0 {
		return nat
	}
	jumps, judged, chains := []jump(nil), restrict.Set{Name: "judged"}, map[string][]string{}
	for match, vm := range l.plan.Routes() {
		if name := l.chainWhileRouting(vm, chains); name != "" {
			jumps, judged.Matches = append(jumps, jumpOf(match, name)), append(judged.Matches, match)
		}
	}
	if len(judged.Matches) == 0 {
		return nat
	}
	for _, name := range slices.Sorted(maps.Keys(chains)) {
		nat.chains = append(nat.chains, table.Chain{Name: name, Rules: chains[name]})
	}
	var to verdictMaps
	to.set(jumps)
	nat.sets, nat.whileRouting = to.declare("routed_", restrict.BySharedIPv4, restrict.BySharedIPv6)
	nat.sets, nat.onBridge = append(nat.sets, judged.Declare()...), []string{"meta mark " + judgedMark + " accept"}
	mark := table.Chain{Name: "after_nat", Hook: restrict.Hook(fsm.In), Priority: markPriority}
	for i, k := range []restrict.Key{restrict.BySharedIPv4, restrict.BySharedIPv6} {
		if to.elements[k].Len() > 0 {
			mark.Rules = append(mark.Rules, matchSenders(nodesSet)[i]+" "+k.Field(fsm.In)+" @"+judged.NameFor(k)+" meta mark set "+judgedMark)
		}
	}
	nat.chains = append(nat.chains, mark)
	return nat
}

// chainWhileRouting returns the name of a chain with all filters of a guest, or "" if it has none. It adds a new one to chains.
func (l *layout) chainWhileRouting(vm string, chains map[string][]string) string {
	var rules []string
	for _, f := range l.ofAllVMs {
		if _, exempt := slices.BinarySearch(f.exempt, vm); !exempt {
			rules = append(rules, f.tests...)
		}
	}
	if len(rules) == 0 {
		return l.chainOf[vm]
	}
	if own := l.chainOf[vm]; own != "" {
		rules = append(rules, "goto "+own)
	}
	name := nameFor("routed", strings.Join(rules, "\n"))
	chains[name] = rules
	return name
}
