package successor

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// maxFormers is how many VMs that are gone are remembered. If there are more, the oldest ones without a successor are forgotten.
const maxFormers = shared.MaxSuccessions - maxNoted

// maxNoted limits the records of VMs that one log entry changes, so that a block that is written after it does not have to wait.
const maxNoted = 500

// step is a change that is made as a whole or not at all.
type step struct {
	actor string // "" for this node
	ops   []fsm.Op
	// instead is written, with the reason, if the state machine refuses the ops for good; nil if they are only tried again.
	instead func(why string) fsm.Op
}

// plan returns the changes that the leader has to make next. It has no clock and no I/O. All earlier changes are in the state, so another
// leader goes on where this one ended.
func plan(b *belongings, arrived map[string]time.Time, departed map[string]departure, now time.Time) (steps []step) {
	view := b.view
	p := planner{belongings: b, arrived: arrived, follow: followOf(view), now: now, known: map[string]former{}}
	if steps = p.answerReuses(); len(steps) > 0 { // the other steps depend on the answers
		return steps
	}
	for o, f := range kindFormer.All(view) {
		vm, known := view.VM(o.ID)
		if !known || vm.State != fsm.VMGone && !f.Gone.IsZero() || vm.Life > o.Revision {
			ops := append(p.followEarlierLife(o.ID, f), p.liftOriginals(vm, f)...)
			steps = append(steps, step{ops: append(ops, kindFormer.Delete(o.ID, o.Revision))})
			continue
		}
		p.known[o.ID] = f
		if op := p.reviseSource(o, f, vm); op != nil {
			steps = append(steps, step{ops: []fsm.Op{op}})
		} else if s := p.next(o, f); s != nil {
			steps = append(steps, *s)
		}
	}
	steps = append(steps, p.noteSources()...)
	var noted []string
	for _, id := range slices.Sorted(maps.Keys(departed)) {
		vm, known := view.VM(id)
		if _, stored := p.known[id]; stored || !known || vm.State != fsm.VMGone {
			continue
		}
		if b.matters(vm, &fsm.VM{}) {
			p.known[id] = newFormer(departed[id].vm, vm)
			noted = append(noted, id)
		}
	}
	ops := p.forgetSurplus()
	for _, id := range noted {
		if f, kept := p.known[id]; kept {
			ops = append(ops, kindFormer.Put(id, f, nil))
		}
	}
	for some := range slices.Chunk(ops, maxNoted) {
		steps = append(steps, step{ops: some})
	}
	return steps
}

type planner struct {
	*belongings
	arrived map[string]time.Time
	heirs   map[trait][]*fsm.VM // new VMs by their traits; made when it is needed
	follow  []string
	now     time.Time
	known   map[string]former
}

// next returns the next change for a VM that is gone, or nil if there is none.
func (p *planner) next(o *fsm.Object, f former) *step {
	gone, _ := p.view.VM(o.ID)
	heir, known := p.view.VM(f.VM)
	there := known && isThere(heir)
	put := func(f former) fsm.Op { return kindFormer.Put(o.ID, f, o) }
	if known {
		if ops := p.liftKeptCopies(gone, heir, f); len(ops) > 0 {
			return &step{ops: ops}
		}
	}
	switch settled, passed := p.passedOn(gone, f); {
	case known && heir.Life > o.Revision: // another customer has got the successor's id
		if f.State == stateFollowed || f.State == stateDeclined {
			f.close()
		} else {
			f.State, f.VM = stateAlone, ""
		}
		return &step{ops: []fsm.Op{put(f)}}
	case passed:
		return &step{ops: []fsm.Op{put(settled)}}
	case f.State == stateAsked && there && !f.Gone.IsZero() && f.Service == "" && p.unrelated(gone, heir, f.Same): // its owner has arrived
		f.State, f.VM = stateAlone, ""
		return &step{ops: []fsm.Op{put(f)}}
	case f.State == stateAsked && there && f.Service == "" && p.lapses(gone, f):
		f.State, f.VM = stateAlone, ""
		return &step{ops: []fsm.Op{put(f)}}
	case f.State == stateAsked && there && f.Why == "" && (p.restored(gone, heir, f.Same) || returnsToOwner(gone, heir)):
		f.State = stateFollows
		return &step{ops: []fsm.Op{put(f)}}
	case f.State == stateAsked && known && p.reinstalledAs(heir) != nil: // the question is about the machine, whatever its id
		f.VM = p.reinstalledAs(heir).ID
		return &step{ops: []fsm.Op{put(f)}}
	case f.State == stateAlone, f.State == stateAsked && (!there || p.hasCloserCandidate(gone, f)):
		vm, same := p.heir(gone, f)
		if vm == nil {
			return nil
		}
		f.State, f.VM, f.Same, f.Since, f.Why = stateAsked, vm.ID, same, p.now.UTC(), ""
		f.By, f.Service = "", ""
		if p.followsBySetting(same) && len(clientsOf(p.view, gone)) == 0 || p.escapes(gone, vm, same) || p.restored(gone, vm, same) {
			f.State = stateFollows
		}
		return &step{ops: []fsm.Op{put(f)}}
	case f.State == stateFollows && !there: // it was deleted before everything was transferred
		f.State = stateAlone
		return &step{ops: []fsm.Op{put(f)}}
	case f.State != stateFollows:
		return nil
	}
	instead := func(why string) fsm.Op {
		asked := f
		asked.State, asked.Why = stateAsked, why
		return put(asked)
	}
	lacks := p.missing(gone, heir)
	for _, b := range lacks.blocks {
		if slices.Contains(f.Blocks, b.ID) || f.Service != "" && b.Actor == f.By && b.Reason == fsm.ReasonUnpaid { // billing blocks anew
			continue
		}
		if gone.OriginalID != "" && p.copyOn(heir, b) != nil { // see separate
			continue
		}
		done := f
		done.Blocks = append(slices.Clone(f.Blocks), b.ID)
		// The patch changes nothing. It is refused if somebody has lifted or changed the block since, and the whole step with it.
		unchanged := fsm.PatchBlock{ID: b.ID, IfRevision: b.Revision}
		return &step{actor: b.Actor, instead: instead, ops: []fsm.Op{unchanged, copied(b, heir.ID, p.now), put(done)}}
	}
	if runs(gone) && f.By == "" { // the migration may still fail, so the source keeps its settings
		return nil
	}
	f.State = stateFollowed
	return &step{instead: instead, ops: append(lacks.ops, put(f))}
}

