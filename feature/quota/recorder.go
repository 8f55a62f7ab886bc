package quota

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/tenancy"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/objects/shared"
	"github.com/palisade/palisade/internal/reconcile"
)

const (
	// historyFormat is the first format with journals and statements.
	historyFormat = 10
	progressID    = "fleet"
	// opsPerCommit keeps a command with objects of the largest size within the limit of the log.
	opsPerCommit = 200
	// maxUnread is how many log entries may pass between two rounds. The change feed keeps more.
	maxUnread = 2000
	maxPauses = 100
)

// progress says how far the journals are written. Each write of a journal also replaces this object, on the condition that nobody else has.
// So a change is recorded once, whoever leads. It exists from the first time that the fleet counts traffic.
type progress struct {
	Index  uint64          `json:"index"` // of the log; 0 if the journals must be compared with all quotas
	Writes uint64          `json:"writes"`
	Pauses []bill.Interval `json:"pauses,omitempty"` // in which counting was switched off; the last one may have no end yet
}

// recorder appends the changes of quotas and their owners to the journals. It runs on the leader.
type recorder struct {
	node    feature.Node
	tenancy *tenancy.Reader
	read    atomic.Uint64 // the log index up to which nothing is left to record
}

// Run works until ctx ends.
func (r *recorder) Run(ctx context.Context) error {
	r.read.Store(0)
	kinds := []string{
		fsm.ObjectQuota, feature.ObjectSuccessor, kindProgress.Name(), shared.Ceilings.Name(), shared.CountingSetting.Name(),
		shared.CountingBegun.Name(),
	}
	return reconcile.Loop{Node: &r.node, Kinds: kinds, Events: r.concerns, Pause: 100 * time.Millisecond, Reconcile: r.round}.Run(ctx)
}

func (r *recorder) concerns(e *fsm.Event) bool {
	if read := r.read.Load(); e.Fleet != nil || read > 0 && e.Index > read+maxUnread {
		return true
	}
	if e.VM == nil {
		return false
	}
	_, hasQuota := kindQuota.Object(r.node.View(), feature.OfVM+e.VM.ID)
	return hasQuota
}

func (r *recorder) round(ctx context.Context) (time.Duration, error) {
	view := r.node.View()
	p, begun := kindProgress.Get(view, progressID)
	if view.Format() < historyFormat || !begun && !usage.Wanted(view) {
		return reconcile.Idle, nil
	}
	stored, _ := kindProgress.Object(view, progressID)
	js, err := r.changesSince(ctx, view, p.Index)
	if err != nil {
		return reconcile.Idle, err
	}
	ops := slices.Concat(expired(js), js.unrecorded(), usage.KeepCounting(js.view), misaligned(js))
	if paused := p.notePause(usage.Wanted(js.view), js.now); paused || len(ops) > 0 || p.Index == 0 {
		p.Index = js.view.Index()
		if err := commitJournals(ctx, &r.node, progressUpdate{p, stored}, ops); err != nil {
			return reconcile.Idle, err
		}
	}
	r.read.Store(js.view.Index())
	return reconcile.Idle, nil
}

// changesSince returns the journals with the changes after a log index. It reads the change feed, because the state alone would not show
// a purchase just before a removal. If the feed does not reach back that far, the differences count from now.
func (r *recorder) changesSince(ctx context.Context, view *fsm.View, index uint64) (*journals, error) {
	var events []*fsm.Event
	var err error
	if from := max(index, r.read.Load()); index > 0 && from < view.Index() {
		if view, events, err = r.node.Watch(from).Next(ctx); err != nil && !errors.Is(err, fsm.ErrCompacted) {
			return nil, err
		}
	}
	js := newJournals(view, r.tenancy, r.node.Now())
	if index == 0 || err != nil {
		for _, id := range js.ids("") {
			js.upToDate(id)
		}
	}
	js.replay(events)
	return js, nil
}

func (js *journals) replay(events []*fsm.Event) {
	owners := map[string]string{} // by VM, as of the event
	follow := func(o *fsm.Object, e *fsm.Event, at time.Time) {
		q, readable := kindQuota.Decode(o)
		if !readable || o.Revision > e.Index {
			return
		}
		q.identify(js.view, o.ID, o)
		if owner, seen := owners[q.vm]; seen {
			q.owner = owner
		} else if q.vm != "" {
			q.owner = js.ownerAt(q.vm, e)
		}
		js.follow(&q, at)
	}
	followVM := func(vm string, e *fsm.Event, at time.Time) {
		o, _ := kindQuota.Object(js.view, feature.OfVM+vm)
		follow(o, e, at)
	}
	for _, e := range events {
		at := earlier(e.Time, js.now).Truncate(time.Millisecond) // the log's time stays ahead after a wrong clock was corrected
		switch {
		case e.Type == fsm.EventVMForgotten:
			js.recorded(feature.OfVM+e.VM.ID).end(journalEntry{At: at, Event: eventRemoved, Since: at}, e.VM)
		case e.VM != nil:
			owners[e.VM.ID] = e.VM.Owner
			js.followOwner(js.recorded(feature.OfVM+e.VM.ID), e.VM.Owner, at)
			followVM(e.VM.ID, e, at)
			js.followQuestion(e.VM, at)
		case kindQuota.ChangedBy(e) && e.Type == fsm.EventObjectRemoved:
			js.end(js.recorded(e.Object.ID), eventRemoved, at, at)
		case kindQuota.ChangedBy(e):
			follow(e.Object, e, at)
		case shared.Successions.ChangedBy(e):
			followVM(feature.Successor(js.view, e.Object.ID), e, at)
		}
	}
}

