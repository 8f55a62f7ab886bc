package fsm

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

func (op AddBlock) apply(a *applier) Result {
	b := &Block{
		Terms: op.terms(), Reason: cmp.Or(op.Reason, ReasonManual), Note: op.Note, PublicNote: op.PublicNote, Actor: a.actor,
		State: BlockActive, CreatedAt: a.blockTime(), Index: a.index, Incident: op.Incident, Original: op.Original,
		MailCustomer: op.MailCustomer, EndsOnResale: op.EndsOnResale, BySupport: op.BySupport,
	}
	var refused *Error
	if refused = first(checkWord("reason", b.Reason), checkNote(b.Note), checkPublicNote(b.PublicNote),
		checkWord("incident", b.Incident), checkWord("original", b.Original), checkWord("mail_customer", b.MailCustomer)); refused != nil {
		return Result{Err: refused}
	}
	if b.Target, refused = a.blockTarget(op.Target); refused != nil {
		return Result{Err: refused}
	}
	if refused = checkFilterTerms(b); refused != nil {
		return Result{Err: refused}
	}
	if b.Ports, refused = checkParameters(b, op.Ports, a.before(publicOnlyForLimits)); refused != nil {
		return Result{Err: refused}
	}
	if refused = first(a.checkAllVMs(b), a.checkSenders(b)); refused != nil {
		return Result{Err: refused}
	}
	if b.Holder, refused = a.holderFor(op); refused != nil {
		return Result{Err: refused}
	}
	start, refused := a.setTimes(b, op)
	if refused != nil {
		return Result{Err: refused}
	}
	if refused := a.checkTouched(op, b); refused != nil { // first, because it limits the cost of the next check
		return Result{Err: refused}
	}
	if refused := a.checkUnpaid(b, start); refused != nil {
		return Result{Err: refused}
	}
	id := FormatBlockID(a.lastBlock + 1)
	if a.before(addRespectsOverrides) {
		refused = a.respectOverrides(op, b, start)
	} else {
		refused = a.exemptNewBlock(op, b, id, start)
	}
	if refused != nil {
		return Result{Err: refused}
	}
	a.releaseFormerVMs(b.Target.ToAccount)
	a.lastBlock++
	b.ID = id
	return Result{Block: a.changeBlock(nil, b, EventBlockAdded)}
}

// setTimes sets the start and the end of a block, and returns the start. A block that is not delayed starts now.
func (a *applier) setTimes(b *Block, op AddBlock) (start time.Time, refused *Error) {
	start = a.blockTime()
	if op.StartsAt.After(start) {
		b.State, b.StartsAt = BlockPending, op.StartsAt.UTC()
		start = b.StartsAt
	}
	switch {
	case op.Duration < 0:
		return start, &Error{CodeInvalid, "duration", "is negative"}
	case op.Duration > 0 && !op.EndsAt.IsZero():
		return start, &Error{CodeInvalid, "duration", "is given together with ends_at; give one of them"}
	case op.Duration > 0:
		b.EndsAt = start.Add(op.Duration)
	case !op.EndsAt.IsZero() && !op.EndsAt.After(start):
		return start, &Error{CodeInvalid, "ends_at",
			fmt.Sprintf("%s is not after the start, %s", stamp(op.EndsAt), stamp(start))}
	case !op.EndsAt.IsZero():
		b.EndsAt = op.EndsAt.UTC()
	}
	switch {
	case op.ConfirmWithin < 0:
		return start, &Error{CodeInvalid, "confirm_within", "is negative"}
	case op.ConfirmWithin > MaxConfirmWithin:
		return start, &Error{CodeInvalid, "confirm_within", "is more than 30 days"}
	case op.ConfirmWithin > 0:
		b.ConfirmBy = start.Add(op.ConfirmWithin)
	}
	return start, nil
}

// stamp formats a time for people, to the millisecond.
func stamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.999Z07:00") }

// blockTarget resolves and checks the target of a block. Protected addresses are not a reason to refuse a block on a VM or an account: they
// are left out when the kernel's rules are compiled.
func (a *applier) blockTarget(t Target) (Target, *Error) {
	if given := t.given(); given != 1 {
		detail := "is missing; give a VM, a prefix, an account or a list"
		if given > 1 {
			detail = "names more than one thing; a block has one target: a VM, a prefix, an account or a list"
		}
		return Target{}, &Error{CodeInvalid, "target", detail}
	}
	switch {
	case t.AllVMs:
		return t, nil
	case t.ToAccount != "":
		return t, checkText("target.to_account", t.ToAccount, MaxNameBytes)
	case t.ToVM != "": // also a protected one, because the block does not restrict it
		vm, refused := a.resolveVM("target.to_vm", t.ToVM)
		if refused != nil {
			return Target{}, refused
		}
		return Target{ToVM: vm.ID}, nil
	case t.VM != "":
		vm, refused := a.resolveVM("target.vm", t.VM)
		if refused != nil {
			return Target{}, refused
		}
		if g, ok := table.Get(&a.guards, protectedVMKey(vm.ID)); ok {
			return Target{}, &Error{CodeGuardConflict, "target.vm",
				fmt.Sprintf("VM %s can never be blocked (%s)", vm.ID, oneLine(whyProtected(g.Note)))}
		}
		return Target{VM: vm.ID}, nil
	case t.Account != "":
		return t, checkText("target.account", t.Account, MaxNameBytes)
	case t.List != "":
		if _, ok := table.Get(&a.lists, []byte(t.List)); !ok {
			return Target{}, &Error{CodeNotFound, "target.list", "there is no list " + quote(t.List)}
		}
		return t, nil
	}
	if refused := CheckPrefix("target.prefix", t.Prefix); refused != nil {
		return Target{}, refused
	}
	return t, a.protectedSet().all.refuse("target.prefix", t.Prefix)
}

