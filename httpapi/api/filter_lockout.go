package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/shutout"
	"github.com/palisade/palisade/internal/util/text"
)

// A filter must not shut out by accident a sender whom another filter allows. Policies don't pass this check, because they answer attacks.

// lockouts returns the filter that an op adds or edits, and whom it would shut out. It finds nobody if the op is refused anyway.
func (p *MistakeCheck) lockouts(op fsm.Op) (*fsm.Block, []shutout.Lockout) {
	add, _ := op.(fsm.AddBlock)
	if patch, _ := op.(fsm.PatchBlock); !add.IsFilter() && !patch.EditsFilter() {
		return nil, nil
	}
	res, _ := p.filters.Try(fsm.Command{Actor: p.caller.Actor, Time: p.now, Op: op})
	if res.Err != nil {
		return nil, nil
	}
	return res.Block, shutout.Find(p.filters, res.Block)
}

// Accept says that an op of a bulk request will be committed. The request's later filters are then compared with its result.
func (p *MistakeCheck) Accept(op fsm.Op) {
	changesFilter := false
	switch op := op.(type) {
	case fsm.AddBlock:
		changesFilter = op.IsFilter()
	case fsm.PatchBlock:
		changesFilter = op.EditsFilter()
	case fsm.LiftBlock:
		b, known := p.filters.Block(op.ID)
		changesFilter = known && b.IsFilter()
	}
	if changesFilter {
		p.filters = p.filters.After(fsm.Command{Actor: p.caller.Actor, Time: p.now, Op: op})
	}
}

// shutsOut refuses an op that shuts out allowed senders. override says how the caller can insist.
func (p *MistakeCheck) shutsOut(op fsm.Op, override string) *fsm.Error {
	b, found := p.lockouts(op)
	if len(found) == 0 {
		return nil
	}
	remedy := shutout.KeepBoth(p.filters, b, found)
	p.facts = &wire.Facts{Filter: found[0].Filter.ID, Sender: PrefixText(found[0].Senders[0]), Command: remedy.Command}
	var advice string
	switch {
	case remedy.First:
		advice = "To keep both, run this first: " + remedy.Command
	case remedy.Command != "":
		advice = "To keep both: " + remedy.Command
	case b.KeepsOutSenders():
		advice = "To keep both, leave these senders out; or take them out of the other filter: palisade block edit " + found[0].Filter.ID
	case p.view.AllowedSendersAddUp():
		advice = "To keep both, name these senders too"
	default:
		advice = "To keep both, name these senders too, or first make the upgrade final: palisade upgrade finish"
	}
	field := "except_from"
	if b.KeepsOutSenders() {
		field = "from"
	}
	return &fsm.Error{Code: fsm.CodeTooMany, Field: field, Detail: fmt.Sprintf("%s; to shut them out, give %s. %s",
		lockoutText(p.view, b, found), override, advice)}
}

// lockoutObjections returns the reason for which shutsOut refuses an op, if there is one.
func (p *MistakeCheck) lockoutObjections(op fsm.Op) []string {
	if b, found := p.lockouts(op); len(found) > 0 {
		return []string{lockoutText(p.view, b, found)}
	}
	return nil
}

func lockoutText(v *fsm.View, b *fsm.Block, found []shutout.Lockout) string {
	const named = 3
	each := Each(found, func(l shutout.Lockout) string {
		return fmt.Sprintf("%s, which filter %s allows on %s", text.FirstFew(Each(l.Senders, PrefixText), named, ", "), l.Filter.ID,
			portList(l.Ports))
	})
	out := "this would shut out " + strings.Join(each[:min(len(each), named)], ", and ")
	if len(each) > named {
		out += ", and more"
	}
	switch {
	case b.KeepsOutSenders():
		return out
	case v.AllowedSendersAddUp():
		return out + ", because a VM's own filters for a port replace its account's"
	}
	return out + ", because a packet must pass each filter until the upgrade is final"
}

// editRefusal refuses new senders or ports of a filter for the reasons for which it refuses a new filter.
func (p *MistakeCheck) editRefusal(patch fsm.PatchBlock) *fsm.Error {
	if readable := p.view.Readable(patch) == nil; patch.Force || !patch.EditsFilter() || !readable { // the proposal says what it needs
		return nil
	}
	return p.shutsOut(patch, "force")
}

// returnObjections says whom a filter would shut out if an undo or an early end of its pause put it back in force. Only filters that were
// written while it was away count: towards the others, it does what it did before.
func (p *MistakeCheck) returnObjections(op fsm.Op) []string {
	undo, _ := op.(fsm.UndoUnblock)
	resume, _ := op.(fsm.ResumeBlock)
	old, known := p.view.Block(cmp.Or(undo.ID, resume.ID))
	if !known || !old.IsFilter() || !old.State.Over() && !old.Paused() {
		return nil
	}
	res, _ := p.view.Try(fsm.Command{Actor: p.caller.Actor, Time: p.now, Op: op})
	if res.Err != nil || res.Block.State != fsm.BlockActive {
		return nil
	}
	without := p.view
	if old.Paused() { // Find would take it to be in force already
		without = p.view.After(fsm.Command{Actor: p.caller.Actor, Time: p.now, Op: fsm.LiftBlock{ID: old.ID}})
	}
	found := slices.DeleteFunc(shutout.Find(without, res.Block), func(l shutout.Lockout) bool { return l.Filter.Revision < old.Revision })
	if len(found) == 0 {
		return nil
	}
	return []string{lockoutText(p.view, res.Block, found)}
}

// returnRefusal refuses an op that has returnObjections.
func (p *MistakeCheck) returnRefusal(op fsm.Op) *fsm.Error {
	reasons := p.returnObjections(op)
	if len(reasons) == 0 {
		return nil
	}
	const advice = "; to shut them out, give force. To keep both, add a new filter that lets them in"
	return &fsm.Error{Code: fsm.CodeTooMany, Field: "id", Detail: reasons[0] + advice}
}
