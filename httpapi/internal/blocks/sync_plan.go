package blocks

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// syncPlan decides which blocks a sync has to add, change and lift, so that its blocks match the lines of the request. It has no I/O.
type syncPlan struct {
	caller *api.Caller
	view   *fsm.View
	in     *syncInput
	like   fsm.AddBlock // the op for new blocks, without a target
	state  *syncstate.State
	match  *syncMatch
	own    map[fsm.Target][]*fsm.Block // open blocks of the sync
	order  []*fsm.Block                // the same in the order of their creation

	titles  []string           // skipped lines above the entries
	ignored []string           // titles of the unused columns
	entries int                // lines of the list
	present map[string]bool    // their digests
	wanted  map[fsm.Target]int // targets of the lines, with the index of the element that adds or refuses the block; -1: it exists
	stays   map[string]bool    // ids of the blocks that need no replacement
	// lines has the digest of a line for each block that the sync has afterwards. The line of a new block is in newLines until the block
	// has an id.
	lines    map[string]string
	newLines map[fsm.Target]string
	kept     int
	freeing  int // planned lifts on targets that no line names; VMs that are gone do not count
	holding  int // blocks that the sync has now; those on VMs that are gone do not count
	// elements are the changes and the refused lines.
	elements []element
	stop     *limitStop // nil unless the hourly limit has stopped the new blocks
	// usesAdmission is true if the plan blocks a debtor that an admin has admitted.
	usesAdmission bool
}

// read plans what the lines of a list need. It returns why the whole list is refused, nil if it is not.
func (p *syncPlan) read(body string, names *syncNames, past api.Past) *wire.Problem {
	p.match = newSyncMatch(names)
	p.recall(past, func(fsm.Target) bool { return true })
	body, p.titles = withoutTitles(body, p.in, p.match.known)
	lines, ignored, refused := syncLines(body, p.in, p.match)
	if refused != nil {
		return refused
	}
	p.ignored = ignored
	if p.state.Parts == 0 { // first run: a block of unknown origin belongs to the sync if the list names its target
		listed := map[fsm.Target]bool{}
		for _, l := range lines {
			meanings, _ := p.match.candidates(l)
			for _, t := range meanings {
				listed[t] = true
			}
		}
		p.recall(past, func(t fsm.Target) bool { return listed[t] })
	}
	p.entries = len(lines)
	for _, l := range lines {
		p.present[syncstate.Digest(l.text)] = true
	}
	for _, l := range lines {
		p.add(l)
	}
	return nil
}

// recall finds the blocks of the sync, and the lines that asked for them. A block that was added outside of a sync has no line. It is
// treated as if a line had asked for it by the id of its VM, or by the name that the VM had then.
func (p *syncPlan) recall(past api.Past, listed func(fsm.Target) bool) {
	clear(p.own)
	clear(p.match.asked)
	p.order = p.state.Own(listed)
	for _, b := range p.order {
		p.own[b.Target] = append(p.own[b.Target], b)
		if line := p.state.Lines[b.ID]; line != "" || b.Target.VM == "" {
			p.match.remember(line, b)
			continue
		}
		if p.match.ids {
			p.match.remember(syncstate.Digest(b.Target.VM), b)
		}
		then, _ := past.Then(p.view, b.Target.VM, b.CreatedAt)
		if vm, known := p.view.VM(b.Target.VM); known && p.match.names {
			p.match.remember(syncstate.Digest(cmp.Or(then.Name, vm.Name, vm.ID)), b)
		}
	}
}

// add plans what one line needs.
func (p *syncPlan) add(l syncLine) {
	t, refused := p.match.target(l)
	if refused != nil {
		p.elements = append(p.elements, element{line: l.number, problem: refused})
		return
	}
	if _, twice := p.wanted[t]; !twice {
		p.want(t, l, p.match.replaced(l))
	}
}

// want plans to block a target, or to keep its block. replaces is as in fsm.AddBlock.
func (p *syncPlan) want(t fsm.Target, l syncLine, replaces string) {
	p.wanted[t] = -1
	if staying := p.staying(t); len(staying) > 0 {
		for _, b := range staying {
			p.stays[b.ID], p.lines[b.ID] = true, p.state.Line(b.ID)
			if !p.present[p.lines[b.ID]] {
				p.lines[b.ID] = syncstate.Digest(l.text)
			}
		}
		p.keep(l, staying[0])
		return
	}
	p.wanted[t], p.newLines[t] = len(p.elements), syncstate.Digest(l.text)
	op := p.like
	op.Target = t
	if shared.IsDeclined(p.view, replaces, t.VM) {
		replaces = ""
	}
	op.Defer, op.Replaces = true, replaces // the block then starts on time, whenever the next sync comes
	if err := api.Permit(p.caller, op, nil); err != nil {
		p.elements = append(p.elements, element{line: l.number, problem: api.ProblemIn(err)})
		return
	}
	fields := func() api.Fields {
		return api.TargetFields("body", wire.Target{VM: t.VM, Account: t.Account, Prefix: l.text})
	}
	p.elements = append(p.elements, element{line: l.number, size: len(op.Note), op: op, fields: fields})
}

