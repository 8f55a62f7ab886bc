// Package recovery compares the state that a fleet has (from) with another one that is to replace it (to), for example from a backup. It
// finds the blocks and the agreements, such as protected prefixes, that would be lost, those that would come back, and the ops that carry
// over the losses. After a recovery, it finds the harm of the changes that were lost. It is pure: no clock, no I/O.
package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/floor"
)

// Loss is a block, or an agreement such as a protected prefix, that exists now and that the restored state lacks.
type Loss struct {
	// Block would be lost; nil if only a kernel has the element, or if What describes the loss.
	Block *fsm.Block
	// Element is in the kernel of a node, but in neither state.
	Element enforce.Element
	// What describes all other losses in words.
	What string
	// Agreed is true if the loss blocks nothing now: a block that has not started, a list without a block, the protection of a prefix or
	// VM, a time before which a VM or an account must not be blocked, or something that a customer has, such as a quota.
	Agreed bool
	// Unkept is the reason why the loss can't be carried over, empty if it can.
	Unkept string
	ops    []fsm.Op
	// dependent is an object whose op Try has yet to add to ops.
	dependent *dependent
}

// String describes the loss for people, on one line.
func (l Loss) String() string {
	if l.What != "" {
		return l.What
	}
	if l.Block == nil {
		return l.Element.String() + " (blocked in this node's kernel, but neither state has such a block)"
	}
	return describe(l.Block)
}

