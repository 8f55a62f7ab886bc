package api

import (
	"fmt"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/util/text"
)

// Every node keeps the whole state in memory. So each operator and billing system has an allowance of what it may store, far above what
// real ones need. Admins have none. Removing or shortening a record is never refused.
const (
	maxOnTarget = 100 // open blocks of one caller on one target

	// shortNoteBytes of notes fit into any new block. Others can lengthen the notes of a caller's blocks, and must not stop its suspensions.
	shortNoteBytes = 256

	// The fleet has room for 50,000 exemptions. Billing leaves a part of it to staff, and operators a part to admins and to unblocking.
	exemptionsForBilling, exemptionsForOperators = 40_000, 45_000
	// objectsPercentForBilling is the part of a kind's limit up to which billing can add objects. One billing system gets half of the limit,
	// or objectsPerVM if that is more.
	objectsPercentForBilling, objectsPerVM = 95, 2

	// Operators leave a part of the room for filters to each other, and to admins and policies.
	filtersOfOperator, filtersForOperators = fsm.MaxFilters * 6 / 10, fsm.MaxFilters * 8 / 10

	// Operators can declare VMs and addresses while the fleet has fewer than these.
	vmsForOperators, addressesForOperators = 200_000, 1_000_000
)

// allowanceOf returns the most that a caller with the scope billing, support or operator may store of a sort; see fsm.Usage.
func allowanceOf(scope fsm.Scope, sort string) fsm.Usage {
	switch sort {
	case fsm.UsageBlocks:
		if scope == fsm.ScopeBilling {
			return fsm.Usage{Count: 50_000, Bytes: 16 << 20}
		}
		return fsm.Usage{Count: 200_000, Bytes: 64 << 20}
	case fsm.UsageExemptions:
		return fsm.Usage{Count: 20_000, Bytes: 8 << 20}
	case fsm.UsageAccounts:
		return fsm.Usage{Count: 50_000, Bytes: 8 << 20}
	}
	return fsm.Usage{Count: 1_000_000, Bytes: 64 << 20} // the leader limits the number of a kind's objects
}

// allowance counts what the ops of one request add to the state.
type allowance struct {
	caller *Caller
	view   *fsm.View        // at the start of the request
	latest func() *fsm.View // has what concurrent requests have added since
	added  map[usageKey]fsm.Usage
	// repeated is what an earlier attempt of this request has added. The views have it already.
	repeated map[usageKey]fsm.Usage
	onTarget map[fsm.Target]int // the caller's open blocks, with those of the request
	filters  int                // that the request adds, less those of an earlier attempt
}

type usageKey struct{ sort, actor string }

// newAllowance returns nil for a caller without one. The scopes that are left can store nothing, or have limits of their own.
func newAllowance(c *Caller, v *fsm.View, latest func() *fsm.View) *allowance {
	if c.Scope != fsm.ScopeBilling && c.Scope != fsm.ScopeOperator && c.Scope != fsm.ScopeSupport {
		return nil
	}
	return &allowance{
		caller: c, view: v, latest: latest,
		added: map[usageKey]fsm.Usage{}, repeated: map[usageKey]fsm.Usage{}, onTarget: map[fsm.Target]int{},
	}
}

// WithoutAllowance is for bans, which have a limit of their own.
func (p *MistakeCheck) WithoutAllowance() *MistakeCheck {
	p.allowance = nil
	return p
}

// Repeats says that the request is a retry, and that an earlier attempt had this result. Its blocks then don't count twice.
func (p *MistakeCheck) Repeats(earlier fsm.Result) {
	a := p.allowance
	for _, item := range earlier.Items {
		if a == nil || item.Block == nil {
			continue
		}
		b, known := a.view.Block(item.Block.ID)
		if known && !b.State.Over() && b.Actor == a.caller.Actor && item.Block.Index == earlier.Index {
			key := usageKey{fsm.UsageBlocks, b.Actor}
			a.repeated[key] = a.repeated[key].Add(fsm.Usage{Count: 1, Bytes: b.NoteBytes()})
			a.onTarget[b.Target] = a.blocksOn(b.Target) - 1
			if b.IsFilter() {
				a.filters--
			}
		}
	}
}