// staying returns the sync's blocks on a target that have the kind of the request. Of several that do the same, only the one that lasts
// longest stays.
func (p *syncPlan) staying(t fsm.Target) (blocks []*fsm.Block) {
	for _, b := range p.own[t] {
		if p.in.Kind != "" && string(b.Kind) != p.in.Kind {
			continue
		}
		i := slices.IndexFunc(blocks, func(other *fsm.Block) bool { return sameEffect(b, other) })
		switch {
		case i < 0:
			blocks = append(blocks, b)
		case !endOf(blocks[i]).IsZero() && (endOf(b).IsZero() || endOf(b).After(endOf(blocks[i]))):
			blocks[i] = b
		}
	}
	return blocks
}

// endOf returns when an active block ends by itself, zero if it does not.
func endOf(b *fsm.Block) time.Time {
	plain := *b
	plain.Override = nil // the end of an exception is due too
	return plain.Due()
}

// sameEffect reports whether two blocks on one target are active and do the same to its packets.
func sameEffect(a, b *fsm.Block) bool {
	return a.State == fsm.BlockActive && b.State == fsm.BlockActive && fsm.SameTerms(a.Terms, b.Terms)
}

// keep plans the changes of a block that stays: it gets the note and the end of the request, and starts at once if it has not started yet.
// A grace period that staff have granted stays.
func (p *syncPlan) keep(l syncLine, b *fsm.Block) {
	op, changed := fsm.PatchBlock{ID: b.ID}, false
	grace := b.GraceUntil()
	if other := p.view.GraceUntil(b.Target, b.Actor, b.Reason); other.After(grace) {
		grace = other
	}
	if b.State == fsm.BlockPending && b.StartsAt.After(grace) {
		op.StartsAt, changed = &grace, true // zero without a grace period
	}
	if p.in.Note != "" && p.in.Note != b.Note {
		op.Note, changed = &p.in.Note, true
	}
	if p.in.EndsAt.After(grace) && !p.in.EndsAt.Equal(b.EndsAt) {
		op.EndsAt, changed = &p.in.EndsAt, true
	}
	if !changed {
		p.kept++
		return
	}
	fields := func() api.Fields {
		return api.Fields{"id": api.At("body", l.text), "ends_at": api.At("query.ends_at", p.in.EndsAt), "note": api.At("query.note", nil)}
	}
	p.elements = append(p.elements, element{line: l.number, size: len(p.in.Note), op: op, fields: fields})
}

// lift plans to lift the sync's blocks that no line asks for, duplicates, and those that a new block replaces. It must be called after
// tryChanges, since a block stays if the new one would be refused.
func (p *syncPlan) lift() {
	stillAsked := map[string]bool{} // ids of VMs; the block of one that is gone stays, because the VM may come back from a backup
	for line, vms := range p.match.asked {
		for _, id := range vms {
			stillAsked[id] = stillAsked[id] || p.present[line]
		}
	}
	for _, b := range p.order {
		vm, known := p.view.VM(b.Target.VM)
		gone := b.Target.VM != "" && (!known || vm.State == fsm.VMGone)
		if !gone {
			p.holding++
		}
		_, wanted := p.wanted[b.Target]
		switch {
		case p.stays[b.ID]:
			continue
		case p.refused(b.Target), !wanted && p.match.doubted(b.Target),
			!wanted && gone && stillAsked[b.Target.VM]:
			p.lines[b.ID] = p.state.Lines[b.ID]
			continue
		case !wanted && !gone:
			p.freeing++
		}
		p.liftBlock(b)
	}
}

func (p *syncPlan) liftBlock(b *fsm.Block) {
	fields := func() api.Fields { return api.Fields{"id": api.At("body", b.ID)} }
	p.elements = append(p.elements, element{op: fsm.LiftBlock{ID: b.ID}, fields: fields})
}

// refused reports whether the new block on a target was refused.
func (p *syncPlan) refused(t fsm.Target) bool {
	index, wanted := p.wanted[t]
	return wanted && index >= 0 && p.elements[index].problem != nil
}

// broken returns the refusal of a list that is mostly not understood, nil for other lists.
func (p *syncPlan) broken() *wire.Problem {
	const examples = 20
	if !p.match.broken(p.entries, p.freeing > 0) {
		return nil
	}
	refusal := api.Refuse(wire.CodeInvalid, "%d of %d lines name nothing that the fleet knows, so this may be the wrong file or the wrong "+
		"column; nothing was changed", p.entries-p.match.understood, p.entries)
	for _, e := range p.elements {
		if e.problem != nil && len(refusal.Errors) < examples {
			refusal.Errors = append(refusal.Errors, wire.FieldError{Location: fmt.Sprintf("body.line[%d]", e.line), Message: e.problem.Detail})
			if len(refusal.Errors) == 1 {
				refusal.Detail += fmt.Sprintf(". Line %d: %s", e.line, e.problem.Detail)
			}
		}
	}
	return refusal
}

// liftsTooMany returns the refusal of a list that may be empty or cut off by mistake, nil for other lists.
func (p *syncPlan) liftsTooMany() *wire.Problem {
	allowed := p.in.AllowLifting
	if 2*p.freeing <= p.holding || p.freeing <= allowed {
		return nil
	}
	detail := fmt.Sprintf("%d of the %d blocks that %s has for %q would be lifted, which is more than half; nothing was changed. "+
		"If the list is complete, allow it with allow_lifting=%d", p.freeing, p.holding, p.caller.Actor, p.in.Reason, p.freeing)
	return api.ProblemAt(wire.CodeTooMany, api.At("query.allow_lifting", allowed), "%s", detail)
}
