package successor

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/util/text"
)

const (
	// lookEvery is the interval at which the leader checks whether people still have to decide about a successor. No decision is needed
	// once the blocks are lifted or an owner is set.
	lookEvery = 5 * time.Second
	// ownerPatience is how long a new VM may have no owner before people are told: panels create the VM first and set its owner later.
	ownerPatience = 5 * time.Minute
	// lapseAfter is how long people are asked whether a VM with a new id should get the settings of one that had no owner and no block.
	lapseAfter = 24 * time.Hour
)

// worker carries out on the leader what plan says.
type worker struct {
	node   feature.Node
	memory *memory
	marks  marks
	past   tenancy.Reader
	open   atomic.Value // the text of the problem, a string
	sold   atomic.Value // the result of soldWhileBlocked
	moved  atomic.Value // the result of changedClient

	undecided atomic.Bool // a question is open
	resting   atomic.Bool // the checks at lookEvery have stopped until the state changes
	seen      uint64      // the log index at the last check
}

func (w *worker) run(ctx context.Context) error {
	defer w.open.Store("")
	defer w.sold.Store("")
	defer w.moved.Store("")
	defer func() { w.marks = marks{} }() // or a former leader would keep an old state in memory
	w.memory.read(w.node.View())
	return reconcile.Loop{Node: &w.node, Wake: w.memory.wake, Events: w.concerns, Reconcile: w.reconcile}.Run(ctx)
}

// concerns reports whether an event must start a round at once. A new service may free a customer who is cut off.
func (w *worker) concerns(e *fsm.Event) bool {
	return w.resting.Load() || w.undecided.Load() && syncstate.ChangesService(e) || syncstate.MayPassService(e) ||
		mayChangeKept(w.node.View(), e)
}

// reconcile runs a round, and updates the problem once nothing is left to change.
func (w *worker) reconcile(ctx context.Context) (time.Duration, error) {
	w.resting.Store(false)
	now := w.node.Now()
	changed, err := w.round(ctx)
	if changed {
		return reconcile.Again, err
	}
	b := w.marks.read(&w.node)
	view, all := b.view, successors(b, now)
	w.open.Store(problem(all, now))
	sold, moved := soldWhileBlocked(view, b.notable()), changedClient(view, b.notable())
	w.moved.Store(moved)
	w.sold.Store(sold)
	due, undecided := nextDeadline(b, all, now)
	w.undecided.Store(undecided)
	switch {
	case !undecided && sold == "" && moved == "":
		return reconcile.Idle, err
	case view.Index() != w.seen:
		w.seen = view.Index()
		return lookEvery, err
	}
	w.resting.Store(true)
	return reconcile.Until(due, now), err
}

// nextDeadline returns when time alone can next change a question, zero if it can't, and whether any question is open.
func nextDeadline(b *belongings, all []Successor, now time.Time) (due time.Time, open bool) {
	consider := func(since time.Time, waits ...time.Duration) {
		open = true
		for _, wait := range waits {
			if at := since.Add(wait); !at.Before(now) && (due.IsZero() || at.Before(due)) {
				due = at
			}
		}
	}
	for vm := range b.questioned() {
		consider(vm.Predecessor.Since, retention.ClaimTime, answerTime)
	}
	for _, s := range all {
		if !s.reusesID() && (s.State == stateAsked || s.State == stateFollows) { // the latter becomes a question if its source keeps running
			consider(s.Since, time.Minute, ownerPatience, remembered, lapseAfter) // after a minute, the old VM may count as deleted
		}
	}
	return due, open
}

// round makes the changes that are due, and reports whether there were any. If so, further ones can be due.
func (w *worker) round(ctx context.Context) (changed bool, err error) {
	b := w.marks.read(&w.node)
	b.past = &w.past
	arrived, departed := w.memory.recall()
	for _, s := range plan(b, arrived, departed, w.node.Now()) {
		_, failed := w.node.Commit(ctx, cmp.Or(s.actor, "node:"+w.node.ID), s.ops...)
		refused, ok := errors.AsType[*fsm.Error](failed)
		if ok && s.instead != nil && refused.Code != fsm.CodeRevision && refused.Code != fsm.CodeConflict {
			_, failed = w.node.Commit(ctx, "node:"+w.node.ID, s.instead(refused.Error()))
		}
		changed = changed || failed == nil
		err = errors.Join(err, failed)
	}
	return changed && err == nil, err
}

// problem describes the open questions, "" if there are none. The VMs with an earlier customer's blocks come first, and get more room.
func problem(all []Successor, now time.Time) string {
	const described, named = 3, 50
	var texts, blocked []string
	for _, s := range all {
		switch {
		case s.State != stateAsked:
		case s.reusesID() && len(s.Blocks) > 0 && len(texts) == described:
			blocked = append(blocked, s.VM)
		case len(s.Blocks) > 0 || s.reusesID() || now.Sub(s.Since) > ownerPatience:
			texts = append(texts, s.text())
		}
	}
	if len(blocked) > 0 {
		texts[described-1] += "; also blocked for an earlier VM: " + text.FirstFew(blocked, named, ", ")
	}
	return text.FirstFew(texts, described, "; ")
}
