package fsm

import (
	"cmp"
	"fmt"
	"iter"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm/internal/table"
)

// A filter is a block that names senders, and applies only to packets on their way into a NIC. It protects a customer, and does not
// restrict them. So it has its own target, ToVM or ToAccount, and no code that looks up the blocks on a VM or an account finds it.

// Limits of filters. Every node has all of them.
const (
	MaxSenderPrefixes  = 32 // in one block
	maxFiltersOfTarget = 16
	// MaxFilters limits those in the fleet, without the filters of archived VMs. Each change costs a node time in proportion to them.
	MaxFilters = 2000
	// MaxListedSenders limits the prefixes in all lists that filters name as their senders. Each list counts once.
	MaxListedSenders = 250_000
)

// Senders are the senders that a block names: exactly one field is set.
type Senders struct {
	Prefixes []netip.Prefix `pb:"1" audit:"prefixes"` // sorted in a Block
	List     string         `pb:"2,intern" audit:"list"`
}

func (p *Senders) equal(o *Senders) bool {
	if p == nil || o == nil {
		return p == o
	}
	return p.List == o.List && slices.Equal(p.Prefixes, o.Prefixes)
}

// Senders returns From or ExceptFrom, or nil for an ordinary block.
func (t *Terms) Senders() *Senders { return cmp.Or(t.From, t.ExceptFrom) }

// SenderList returns the name of the list that has the filter's senders, or "".
func (t *Terms) SenderList() string {
	if p := t.Senders(); p != nil {
		return p.List
	}
	return ""
}

// IsIncoming reports whether the target is the traffic to a VM or an account.
func (t Target) IsIncoming() bool { return t.ToVM != "" || t.ToAccount != "" }

// Receiver returns the VM or the account to which the traffic of an incoming target goes. It returns other targets as they are.
func (t Target) Receiver() Target {
	if t.IsIncoming() {
		return Target{VM: t.ToVM, Account: t.ToAccount}
	}
	return t
}

func incomingKey() []byte { return []byte{'i'} }

// Filters iterates over all active and pending filters.
func (s *state) Filters() iter.Seq[*Block] {
	return func(yield func(*Block) bool) {
		for _, key := range [][]byte{targetKey(Target{AllVMs: true}), incomingKey()} {
			for b := range s.openUnder(key) {
				if b.IsFilter() && !yield(b) {
					return
				}
			}
		}
	}
}

// FiltersOf returns the active and pending filters for a VM, for its account and for all VMs. See also SparedFrom.
func (s *state) FiltersOf(vm *VM) (blocks []*Block) {
	for _, t := range append(FilterTargets(vm), Target{AllVMs: true}) {
		blocks = slices.AppendSeq(blocks, s.OpenOn(t))
	}
	return slices.DeleteFunc(blocks, func(b *Block) bool { return !b.IsFilter() })
}

// SparedFrom reports whether a filter leaves a VM out. Only one on all VMs does: it spares protected and exempt VMs.
func (s *state) SparedFrom(b *Block, vm *VM) bool {
	if !b.Target.AllVMs {
		return false
	}
	_, protected := s.protectedSet().vms[vm.ID]
	return protected || slices.ContainsFunc(s.ExemptionsOf(vm), func(e *Exemption) bool { return e.AppliesTo(b) })
}

// Receivers iterates over the VMs that have an incoming target among their FilterTargets. It includes protected VMs, and skips those
// that are gone.
func (s *state) Receivers(t Target) iter.Seq[*VM] {
	return func(yield func(*VM) bool) {
		if !t.IsIncoming() {
			return
		}
		for _, vms := range []iter.Seq[*VM]{s.vmsIn(t.Receiver()), s.keepingFiltersOf(t.ToAccount)} {
			for vm := range vms {
				if vm.State != VMGone && !yield(vm) {
					return
				}
			}
		}
	}
}

// checkFilterTerms refuses senders that don't go with the target or the other terms of a block, and a target that needs senders.
func checkFilterTerms(b *Block) *Error {
	invalid := func(field, detail string) *Error { return &Error{CodeInvalid, field, detail} }
	field := b.sendersField()
	switch {
	case !b.IsFilter() && b.Target.IsIncoming():
		return invalid("target", "to_vm and to_account need from or except_from; to block all traffic, give vm or account")
	case !b.IsFilter():
		return nil
	case b.From != nil && b.ExceptFrom != nil:
		return invalid(field, "is given together with except_from; add a block for each")
	case !b.Target.IsIncoming() && !b.Target.AllVMs:
		return invalid(field, "needs the target to_vm, to_account or all_vms")
	case (len(b.Senders().Prefixes) == 0) == (b.SenderList() == ""):
		return invalid(field, "give either prefixes or a list")
	case b.Target.AllVMs && b.ExceptFrom != nil:
		return invalid(field, "is not for all VMs; close the ports for all VMs, and exempt the remote network from that")
	case b.Target.AllVMs && b.SenderList() == "":
		return invalid(field, "needs a list for all VMs; to keep an address away from all VMs, block that address")
	case b.Kind != Drop && b.Kind != Ports:
		return invalid("kind", "a filter is of kind drop or ports")
	case b.ExceptFrom != nil && b.Kind != Ports:
		return invalid(field, "needs ports, or it would cut the VM off from everybody else")
	case b.Direction != In:
		return invalid("direction", "a filter applies only to packets to a VM: give in, or no direction")
	case b.NewOnly && b.Kind != Drop:
		return invalid("new_only", "does not go with ports")
	case b.PublicOnly:
		return invalid("public_only", "does not apply to a filter")
	case b.Reason == ReasonUnpaid:
		return invalid("reason", "a filter suspends nobody; give another reason than unpaid")
	case b.MailCustomer != "":
		return invalid("mail_customer", "customers are never mailed about a filter")
	}
	return nil
}

