package successor

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/reconcile"
	"github.com/palisade/palisade/internal/text"
)

const (
	// lookEvery is the interval at which the leader checks whether people still have to decide about a successor. No decision is needed
	// once the blocks are lifted or an owner is set.
	lookEvery = 5 * time.Second
	// ownerPatience is how long a new VM may have no owner before people are told: panels create the VM first and set its owner later.
	ownerPatience = 5 * time.Minute
)

// worker carries out on the leader what plan says.
type worker struct {
	node   feature.Node
	memory *memory
	open   atomic.Value // the text of the problem, a string
	sold   atomic.Value // the result of soldWhileBlocked
}

func (w *worker) belongings(view *fsm.View) *belongings {
	return newBelongings(view, w.node.SettingKinds())
}

func (w *worker) run(ctx context.Context) error {
	defer w.open.Store("")
	defer w.sold.Store("")
	w.memory.read(w.node.View())
	return reconcile.Loop{Node: &w.node, Wake: w.memory.wake, Reconcile: w.reconcile}.Run(ctx)
}

// reconcile runs a round, and updates the problem once nothing is left to change.
func (w *worker) reconcile(ctx context.Context) (time.Duration, error) {
	changed, err := w.round(ctx)
	if changed {
		return reconcile.Again, err
	}
	message, undecided := problem(w.belongings(w.node.View()), w.node.Now())
	w.open.Store(message)
	sold := soldWhileBlocked(w.node.View())
	w.sold.Store(sold)
	if undecided || sold != "" {
		return lookEvery, err
	}
	return reconcile.Idle, err
}

// round makes the changes that are due, and reports whether there were any. If so, further ones can be due.
func (w *worker) round(ctx context.Context) (changed bool, err error) {
	view := w.node.View()
	if view.Readable(fsm.PutObject{Kind: kindFormer.Name()}) != nil {
		return false, nil //nolint:nilerr // nodes with an older build can't read objects
	}
	arrived, departed := w.memory.recall()
	for _, s := range plan(w.belongings(view), arrived, departed, w.node.Now()) {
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

// problem names the VMs whose predecessors had blocks, an owner or settings, "" if there are none. asked reports whether any question is
// open. While one is, the text can change without a change of the state, because of ownerPatience.
func problem(b *belongings, now time.Time) (message string, asked bool) {
	const limit = 3
	var texts []string
	for _, s := range successors(b) {
		if s.State != stateAsked {
			asked = asked || s.State == stateFollows // it becomes a question if its source keeps running
			continue
		}
		if asked = true; len(s.Blocks) > 0 || s.reusesID() || now.Sub(s.Since) > ownerPatience {
			texts = append(texts, s.text())
		}
	}
	return text.FirstFew(texts, limit, "; "), asked
}
