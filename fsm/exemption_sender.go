package fsm

import (
	"net/netip"
	"slices"
)

// An address can be exempt from a filter for all VMs as from a block on that filter's list, and becomes one of the filter's Exceptions.
// No exemption of an address opens the filter of a VM or an account.

// SparedSenders returns the sorted prefixes that exemptions let past a filter for all VMs, nil for any other block. They don't overlap,
// and need not be in the filter's list. Each change of them is a change of the block, with a new Index.
func (v *View) SparedSenders(b *Block) (spared []netip.Prefix) {
	if !b.isFilterForAllVMs() {
		return nil
	}
	for _, e := range b.Exceptions() {
		if e.Target.Prefix.IsValid() {
			spared = append(spared, e.Target.Prefix)
		}
	}
	slices.SortFunc(spared, comparePrefix)
	var outermost []netip.Prefix
	for _, p := range spared {
		if len(outermost) == 0 || !contains(outermost[len(outermost)-1], p) {
			outermost = append(outermost, p)
		}
	}
	return outermost
}

func (b *Block) isFilterForAllVMs() bool { return b.Target.AllVMs && b.IsFilter() }

// withFilters sets PassesFilters in a new exemption that would let an address past a block on a list.
func (s *state) withFilters(e *Exemption) *Exemption {
	ofLists := e.From.Incident == "" && (e.From.On.List != "" || e.From.On == Target{})
	e.PassesFilters = e.Subject.Prefix.IsValid() && ofLists && !s.before(noSenderPassesFilters)
	return e
}

// passesFilter is AppliesTo for an exemption with PassesFilters, and a filter.
func (e *Exemption) passesFilter(b *Block) bool {
	onList := Block{
		ID: b.ID, Original: b.Original, Target: Target{List: b.SenderList()}, Reason: b.Reason, Actor: b.Actor, Incident: b.Incident,
	}
	return b.Target.AllVMs && e.AppliesTo(&onList)
}

// senderExemption returns the exemption that lets an address past a filter. It lacks PassesFilters if there can be none.
func (s *state) senderExemption(b *Block, sender Target) *Exemption {
	e := &Exemption{Subject: sender, From: Cause{Reason: b.Reason, On: Target{List: b.SenderList()}}, Block: b.ID}
	if !b.isFilterForAllVMs() {
		return e
	}
	return s.withFilters(e)
}

// checkSparedSender refuses to take a part out of a filter, unless that is an address in the list of a filter for all VMs.
func (s *state) checkSparedSender(b *Block, t Target) *Error {
	switch {
	case t.given() != 1 || !s.senderExemption(b, t).PassesFilters:
		return &Error{CodeInvalid, "only", "block " + b.ID + " is a filter, and has no exceptions; unblock all of it. " +
			"To spare a VM from a list that is blocked for all VMs: palisade exemption add VM --list LIST"}
	case !s.hasSender(b.Senders(), t.Prefix) && !b.Excepts(t):
		return &Error{CodeInvalid, "only", quote(t.String()) + " is not in list " + b.SenderList()}
	}
	return CheckPrefix("only", t.Prefix)
}
