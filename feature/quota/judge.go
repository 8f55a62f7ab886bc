package quota

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/loop"
)

const (
	judgeEvery = 10 * time.Second
	// judgePause keeps a billing system that sets thousands of quotas from causing a round for each.
	judgePause = 500 * time.Millisecond
	askTimeout = 2 * time.Second
)

// judge compares the sums of all nodes with the quotas, and does what these say. It runs on the leader.
type judge struct{ node feature.Node }

// Run works until ctx ends.
func (j *judge) Run(ctx context.Context) error {
	wait := j.node.Waiter(func(e *fsm.Event) bool {
		return e.Object != nil && (e.Object.Kind == fsm.ObjectQuota || e.Object.Kind == feature.ObjectSuccessor)
	})
	for ctx.Err() == nil {
		next := time.Duration(0)
		some, err := j.round(ctx)
		if err != nil && ctx.Err() == nil {
			j.node.Log.Warn("traffic quotas are not carried out; trying again", "err", err)
		}
		if some || err != nil {
			next = judgeEvery
		}
		if loop.Sleep(ctx, judgePause) {
			wait(ctx, next)
		}
	}
	return nil
}

// round has what the judge knows while it checks each quota once.
type round struct {
	*judge
	view    *fsm.View
	now     time.Time
	answers *stored.Answers[usedAnswer]
	blocks  map[fsm.Target][]*fsm.Block
	notes   map[fsm.Target][]*fsm.Object
	noRoom  bool // a note was refused
}

// round checks every quota once. some reports whether there are any.
func (j *judge) round(ctx context.Context) (some bool, failed error) {
	view := j.node.View()
	quotas, reinstalled := loadAll(view), successionsOf(view)
	r := &round{judge: j, view: view, blocks: openBlocks(view), notes: openNotes(view)}
	if len(quotas) > 0 {
		r.answers = stored.AskFrom(ctx, &j.node, askTimeout, askUsed, struct{}{})
	}
	r.now = j.node.Now()
	for _, q := range quotas {
		vm, known := view.VM(q.vm)
		switch {
		case q.vm != "" && !known: // the VM's id may be used again
			failed = errors.Join(failed, j.commit(ctx, fsm.DeleteObject{Kind: fsm.ObjectQuota, ID: q.id, IfRevision: q.revision}))
			continue
		case known && vm.State == fsm.VMGone && feature.Successor(view, vm.ID) != vm.ID:
			continue
		case known && vm.State == fsm.VMGone: // its block stays for a VM that replaces it
		case !reinstalled.underWay[q.vm]:
			q.inherit(view, reinstalled.replaced[q.vm], r.now)
			failed = errors.Join(failed, r.carryOut(ctx, q))
		}
		delete(r.blocks, q.target())
		delete(r.notes, q.target())
	}
	for target, blocks := range r.blocks { // their quotas are gone
		if !reinstalled.underWay[target.VM] {
			failed = errors.Join(failed, j.commit(ctx, lift(blocks)...))
		}
	}
	for _, notes := range r.notes {
		failed = errors.Join(failed, j.commit(ctx, endNotes(notes, r.now)...))
	}
	return len(quotas) > 0, failed
}

// used adds up the answers of the nodes. A node that is silent can't lower a sum that was known before.
func (q *quota) used(answers map[string]*usedAnswer, now time.Time) uint64 {
	key, sum := q.keyAt(now), traffic{}
	for _, a := range answers {
		if of := a.Of[q.id]; of.Key == key {
			sum = sum.plus(of.traffic)
		}
	}
	return q.atLeast(key, q.counted(sum))
}

func (q *quota) atLeast(key sumKey, used uint64) uint64 {
	if q.Reached.Sum == key {
		return max(used, q.Reached.Bytes)
	}
	return used
}

// kindAt returns the kind of note for a sum, "" if there is none.
func kindAt(used, allowed uint64) string {
	switch {
	case used >= allowed:
		return incident.QuotaUsed
	case used >= allowed-allowed/5:
		return incident.QuotaNear
	}
	return ""
}

// level returns what a quota has reached now.
func (r *round) level(q *quota) reached {
	p, used := q.periodAt(r.now), q.used(r.answers.Of, r.now)
	level := reached{Sum: q.keyAt(r.now), Bytes: used, Kind: kindAt(used, q.allowed(p))}
	switch level.Kind {
	case "":
		return reached{}
	case incident.QuotaUsed:
		level.Then = q.consequence(p)
	}
	return level
}

// carryOut makes the block and the note of a quota match what is used of it.
func (r *round) carryOut(ctx context.Context, q *quota) error {
	before, level := q.Reached, r.level(q)
	newLevel := level.Kind != before.Kind || level.Sum != before.Sum
	changed := newLevel || level.Then != before.Then
	if changed {
		q.Reached = level
		q.Reached.NoteDue = level.Kind != "" && (newLevel || before.NoteDue)
	}
	ops := r.blockOps(q, changed)
	if newLevel || level.Kind == "" {
		ops = append(ops, endNotes(r.notes[q.target()], r.now)...)
	}
	if q.Reached.NoteDue && !r.noRoom {
		noted := *q
		noted.Reached.NoteDue = false
		err := r.commit(ctx, append(slices.Clone(ops), q.note(r.view, r.now), noted.put())...)
		refused, isRefusal := errors.AsType[*fsm.Error](err)
		r.noRoom = isRefusal && strings.HasSuffix(refused.Field, "kind")
		if !r.noRoom { // otherwise the block is made without its note
			return err
		}
	}
	if len(ops) == 0 && q.Reached == before && !q.inherited {
		return nil
	}
	return r.commit(ctx, append(ops, q.put())...)
}

// blockOps returns the ops that lift and make the blocks of a quota. changed says that its level or consequence is new.
func (r *round) blockOps(q *quota, changed bool) (ops []fsm.Op) {
	blocks := r.blocks[q.target()]
	if q.Reached.Then == "" {
		return lift(slices.DeleteFunc(slices.Clone(blocks), func(b *fsm.Block) bool { return r.awaitsSilentNode(q, b) }))
	}
	neverMade := len(blocks) == 0 && (q.Reached.Refused != "" || q.inherited)
	if !changed && !neverMade { // a block that an admin has lifted stays lifted
		return nil
	}
	ops, q.Reached.Refused = q.block(r.view, r.now)
	return append(lift(blocks), ops...)
}

// awaitsSilentNode reports whether a block that a restore has carried over may rest on traffic that only a silent node knows. It then
// stays, until somebody changes the quota.
func (r *round) awaitsSilentNode(q *quota, b *fsm.Block) bool {
	o, _ := r.view.Object(fsm.ObjectQuota, q.id)
	carriedOver, edited := b.Actor != actor && b.Note != blockNote, o.Actor != actor && o.ChangedAt.After(b.CreatedAt)
	return carriedOver && !edited && len(r.answers.Silent) > 0
}

func (j *judge) commit(ctx context.Context, ops ...fsm.Op) error {
	_, err := j.node.Commit(ctx, actor, ops...)
	return err
}