// TakeAllowance counts what an op stores, or refuses it if the caller has no room for that. Refusal calls it, too.
func (p *MistakeCheck) TakeAllowance(op fsm.Op) *wire.Problem {
	a := p.allowance
	if a == nil {
		return nil
	}
	switch op := op.(type) {
	case fsm.AddBlock:
		return a.addBlock(p.resolve(op.Target), a.caller.Actor, len(op.Note)+len(op.PublicNote), op.IsFilter())
	case fsm.Unblock:
		return a.unblock(op)
	case fsm.UndoUnblock:
		if b, known := a.view.Block(op.ID); known && b.State.Over() {
			return a.addBlock(b.Target, b.Actor, b.NoteBytes(), b.IsFilter())
		}
	case fsm.PatchBlock:
		if b, known := a.view.Block(op.ID); known {
			return a.take(fsm.UsageBlocks, b.Actor, fsm.Usage{Bytes: growth(b.Note, op.Note) + growth(b.PublicNote, op.PublicNote)})
		}
	case fsm.GrantExemption:
		return a.addExemption(len(op.Note))
	case fsm.ChangeExemption:
		if e, known := a.view.Exemption(op.ID); known {
			return a.take(fsm.UsageExemptions, e.Actor, fsm.Usage{Bytes: growth(e.Note, &op.Note)})
		}
	case fsm.PutAccount:
		return a.putAccount(op)
	case fsm.DeclareVM:
		return a.declareVM(op)
	case fsm.PutObject:
		if a.caller.Scope == fsm.ScopeBilling { // for staff, the limit of each kind is enough
			return a.putObject(op)
		}
	case fsm.Batch:
		for _, part := range op.Ops {
			if refused := p.TakeAllowance(part); refused != nil {
				return refused
			}
		}
	}
	return nil
}

// growth returns by how many bytes a text gets longer. updated is nil if it stays.
func growth(old string, updated *string) int {
	if updated == nil {
		return 0
	}
	return max(0, len(*updated)-len(old))
}

// take adds to the usage of an actor, who differs from the caller if that changes somebody else's record.
func (a *allowance) take(sort, actor string, more fsm.Usage) *wire.Problem {
	key, limit := usageKey{sort, actor}, allowanceOf(a.caller.Scope, sort)
	own, latest := a.view.Usage(sort, actor).Add(a.added[key]), a.latest().Usage(sort, actor)
	switch {
	case more.Count > 0 && max(own.Count, latest.Count)-a.repeated[key].Count+more.Count > limit.Count:
		return Refuse(wire.CodeConflict, "%s has %d %s, which is the limit for the role %s; remove some first",
			actor, limit.Count, sort, a.caller.Scope)
	case sort == fsm.UsageBlocks && more.Count > 0 && more.Bytes <= shortNoteBytes:
	case more.Bytes > 0 && max(own.Bytes, latest.Bytes)-a.repeated[key].Bytes+more.Bytes > limit.Bytes:
		return Refuse(wire.CodeConflict, "%s has stored %s of text in %s, which is the limit for the role %s; remove or shorten some first",
			actor, text.Size(limit.Bytes, text.Exact), sort, a.caller.Scope)
	}
	a.added[key] = a.added[key].Add(more)
	return nil
}

func (a *allowance) blocksOn(t fsm.Target) int {
	n, counted := a.onTarget[t]
	if counted {
		return n
	}
	for b := range a.view.OpenOn(t) {
		if b.Actor == a.caller.Actor {
			n++
		}
	}
	a.onTarget[t] = n
	return n
}

func (a *allowance) addBlock(t fsm.Target, actor string, noteBytes int, isFilter bool) *wire.Problem {
	if a.blocksOn(t) >= maxOnTarget {
		return Refuse(wire.CodeConflict, "%s has %d open blocks on %s, which is the limit; lift some first", a.caller.Actor, maxOnTarget, t)
	}
	if isFilter {
		if refused := a.addFilter(); refused != nil {
			return refused
		}
	}
	if refused := a.take(fsm.UsageBlocks, actor, fsm.Usage{Count: 1, Bytes: noteBytes}); refused != nil {
		return refused
	}
	a.onTarget[t]++
	return nil
}

func (a *allowance) addFilter() *wire.Problem {
	own, all := a.filters, a.filters
	for b := range a.view.Filters() {
		if vm, known := a.view.VM(b.Target.ToVM); known && vm.Archived() {
			continue
		}
		if all++; b.Actor == a.caller.Actor {
			own++
		}
	}
	switch {
	case own >= filtersOfOperator:
		return Refuse(wire.CodeConflict, "%s has %d filters, which is the limit; lift some first",
			a.caller.Actor, filtersOfOperator)
	case all >= filtersForOperators:
		return Refuse(wire.CodeConflict, "the fleet has %d filters; only an admin can add more", filtersForOperators)
	}
	a.filters++
	return nil
}

