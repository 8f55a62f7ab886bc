package response

import (
	"fmt"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/text"
)

// PolicyOverlap names another policy for the same VMs, and the kinds of incidents that both cover.
type PolicyOverlap struct {
	Policy string   `json:"policy"`
	On     []string `json:"on" nullable:"false" doc:"The kinds of incidents that both policies cover"`
}

// PolicyConflict is an overlap in which one policy would hide the other.
type PolicyConflict struct {
	PolicyOverlap
	Removed bool `json:"removed,omitempty" doc:"The other policy covers nothing else, so replacing it removes it"`
}

func (o *PolicyOverlap) String() string {
	return fmt.Sprintf("the policy %s responds to %s", o.Policy, strings.Join(o.On, ", "))
}

// covered returns the kinds of incidents to which the policy applies.
func (p *Policy) covered() []string {
	if len(p.On) > 0 {
		return p.On
	}
	return slices.DeleteFunc(shared.IncidentKinds(), func(kind string) bool { return shared.MustBeNamed(kind) || kind == incident.Spread })
}

// siblings are policies for the same VM, the same account, or all VMs, sorted by name.
type siblings []NamedPolicy

func (p *Policy) scope() fsm.Target { return fsm.Target{VM: p.VM, Account: p.Account} }

func byScope(all []NamedPolicy) map[fsm.Target]siblings {
	groups := map[fsm.Target]siblings{}
	for _, p := range all {
		groups[p.scope()] = append(groups[p.scope()], p)
	}
	return groups
}

// withPolicy returns policies as they are once p is stored.
func withPolicy(all []NamedPolicy, p *NamedPolicy) []NamedPolicy {
	all = append(slices.DeleteFunc(slices.Clone(all), func(other NamedPolicy) bool { return other.Name == p.Name }), *p)
	slices.SortFunc(all, func(a, b NamedPolicy) int { return strings.Compare(a.Name, b.Name) }) // the order in which they are stored
	return all
}

// hiding returns the siblings that respond to kinds of p in its place. It reports p as hidden if it has lost a kind only because of its
// name, or has no kind left. It is no mistake if a policy for all kinds leaves some to those that name them.
func (g siblings) hiding(p *NamedPolicy) (by []PolicyOverlap, hidden bool) {
	left := 0
	for _, kind := range p.covered() {
		winner := highest(g, p.VM, p.Account, kind)
		if winner.Name == p.Name {
			left++
			continue
		}
		hidden = hidden || winner.ranksLike(&p.Policy)
		i := slices.IndexFunc(by, func(o PolicyOverlap) bool { return o.Policy == winner.Name })
		if i < 0 {
			i, by = len(by), append(by, PolicyOverlap{Policy: winner.Name})
		}
		by[i].On = append(by[i].On, kind)
	}
	return by, hidden || left == 0
}

// ranksLike reports whether only the names decide between two siblings.
func (p *Policy) ranksLike(sibling *Policy) bool { return (len(p.On) == 0) == (len(sibling.On) == 0) }

// conflicts returns the policies that would hide p, or that p would hide. A policy can still be edited if it hides no more than it did.
func conflicts(all []NamedPolicy, p *NamedPolicy) (found []PolicyConflict) {
	before := byScope(all)[p.scope()]
	old, after := find(before, p.Name), siblings(withPolicy(before, p))
	for i := range after {
		other := &after[i]
		both := intersection(p.covered(), other.covered())
		var conflict bool
		switch {
		case other.Name == p.Name || len(both) == 0:
		case p.ranksLike(&other.Policy):
			hidAlready := p.Name < other.Name && old != nil && old.ranksLike(&p.Policy) && len(intersection(both, old.covered())) == len(both)
			conflict = !hidAlready
		case len(p.On) == 0:
			conflict = after.namesAllKinds()
		default:
			conflict = after.namesAllKinds() && !before.namesAllKinds()
		}
		if conflict {
			removed := len(other.On) == 0 || len(intersection(other.On, both)) == len(other.On)
			found = append(found, PolicyConflict{PolicyOverlap{other.Name, both}, removed})
		}
	}
	return found
}

// namesAllKinds reports whether the siblings leave nothing to a policy for all kinds.
func (g siblings) namesAllKinds() bool {
	return !slices.ContainsFunc(new(Policy).covered(), func(kind string) bool {
		return !slices.ContainsFunc(g, func(p NamedPolicy) bool { return slices.Contains(p.On, kind) })
	})
}

func intersection(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return !slices.Contains(b, s) })
}

// giveUp returns the other policy of a conflict without the kinds that both cover.
func (c *PolicyConflict) giveUp(other Policy) Policy {
	other.On = slices.DeleteFunc(slices.Clone(other.On), func(kind string) bool { return slices.Contains(c.On, kind) })
	return other
}

// afterReplacing returns policies as they are once the other policies of conflicts have given up their kinds.
func afterReplacing(all []NamedPolicy, replaced []PolicyConflict) (out []NamedPolicy) {
	for _, p := range all {
		switch i := slices.IndexFunc(replaced, func(c PolicyConflict) bool { return c.Policy == p.Name }); {
		case i < 0:
			out = append(out, p)
		case !replaced[i].Removed:
			out = append(out, NamedPolicy{Name: p.Name, Policy: replaced[i].giveUp(p.Policy)})
		}
	}
	return out
}

// whyIneffective returns why a policy does not apply where its author expects it to, or "".
func whyIneffective(view *fsm.View, g siblings, p *NamedPolicy) string {
	if p.Account != "" && !isAccount(view, p.Account) {
		return fmt.Sprintf("it applies to nobody, because no account has the id %q", p.Account)
	}
	by, hidden := g.hiding(p)
	if !hidden {
		return ""
	}
	return "it is hidden: " + overlapsText(by) + " instead"
}

func overlapsText(overlaps []PolicyOverlap) string {
	var texts []string
	for i := range overlaps {
		texts = append(texts, overlaps[i].String())
	}
	return strings.Join(texts, ", and ")
}

// annotate sets the fields of a policy that are not stored. g are its siblings, including itself.
func (p *NamedPolicy) annotate(view *fsm.View, g siblings) {
	p.HiddenBy, p.Hidden = g.hiding(p)
	p.Warning = whyIneffective(view, g, p)
	if later := p.newKinds(); p.Warning == "" && len(later) > 0 {
		p.Warning = "it only proposes for kinds that are newer than it: " + strings.Join(later, ", ") + "; set it again to have it act on them"
	}
}

// ineffectivePolicies names the policies that are hidden or apply to nobody, or returns "".
func ineffectivePolicies(view *fsm.View) string {
	var found text.Findings
	all := policies(view)
	groups := byScope(all)
	for i := range all {
		if why := whyIneffective(view, groups[all[i].scope()], &all[i]); why != "" {
			found.Add(all[i].Name, "policy %s: %s", all[i].Name, why)
		}
	}
	return found.String()
}