func (t *Terms) sendersField() string {
	if t.From != nil {
		return "from"
	}
	return "except_from"
}

// sorted returns a copy with sorted prefixes, each once.
func (p *Senders) sorted() *Senders {
	if p == nil {
		return nil
	}
	return &Senders{Prefixes: sortedSet(p.Prefixes, comparePrefix), List: p.List}
}

// checkSenders refuses a filter whose senders are not valid, or for which the fleet has no room. For any block, it checks the use
// of a feed.
func (a *applier) checkSenders(b *Block) *Error {
	if !b.IsFilter() {
		return a.checkFeedUse(b)
	}
	field := b.sendersField()
	if b.ExceptFrom != nil && closesTooMuch(b.Ports) {
		return &Error{CodeInvalid, "ports", "would cut the VM off; " + portsAdvice()}
	}
	if refused := checkCount(field, len(b.Senders().Prefixes), MaxSenderPrefixes); refused != nil {
		refused.Detail += "; put them into a list"
		return refused
	}
	for _, p := range b.Senders().Prefixes {
		if refused := CheckPrefix(field, p); refused != nil {
			return refused
		}
		if g, protected := a.protectedSet().all.around(p); protected && b.From != nil {
			return &Error{CodeGuardConflict, field, fmt.Sprintf("%s can never be blocked (%s)", Target{Prefix: p}, oneLine(g.Why))}
		}
	}
	if name := b.SenderList(); name != "" {
		set, known := table.Get(&a.contents, []byte(name))
		if !known {
			return &Error{CodeNotFound, field, "there is no list " + quote(name)}
		}
		if refused := first(a.checkFeedUse(b), a.roomForListedSenders(field, name, set, b.ID)); refused != nil {
			return refused
		}
	}
	if stored, known := a.Block(b.ID); known && !stored.State.Over() { // an edit
		return nil
	}
	return a.roomForFilter(b.Target)
}

func (s *state) roomForFilter(t Target) *Error {
	var onTarget, all int
	for b := range s.OpenOn(t) {
		if b.IsFilter() {
			onTarget++
		}
	}
	for range s.Filters() {
		all++
	}
	if all >= s.filterLimit() { // only then is it worth a lookup for each
		for b := range s.Filters() {
			if _, archived := table.Get(&s.archived, []byte(b.Target.ToVM)); archived {
				all--
			}
		}
	}
	switch {
	case onTarget >= maxFiltersOfTarget:
		return &Error{CodeConflict, "target", fmt.Sprintf("%s has %d blocks already; lift one, or name a list", t, onTarget)}
	case all >= s.filterLimit():
		return &Error{CodeConflict, "target", fmt.Sprintf("the fleet has %d filters already; lift one", all)}
	}
	return nil
}

// roomForListedSenders refuses a list with this content as senders, if it does not fit beside the other lists that filters name.
// edited is the id of a filter whose present list does not count, or "".
func (s *state) roomForListedSenders(field, name string, set PrefixSet, edited string) *Error {
	total, counted := set.n, map[string]bool{}
	for b := range s.Filters() {
		if other := b.SenderList(); other != "" && other != name && !counted[other] && b.ID != edited {
			content, _ := table.Get(&s.contents, []byte(other))
			total, counted[other] = total+content.n, true
		}
	}
	if total <= MaxListedSenders {
		return nil
	}
	return &Error{CodeConflict, field, fmt.Sprintf(
		"with list %s, the lists that filters name as their senders would have %d prefixes; at most %d are allowed",
		quote(name), total, MaxListedSenders)}
}

// checkListedSenders refuses new content that is too large for the filters that name its list as their senders. They keep the old content.
func (s *state) checkListedSenders(name string, set PrefixSet) *Error {
	if !slices.ContainsFunc(s.BlocksUsingList(name), (*Block).IsFilter) {
		return nil
	}
	return s.roomForListedSenders("prefixes", name, set, "")
}

// appliesToFilter is AppliesTo for a filter. No customer's exemption from a reason, from ports or from rate limits opens such a block.
func (e *Exemption) appliesToFilter(b *Block) bool {
	c := &e.From
	switch {
	case e.PassesFilters:
		return e.passesFilter(b)
	case c.Block != "":
		return c.Block == b.originalID()
	case c.Incident != "":
		return c.Incident == b.Incident && e.Subject == b.Target
	case !b.Target.AllVMs, e.Subject.VM == "" && e.Subject.Account == "":
		return false
	}
	return c.On.List == b.SenderList() && c.Author == "" && (c.Reason == "" || c.Reason == b.Reason)
}