// unblock counts the exemptions of a grace period or an exception, and the note on a block that ends later.
func (a *allowance) unblock(op fsm.Unblock) *wire.Problem {
	if n := max(1, len(op.Only)); len(op.Only) > 0 || !op.Until.IsZero() || op.Duration != 0 {
		return a.take(fsm.UsageExemptions, a.caller.Actor, fsm.Usage{Count: n, Bytes: n * len(op.Note)})
	}
	if b, known := a.view.Block(op.ID); known && !op.At.IsZero() && len(op.Note) > shortNoteBytes {
		return a.take(fsm.UsageBlocks, b.Actor, fsm.Usage{Bytes: growth(b.UnblockNote, &op.Note)})
	}
	return nil
}

func (a *allowance) addExemption(noteBytes int) *wire.Problem {
	limit := exemptionsForOperators
	if a.caller.Scope == fsm.ScopeBilling {
		limit = exemptionsForBilling
	}
	if a.view.TotalUsage(fsm.UsageExemptions).Count >= limit {
		return Refuse(wire.CodeConflict, "the fleet has %d exemptions, and the role %s can add no more; end some first", limit, a.caller.Scope)
	}
	return a.take(fsm.UsageExemptions, a.caller.Actor, fsm.Usage{Count: 1, Bytes: noteBytes})
}

func (a *allowance) putAccount(op fsm.PutAccount) *wire.Problem {
	old, known := a.view.Account(op.ID)
	if !known {
		old = &fsm.Account{}
	}
	more := fsm.Usage{Bytes: growth(old.Note, &op.Note)}
	if !known && (op.Note != "" || !op.DoNotBlockUntil.IsZero()) {
		more.Count = 1
	}
	if old.DoNotBlockUntil.IsZero() && !op.DoNotBlockUntil.IsZero() { // it is stored as an exemption, too
		if refused := a.addExemption(0); refused != nil {
			return refused
		}
	}
	return a.take(fsm.UsageAccounts, a.caller.Actor, more)
}

func (a *allowance) declareVM(op fsm.DeclareVM) *wire.Problem {
	vm, known := a.view.VM(op.ID)
	switch {
	case op.OwnerOnly:
	case !known && a.view.CountVMs() >= vmsForOperators:
		return Refuse(wire.CodeConflict, "the fleet has %d VMs; only an admin can declare more", vmsForOperators)
	case known && len(op.Addresses) <= len(vm.Declared):
	case len(op.Addresses) > 0 && a.view.CountAddresses() >= addressesForOperators:
		return Refuse(wire.CodeConflict, "the fleet's VMs have %d addresses; only an admin can declare more", addressesForOperators)
	}
	return nil
}

func (a *allowance) putObject(op fsm.PutObject) *wire.Problem {
	if old, known := a.view.Object(op.Kind, op.ID); known {
		return a.take(op.Kind, a.caller.Actor, fsm.Usage{Bytes: growth(old.Data, &op.Data)})
	}
	if kind, declared := objects.Lookup(op.Kind); declared {
		added := a.added[usageKey{op.Kind, a.caller.Actor}].Count
		if why := BillingLacksRoom(a.view, kind, a.view.Usage(op.Kind, a.caller.Actor).Count, added); why != "" {
			return Refuse(wire.CodeConflict, "%s", why)
		}
	}
	return a.take(op.Kind, a.caller.Actor, fsm.Usage{Count: 1, Bytes: len(op.Data)})
}

// BillingLacksRoom returns why a billing system can't add an object of a kind, or "" if it can. It has own objects in the view, and its
// request has added some since.
func BillingLacksRoom(v *fsm.View, kind *objects.Info, own, added int) string {
	limit := kind.LimitIn(v)
	if share := max(limit/2, objectsPerVM*v.CountVMs()); own+added >= share {
		return fmt.Sprintf("this billing system has %d objects of the kind %s, which is its limit; delete some first", share, kind.Name())
	}
	if all := limit * objectsPercentForBilling / 100; kind.Count(v)+added >= all {
		return fmt.Sprintf("there are %d objects of the kind %s, and only staff can add more; delete some first", all, kind.Name())
	}
	return ""
}