func (op LiftBlock) apply(a *applier) Result {
	old, refused := a.openBlock(op.ID, op.IfRevision)
	if refused = first(refused, checkNote(op.Note)); refused != nil {
		return Result{Err: refused}
	}
	if a.actor == ByReassignment { // the leader does that since FormatEndsOnResale, and no earlier entry has this actor
		return Result{Block: a.endBlock(old, BlockEnded, ByReassignment, a.Time())}
	}
	b := *old
	b.State, b.LiftedBy, b.LiftedAt, b.Index, b.UnblockNote = BlockLifted, a.actor, a.Time(), a.index, op.Note
	a.changeBlock(old, &b, EventBlockLifted)
	a.forgetOver()
	return Result{Block: &b}
}

func (op LiftReason) apply(a *applier) Result {
	if refused := checkWord("reason", op.Reason); refused != nil {
		return Result{Err: refused}
	}
	if op.Reason == "" {
		return Result{Err: &Error{CodeInvalid, "reason", "is missing; lifting by target needs the reason that is to be lifted"}}
	}
	t := op.Target
	if t.given() != 1 {
		return Result{Err: &Error{CodeInvalid, "target", "give exactly one VM, prefix, account or list"}}
	}
	if t.VM != "" {
		vm, refused := a.resolveVM("target.vm", t.VM)
		if refused != nil {
			return Result{Err: refused}
		}
		t.VM = vm.ID
	}
	open := slices.DeleteFunc(slices.Collect(a.OpenOn(t)), func(b *Block) bool { return b.Reason != op.Reason })
	if len(open) == 0 {
		return Result{Err: &Error{CodeNotFound, "reason",
			fmt.Sprintf("%s is not blocked for the reason %s%s", quote(t.String()), quote(op.Reason), a.elsewhere(t, op.Reason))}}
	}
	if len(open) > MaxBatchOps {
		return Result{Err: &Error{CodeInvalid, "target",
			fmt.Sprintf("%d blocks would be lifted, at most %d are in one step; lift them by id", len(open), MaxBatchOps)}}
	}
	items := make([]Result, len(open))
	for i, b := range open {
		items[i] = Result{Index: a.index, Block: a.endBlock(b, BlockLifted, a.actor, a.Time())}
	}
	return Result{Items: items}
}

// elsewhere returns a text that names a block with this reason on the VM's account, "" if there is none.
func (a *applier) elsewhere(t Target, reason string) string {
	vm, ok := table.Get(&a.vms, []byte(t.VM))
	if !ok {
		return ""
	}
	for b := range a.OpenOn(Target{Account: vm.Owner}) {
		if b.Reason == reason {
			return fmt.Sprintf("; block %s on %s has this reason", b.ID, b.Target)
		}
	}
	return ""
}

// openBlock returns an active or pending block. If a revision is given, the block must have it.
func (a *applier) openBlock(id string, revision uint64) (*Block, *Error) {
	if _, ok := ParseBlockID(id); !ok {
		return nil, &Error{CodeInvalid, "id", quote(id) + ` is not a valid block id, which looks like "b17"`}
	}
	b, ok := a.Block(id)
	if !ok {
		return nil, &Error{CodeNotFound, "id", "there is no block " + id}
	}
	if b.State == BlockLifted {
		return nil, &Error{CodeConflict, "id",
			fmt.Sprintf("block %s was lifted already, by %s at log index %d", id, quote(b.LiftedBy), b.Index)}
	}
	if b.State == BlockEnded {
		return nil, &Error{CodeConflict, "id",
			fmt.Sprintf("block %s ended by itself (%s) at %s", id, b.LiftedBy, stamp(b.LiftedAt))}
	}
	return b, checkRevision(revision, b.Revision)
}

func (a *applier) endBlock(old *Block, state BlockState, by string, at time.Time) *Block {
	b := *old
	b.State, b.LiftedBy, b.LiftedAt, b.Index = state, by, at, a.index
	event := EventBlockLifted
	if state == BlockEnded {
		event = EventBlockEnded
	}
	a.changeBlock(old, &b, event)
	a.forgetOver()
	return &b
}

func (a *applier) changeBlock(old, block *Block, event EventType) *Block {
	block.Revision = a.index
	a.setBlock(old, block)
	a.emit(Event{Type: event, Block: block})
	if block.State.Over() {
		a.endWithBlock(block)
	}
	return block
}

func equalBlocks(a, b *Block) bool { return reflect.DeepEqual(a, b) }