// liftOriginals returns the ops that lift the blocks on a replaced VM's id whose copies were lifted, when a new VM gets that id. Otherwise
// they would cut off a customer whose next reinstallation gets the first id again. A VM that returns from a backup keeps them.
// vm may be nil.
func (p *planner) liftOriginals(vm *fsm.VM, f former) (ops []fsm.Op) {
	if vm == nil || mayBeRestored(vm, f) {
		return nil
	}
	heir, known := p.view.VM(shared.LastReplacement(p.view, vm.ID))
	if !known || heir.ID == vm.ID { // there is no replacement, or another customer has its id by now
		return nil
	}
	remaining := slices.Collect(p.view.OpenOn(fsm.Target{VM: heir.ID}))
	for b := range p.view.OpenOn(fsm.Target{VM: vm.ID}) {
		sameReason := func(other *fsm.Block) bool { return other.Reason == b.Reason }
		if slices.Contains(f.Blocks, b.ID) && !slices.ContainsFunc(remaining, sameReason) {
			ops = append(ops, fsm.LiftBlock{ID: b.ID, IfRevision: b.Revision})
		}
	}
	return ops
}

// mayBeRestored is false if a VM's UUID or its MAC addresses show that it is not the gone VM that had its id.
func mayBeRestored(vm *fsm.VM, f former) bool {
	if vm.Predecessor != nil && vm.Predecessor.Fingerprint != vm.Fingerprint {
		return false
	}
	macs, _ := nics(vm)
	return len(macs) == 0 || len(f.MACs) == 0 || slices.ContainsFunc(macs, func(mac string) bool { return slices.Contains(f.MACs, mac) })
}

// lapses reports whether a question about a VM with a new id has waited long enough, although only settings depend on it.
func (p *planner) lapses(gone *fsm.VM, f former) bool {
	blocks := slices.DeleteFunc(slices.Collect(p.view.OpenOn(fsm.Target{VM: gone.ID})), causes.IsOfQuota)
	return gone.Owner == "" && len(blocks) == 0 && !f.Gone.IsZero() && p.now.Sub(f.Since) >= lapseAfter
}

// copied returns the op that puts a copy of a block on another VM. The caller proposes it in the name of the block's actor, who can then
// lift it as his own.
func copied(b *fsm.Block, vm string, now time.Time) fsm.AddBlock {
	op := fsm.AddBlock{
		Target: fsm.Target{VM: vm}, Terms: b.Terms, Reason: b.Reason, Note: b.Note, PublicNote: b.PublicNote, EndsAt: b.EndsAt,
		Override: b.Override, MailCustomer: b.MailCustomer, BySupport: b.BySupport,
	}
	op.Incident, op.Original, op.Replaces = b.Incident, cmp.Or(b.Original, b.ID), b.Target.VM
	if b.State == fsm.BlockPending {
		op.StartsAt, now = b.StartsAt, b.StartsAt
	}
	if !b.ConfirmBy.IsZero() {
		op.ConfirmWithin = max(b.ConfirmBy.Sub(now), time.Second)
	}
	return op
}

// forgetSurplus removes the oldest VMs without a successor from known if there are too many. It returns the ops that delete the objects of
// those that are stored.
func (p *planner) forgetSurplus() (ops []fsm.Op) {
	more := len(p.known) - maxFormers
	if more <= 0 {
		return nil
	}
	var alone []string
	for id, f := range p.known {
		if f.State == stateAlone {
			alone = append(alone, id)
		}
	}
	slices.SortFunc(alone, func(a, b string) int { return cmp.Or(p.known[a].Gone.Compare(p.known[b].Gone), cmp.Compare(a, b)) })
	for _, id := range alone[:min(more, len(alone))] {
		delete(p.known, id)
		if o, stored := kindFormer.Object(p.view, id); stored {
			ops = append(ops, kindFormer.Delete(id, o.Revision))
		}
	}
	return ops
}
