package filters

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// filter has the rules of one filter. They name no VM and no interface, so each table has them once.
type filter struct {
	terms *terms
	list  *list // from which the chains were made; nil without one
	// former is the filter before an edit gave it another list. Its senders stay out until that list is loaded.
	former *filter
	sets   []table.Set
	// hit names the chain for the packets of the senders that the filter is against. It is among hits, which all tables have always, so that
	// their counters last.
	hit  string
	hits []table.Chain
	test table.Chain // of the sender
	use              // of test

	// The rules for the chains of its VMs. Only a filter whose senders add up has all three.
	tests   []string // send packets to the chain that tests their sender
	closes  []string // send the packets that no filter has allowed to hit
	settles []string // accept what hit has let pass, so that no filter of a wider target gets it
}

func newFilter(m *measure, l *list, former *filter) *filter {
	t := m.Terms
	f := &filter{terms: t, list: l, former: former, hit: restrict.DropChain(m.Block), tests: onPorts(t, "jump "+m.Block)}
	f.hits = []table.Chain{{Name: f.hit, Rules: append(passing(t), "counter drop")}}
	if len(t.Spared) > 0 {
		spared := setsOf(m.Block+"_spared", t.Spared)
		f.hits = append(f.hits, table.Chain{Name: m.Block + "_hit", Rules: append(spared.rules("return", "return"), "goto "+f.hit)})
		f.sets, f.hit = spared.sets, m.Block+"_hit"
	}
	var test []string
	switch named := f.senders(); {
	case t.AddsUp:
		test, f.closes, f.settles = named.rules("accept", "return"), onPorts(t, "jump "+f.hit), onPorts(t, "accept")
	case t.Except:
		test = append(named.rules("return", "goto "+f.hit), "goto "+f.hit)
	default:
		test = f.keepingOut(f.hit)
	}
	f.test = table.Chain{Name: m.Block, Rules: test}
	return f
}

// next returns the filter for a measure of the same block. f may be nil. loading is that of the plan.
func (f *filter) next(m *measure, l *list, loading bool) *filter {
	switch {
	case f == nil:
		return newFilter(m, l, nil)
	case l != nil && !m.Terms.Except && !f.terms.Except && m.Terms.List != f.terms.List:
		return newFilter(m, l, f)
	case f.terms == m.Terms && f.list == l && (f.former == nil || loading):
		return f
	case loading && !m.Terms.Except:
		return newFilter(m, l, f.former)
	}
	return newFilter(m, l, nil)
}

// keepingOut returns the rules that go to a chain with the packets of the senders that the filter names.
func (f *filter) keepingOut(chain string) (rules []string) {
	for former := f.former; former != nil; former = former.former {
		rules = append(rules, each(slices.Concat(former.senders().wide, former.senders().exact), "goto "+chain)...)
	}
	return append(rules, f.senders().rules("goto "+chain, "return")...)
}

func (f *filter) senders() *senders {
	if f.list != nil {
		return &f.list.senders
	}
	return new(fewSenders(f.terms.Prefixes))
}

// onPorts returns the rules that give a verdict to the packets for a filter's ports, or to all if it has none.
func onPorts(t *terms, verdict string) []string {
	if len(t.Ports) == 0 {
		return []string{verdict}
	}
	return each(restrict.MatchPorts(t.Ports), verdict)
}

// passing returns the rules for the packets that a filter lets pass whoever sends them. Those that other filters may still drop return.
func passing(t *terms) (rules []string) {
	if t.Except {
		rules = []string{"jump " + sparedByAllowOnly}
	} else {
		rules = slices.Concat([]string{"jump " + spared}, nodesReturn, each(fewSenders(unblockable(t)).wide, "return"))
	}
	switch {
	case t.NewOnly:
		return append(rules, repliesReturn...)
	case len(t.Ports) > 0 && !t.Except:
		rules = append(rules, laterFragmentsReturn...)
	}
	if len(t.Ports) == 0 || slices.ContainsFunc(t.Ports, func(p fsm.PortRange) bool { return !fsm.HasPorts(p.Protocol) }) {
		rules = append(rules, tooBigPasses...) // each filter has its own limit
	}
	return append(rules, each(matchAnswers(t.Ports), "return")...)
}

// Rules that many filters have, so that their text is in memory once.
//
//nolint:gochecknoglobals // nothing changes them
var (
	nodesReturn          = each(matchSenders(nodesSet), "return")
	repliesReturn        = each(restrict.MatchReplies(), "return")
	laterFragmentsReturn = each(restrict.MatchLaterFragments(), "return")
	tooBigPasses         = restrict.AcceptTooBig()
)

// matchAnswers returns the test for the answers to the VM's own connections, if these can go to a range among some ports. A port that is
// named singly has none, so that an intruder's session ends.
func matchAnswers(ports []fsm.PortRange) []string {
	const tcp = 6
	test, inRange := fmt.Sprintf("tcp dport >= %d", fsm.FirstReplyPort), false
	for _, p := range ports {
		switch {
		case p.Protocol != tcp || p.End() < fsm.FirstReplyPort:
		case p.First == p.Last && p.First != 0:
			test += fmt.Sprintf(" tcp dport != %d", p.First)
		default:
			inRange = true
		}
	}
	if !inRange {
		return nil
	}
	return []string{test + " tcp flags & (rst|ack) != 0"}
}

// unblockable returns the senders that belong to no single machine, such as link-local ones, as far as a filter may name them. They pass no
// filter that allows only some senders, or any neighbour could use such an address to reach the closed ports.
func unblockable(t *terms) (prefixes []netip.Prefix) {
	for _, g := range fsm.BuiltinProtected() {
		if t.List != "" || slices.ContainsFunc(t.Prefixes, g.Prefix.Overlaps) {
			prefixes = append(prefixes, g.Prefix)
		}
	}
	return prefixes
}

// rulesOfVM returns the chain for a VM with the filters of some targets, the narrowest first; see fsm.FilterTargets. A sender that one
// filter allows is accepted at once, so the filters that keep senders out come first.
func rulesOfVM(targets [][]*filter) (rules []string) {
	all := slices.Concat(targets...)
	if slices.ContainsFunc(all, func(f *filter) bool { return !f.terms.PassTags }) {
		rules = []string{"meta protocol vlan drop", "meta protocol 8021ad drop"} // the kernel has removed the first tag
	}
	for _, f := range all {
		if !f.terms.Except {
			rules = append(rules, f.tests...)
		}
	}
	for i, filters := range targets {
		for _, f := range filters {
			if f.terms.Except {
				rules = append(rules, f.tests...)
			}
		}
		for _, f := range filters {
			rules = append(rules, f.closes...)
		}
		if i == len(targets)-1 {
			break
		}
		for _, f := range filters {
			rules = append(rules, f.settles...)
		}
	}
	return append(rules, "accept") // or the next map would find the VM again
}