func describe(b *fsm.Block) string {
	since := "since " + stamp(b.Since())
	if b.State == fsm.BlockPending {
		since = "to start at " + stamp(b.StartsAt)
	}
	return fmt.Sprintf("%s: %s on %s, reason %s, %s", b.ID, b.Kind, b.Target, b.Reason, since)
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05Z") }

// Losses returns the blocks and agreements that the old state (from) has and the restored one (to) lacks: properties of blocked VMs,
// lists, blocks that are in force or have not started, times before which VMs and accounts must not be blocked, and protected prefixes and
// VMs. If the old state is the newer one, they include changes of VMs' owners and of customers' objects, such as quotas, exceptions and
// apps. They are in the order in which they can be carried over.
//
// A block is not lost if the restored state has another block on the same target that does at least the same, for the same reason, starts
// no later and ends no sooner. A block for another reason, or one that ends sooner, could end although nobody has lifted this one. A block
// is not lost either if the restored state knows that it was lifted or has ended: then that state is the newer one.
func Losses(from, to *fsm.View) []Loss {
	c := comparison{from: from, to: to, guarded: newlyGuarded(from, to), backupIsStale: from.Index() > to.Index()}
	c.lives()
	c.owners()
	c.vms()
	c.lists()
	c.exemptions()
	c.blocks()
	c.formerOwners()
	c.objects()
	c.promises()
	c.guards()
	return c.out
}

// comparison collects the losses between two states.
type comparison struct {
	from, to *fsm.View
	guarded  []fsm.ProtectedPrefix // protected only in the restored state
	out      []Loss
	// backupIsStale is true if the old state (from) has log entries after the end of the restored one (to).
	backupIsStale bool
}

func (c *comparison) blocks() {
	for b := range c.from.Blocks("") {
		if b.State.Over() || hasEnded(c.to, b) {
			continue
		}
		l := Loss{Block: b, Agreed: b.State == fsm.BlockPending}
		switch protection := c.guardOn(b.Target.Prefix.Overlaps); {
		case isEdited(c.to, b) && !c.backupIsStale:
			continue
		case isEdited(c.to, b): // beside its old version, it would not shut out a sender whom the edit has removed
			l.What = describe(b) + "; its senders or ports were changed after the backup was made"
			l.ops = append([]fsm.Op{fsm.LiftBlock{ID: b.ID}}, c.carryOver(b)...)
		case !c.isRestored(b):
			l.ops = c.carryOver(b)
		case protection != "": // the restored state has the block, but does not enforce it on the protected part
			l.What, l.Unkept = describe(b)+"; a part of it is "+protection, unguard
		default:
			continue
		}
		c.out = append(c.out, l)
	}
}

// hasEnded reports whether this very block was lifted or has ended in the view.
func hasEnded(v *fsm.View, b *fsm.Block) bool {
	o, known := v.Block(b.ID)
	undone := known && b.Override != nil && b.Override.At.After(o.LiftedAt)
	return known && !undone && o.State.Over() && o.Target == b.Target && o.CreatedAt.Equal(b.CreatedAt)
}

// isEdited reports whether the view has this very filter, open and with other senders or ports.
func isEdited(v *fsm.View, b *fsm.Block) bool {
	o, known := v.Block(b.ID)
	return known && !o.State.Over() && o.CreatedAt.Equal(b.CreatedAt) && b.IsFilter() && o.IsFilter() && !fsm.SameTerms(o.Terms, b.Terms)
}

// isRestored reports whether the restored state has a block that stands in for b. A stricter one does not if it has been lifted since the
// backup: staff are asked to lift it again, and nothing would be left.
func (c *comparison) isRestored(b *fsm.Block) bool {
	return slices.ContainsFunc(standIns(c.to, b), func(o *fsm.Block) bool { return fsm.SameTerms(o.Terms, b.Terms) || !hasEnded(c.from, o) })
}

// standIns returns the view's blocks on the same target and for the same reason that start no later than b, end no sooner, and stop all
// that it stops. No other block replaces a block on all VMs, because each has its own exceptions.
func standIns(v *fsm.View, b *fsm.Block) (found []*fsm.Block) {
	for o := range v.OpenOn(b.Target) {
		sparesMore := slices.ContainsFunc(o.Exceptions(), func(e fsm.BlockException) bool { return !b.Excepts(e.Target) })
		endsSooner := o.Holder != nil && (b.Holder == nil || *o.Holder != *b.Holder) || o.EndsOnResale && !b.IsForCustomer()
		if b.Target.AllVMs && o.ID != b.ID || sparesMore || endsSooner {
			continue
		}
		if o.Reason == b.Reason && begins(o, b) && lasts(o, b) && o.Covers(&b.Terms) {
			found = append(found, o)
		}
	}
	return found
}

// begins reports whether block o is in force, or starts no later than b.
func begins(o, b *fsm.Block) bool {
	return o.State == fsm.BlockActive || !o.StartsAt.After(start(b))
}

func start(b *fsm.Block) time.Time {
	if b.State == fsm.BlockPending {
		return b.StartsAt
	}
	return b.Since()
}

// lasts reports whether block o lasts at least as long as b.
func lasts(o, b *fsm.Block) bool {
	ends, least := end(o), end(b)
	return ends.IsZero() || !least.IsZero() && !ends.Before(least)
}

// end returns when a block ends by itself, zero if it does not.
func end(b *fsm.Block) time.Time {
	if b.EndsAt.IsZero() || !b.ConfirmBy.IsZero() && b.ConfirmBy.Before(b.EndsAt) {
		return b.ConfirmBy
	}
	return b.EndsAt
}

// carryOver returns the ops that carry over a block of the old state, and its VM if the restored state does not have that.
func (c *comparison) carryOver(b *fsm.Block) (ops []fsm.Op) {
	if vm, known := c.from.VM(b.Target.Receiver().VM); known {
		if _, has := c.to.VM(vm.ID); !has {
			ops = c.declare(vm)
		}
	}
	op := fsm.AddBlock{
		Target: b.Target, Terms: b.Terms, Reason: b.Reason, Note: carried(b.Note, b.ID), StartsAt: b.StartsAt, EndsAt: end(b), Force: true,
		PublicNote: b.PublicNote, Override: b.Override, Holder: b.Holder, Incident: b.Incident, MailCustomer: b.MailCustomer,
		EndsOnResale: b.EndsOnResale, BySupport: b.BySupport,
	}
	if c.from.HasExemptions() {
		op.Original = cmp.Or(b.Original, b.ID)
	}
	return append(ops, op)
}

// carried returns the note of a block that was carried over.
func carried(note, id string) string {
	text := "carried over from " + id
	if note != "" {
		text = note + " (" + text + ")"
	}
	if len(text) > fsm.MaxNoteBytes {
		return note
	}
	return text
}

// Retired returns the ids of the nodes that are members in the restored state (to) but retired in the old one (from), sorted.
func Retired(from, to *fsm.View) []string {
	var out []string
	for n := range to.Nodes() {
		if old, ok := from.Node(n.ID); ok && n.Member() && !old.Member() {
			out = append(out, n.ID)
		}
	}
	return out
}

// Return is something that was lifted, removed or has ended since the backup was made, and would come back with it.
type Return struct {
	// Block would be in force or start again; nil if What describes the return.
	Block *fsm.Block
	What  string
}

// String describes the return for people, on one line.
func (r Return) String() string {
	if r.Block == nil {
		return r.What
	}
	return describe(r.Block) + ": it was lifted, or has ended, after the backup was made"
}

// Returns returns what would come back if the restored state (to) replaced the old one (from): blocks that are over in the old state,
// protected prefixes and VMs, and times before which VMs and accounts must not be blocked.
func Returns(from, to *fsm.View) []Return {
	var out []Return
	for b := range to.Blocks("") {
		if !b.State.Over() && len(standIns(from, b)) == 0 && hasEnded(from, b) {
			out = append(out, Return{Block: b})
		}
	}
	for vm := range to.VMs("") {
		old, known := from.VM(vm.ID)
		if known && vm.DoNotBlockUntil.After(old.DoNotBlockUntil) {
			out = append(out, Return{What: fmt.Sprintf("VM %s is not to be blocked for %s before %s", vm.ID, fsm.ReasonUnpaid,
				stamp(vm.DoNotBlockUntil))})
		}
	}
	for a := range to.Accounts("") {
		if a.DoNotBlockUntil.IsZero() {
			continue
		}
		if old, known := from.Account(a.ID); !known || a.DoNotBlockUntil.After(old.DoNotBlockUntil) {
			out = append(out, Return{What: fmt.Sprintf("account %s is not to be blocked for %s before %s", a.ID, fsm.ReasonUnpaid,
				stamp(a.DoNotBlockUntil))})
		}
	}
	current := guardsOf(from)
	for g := range to.Guards() {
		if !current[guardKey{g.Prefix, g.VM}] {
			out = append(out, Return{What: guardText(g) + ": it can't be blocked again"})
		}
	}
	return out
}

// Keep returns the ops that carry over all losses that can be carried over. Call Try first, and apply the ops directly after
// fsm.BeginEpoch and the raise to fsm.Floor: exceptions refer to the ids that their blocks get then.
func Keep(losses []Loss) []fsm.Op {
	var out []fsm.Op
	for _, l := range losses {
		out = append(out, l.ops...)
	}
	return out
}

// Try applies the ops of the losses to a copy of the restored state (to), which it raises to fsm.Floor as the restore does. If an op is
// refused, the loss gets the reason as Unkept. Try also completes the ops of exceptions, because the new id of a block depends on which
// blocks before it are refused.
func Try(to *fsm.View, losses []Loss) error {
	state, err := to.Clone()
	if err != nil {
		return err
	}
	for _, op := range floor.Ops(to) {
		if _, err := try(state, op); err != nil {
			return err
		}
	}
	newIDs := map[string]string{} // of blocks, by their old ids
	for i := range losses {
		l := &losses[i]
		if d := l.dependent; d != nil {
			id, kept := newIDs[d.owner.Block]
			if !kept {
				l.Unkept, l.ops = "the restored state refuses block "+d.owner.Block, nil
				continue
			}
			l.ops, l.dependent = append(l.ops, d.putFor(id)), nil
		}
		for k := range l.ops {
			l.ops[k] = onExemption(state.View(), l.ops[k])
			res, err := try(state, l.ops[k])
			if err != nil {
				return err
			}
			if res.Err != nil {
				l.Unkept, l.ops = res.Err.Error(), nil
				break
			}
			if l.Block != nil && res.Block != nil {
				number, _ := fsm.ParseBlockID(res.Block.ID)
				newIDs[l.Block.ID] = fsm.FormatBlockID(number + fsm.EpochBlockGap) // the copy has not begun the new epoch
			}
		}
	}
	return nil
}

func try(state *fsm.Store, op fsm.Op) (fsm.Result, error) {
	v := state.View()
	data, err := fsm.MarshalCommand(fsm.Command{Time: v.Time(), Actor: "restore", Op: op})
	if refused, ok := errors.AsType[*fsm.Error](err); ok {
		return fsm.Result{Err: refused}, nil
	}
	if err != nil {
		return fsm.Result{}, err
	}
	res, err := state.ApplyBatch([]fsm.Entry{{Index: v.Index() + 1, Data: data}})
	if err != nil {
		return fsm.Result{}, err
	}
	return res[0], nil
}