// ownerAt returns the owner that a VM had at an event, if no earlier event of the same replay has named it.
func (js *journals) ownerAt(id string, e *fsm.Event) (owner string) {
	vm, known := js.view.VM(id)
	if known && vm.Revision <= e.Index {
		return vm.Owner
	}
	if c := js.recorded(feature.OfVM + id).current(); c != nil {
		return c.owner
	}
	if p, found := js.tenancy.Read(js.view).Then(id, e.Time); found || !known {
		return p.Owner
	}
	return vm.Owner
}

// misaligned returns ops for the quotas whose running period reaches back into one that has ended on the invoice, as after a restore.
func misaligned(js *journals) (ops []fsm.Op) {
	for _, id := range slices.Sorted(maps.Keys(js.byID)) {
		q, known := load(js.view, id)
		c := js.byID[id].current()
		if !known || c == nil || q.inherited { // the judge has yet to see that the quota is inherited
			continue
		}
		if start := c.startAt(js.now); start.After(later(q.periodAt(js.now).start, q.schedule().termsSince())) {
			q.endTerms(q.quotaTerms, start)
			ops = append(ops, q.put())
		}
	}
	return ops
}

// expired returns ops that delete the journals whose traffic the ledger no longer has. It waits until room is short, so that a wrong clock
// normally erases nothing.
func expired(js *journals) (ops []fsm.Op) {
	if kindJournal.Count(js.view) < maxJournalParts*9/10 {
		return nil
	}
	for _, id := range js.ids("") {
		j := readJournal(js.view, id)
		if js.byID[id] == nil && j.current() == nil && js.now.Sub(j.lastEnd(js.now)) > keptTime {
			ops = append(ops, putJournal(js.view, id, nil)...)
		}
	}
	return ops
}

// notePause begins or ends a pause, and reports whether it did.
func (p *progress) notePause(counting bool, now time.Time) bool {
	paused := len(p.Pauses) > 0 && p.Pauses[len(p.Pauses)-1].End.IsZero()
	switch {
	case paused && counting:
		p.Pauses[len(p.Pauses)-1].End = now.UTC()
	case !paused && !counting:
		p.Pauses = last(append(p.Pauses, bill.Interval{Start: now.UTC()}), maxPauses)
	default:
		return false
	}
	return true
}

// progressUpdate is a new value of progress, with the object that it replaces.
type progressUpdate struct {
	progress
	old *fsm.Object
}

// commitJournals commits ops together with the progress. If they need several commands, only the last one has the index.
func commitJournals(ctx context.Context, node *feature.Node, u progressUpdate, ops []fsm.Op) error {
	for {
		u.Writes++
		next, count := u.progress, min(len(ops), opsPerCommit)
		if count < len(ops) {
			next.Index = 0
		}
		res, err := node.Commit(ctx, "node:"+node.ID, append([]fsm.Op{kindProgress.Put(progressID, next, u.old)}, ops[:count]...)...)
		if err != nil {
			return fmt.Errorf("recording the history of quotas: %w", err)
		}
		u.old, ops = res.Items[0].Object, ops[count:]
		if len(ops) == 0 {
			return nil
		}
	}
}

// restoreJournals puts back the entries that a restore of an older backup has taken from the state. The recorder then compares the journals
// with the restored quotas, and the differences count from now.
func restoreJournals(ctx context.Context, node *feature.Node, saved map[string][]journalEntry) error {
	view := node.View()
	var ops []fsm.Op
	for id, entries := range saved {
		known := readJournal(view, id).entries
		if len(known) < len(entries) || !bytes.Equal(encoded(known[:len(entries)]), encoded(entries)) {
			ops = append(ops, putJournal(view, id, entries)...)
		}
	}
	if len(ops) == 0 {
		return nil
	}
	stored, _ := kindProgress.Object(view, progressID)
	p, _ := kindProgress.Decode(stored)
	p.Index = 0
	return commitJournals(ctx, node, progressUpdate{p, stored}, ops)
}
