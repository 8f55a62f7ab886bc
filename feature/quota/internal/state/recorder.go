package state

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
)

const (
	// ProgressID is the id of the only object of KindProgress.
	ProgressID = "fleet"
	// OpsPerCommit keeps a command with objects of the largest size within the limit of the log.
	OpsPerCommit = 200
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

// Recorder appends the changes of quotas and their owners to the journals. It runs on the leader.
type Recorder struct {
	Node    feature.Node
	Tenancy *tenancy.Reader
	read    atomic.Uint64 // the log index up to which nothing is left to record
}

// Run works until ctx ends.
func (r *Recorder) Run(ctx context.Context) error {
	r.read.Store(0)
	kinds := []string{
		fsm.ObjectQuota, shared.SuccessionName, KindProgress.Name(), shared.ThresholdSets.Name(), shared.CountingSetting.Name(),
		shared.CountingBegun.Name(),
	}
	return reconcile.Loop{Node: &r.Node, Kinds: kinds, Events: r.concerns, Pause: 100 * time.Millisecond, Reconcile: r.round}.Run(ctx)
}

func (r *Recorder) concerns(e *fsm.Event) bool {
	if read := r.read.Load(); e.Fleet != nil || read > 0 && e.Index > read+maxUnread {
		return true
	}
	if e.VM == nil {
		return false
	}
	_, hasQuota := KindQuota.Object(r.Node.View(), objects.OfVM+e.VM.ID)
	return hasQuota
}

func (r *Recorder) round(ctx context.Context) (time.Duration, error) {
	view := r.Node.View()
	p, begun := KindProgress.Get(view, ProgressID)
	if !begun && !usage.Wanted(view) {
		return reconcile.Idle, nil
	}
	stored, _ := KindProgress.Object(view, ProgressID)
	js, err := r.changesSince(ctx, view, p.Index)
	if err != nil {
		return reconcile.Idle, err
	}
	ops := slices.Concat(expired(js), js.unrecorded(), usage.KeepCounting(js.View), misaligned(js))
	if paused := p.notePause(usage.Wanted(js.View), js.now); paused || len(ops) > 0 || p.Index == 0 {
		p.Index = js.View.Index()
		if err := commitJournals(ctx, &r.Node, progressUpdate{p, stored}, ops); err != nil {
			return reconcile.Idle, err
		}
	}
	r.read.Store(js.View.Index())
	return reconcile.Idle, nil
}

// changesSince returns the journals with the changes after a log index. It reads the change feed, because the state alone would not show
// a purchase just before a removal. If the feed does not reach back that far, the differences count from now.
func (r *Recorder) changesSince(ctx context.Context, view *fsm.View, index uint64) (*Journals, error) {
	var events []*fsm.Event
	var err error
	if from := max(index, r.read.Load()); index > 0 && from < view.Index() {
		if view, events, err = r.Node.Watch(from).Next(ctx); err != nil && !errors.Is(err, fsm.ErrCompacted) {
			return nil, err
		}
	}
	js := NewJournals(view, r.Tenancy, r.Node.Now())
	if index == 0 || err != nil {
		for _, id := range js.IDs("") {
			js.UpToDate(id)
		}
	}
	js.replay(events)
	return js, nil
}

func (js *Journals) replay(events []*fsm.Event) {
	owners := map[string]string{} // by VM, as of the event
	follow := func(o *fsm.Object, e *fsm.Event, at time.Time) {
		q, readable := KindQuota.Decode(o)
		if !readable || o.Revision > e.Index {
			return
		}
		q.Identify(js.View, o.ID, o)
		if owner, seen := owners[q.VM]; seen {
			q.Owner = owner
		} else if q.VM != "" {
			q.Owner = js.ownerAt(q.VM, e)
		}
		js.follow(&q, at)
	}
	followVM := func(vm string, e *fsm.Event, at time.Time) {
		o, _ := KindQuota.Object(js.View, objects.OfVM+vm)
		follow(o, e, at)
	}
	for _, e := range events {
		at := bill.Earlier(e.Time, js.now).Truncate(time.Millisecond) // the log's time stays ahead after a wrong clock was corrected
		switch {
		case e.Type == fsm.EventVMForgotten:
			js.Recorded(objects.OfVM+e.VM.ID).end(JournalEntry{At: at, Event: EventRemoved, Since: at}, e.VM)
		case e.VM != nil:
			owners[e.VM.ID] = e.VM.Owner
			js.followOwner(js.Recorded(objects.OfVM+e.VM.ID), e.VM.Owner, at)
			followVM(e.VM.ID, e, at)
			js.followQuestion(e.VM, at)
		case KindQuota.ChangedBy(e) && e.Type == fsm.EventObjectRemoved:
			js.end(js.Recorded(e.Object.ID), EventRemoved, at, at)
		case KindQuota.ChangedBy(e):
			follow(e.Object, e, at)
		case shared.Successions.ChangedBy(e):
			followVM(shared.LastReplacement(js.View, e.Object.ID), e, at)
		}
	}
}

// ownerAt returns the owner that a VM had at an event, if no earlier event of the same replay has named it.
func (js *Journals) ownerAt(id string, e *fsm.Event) (owner string) {
	vm, known := js.View.VM(id)
	if known && vm.Revision <= e.Index {
		return vm.Owner
	}
	if c := js.Recorded(objects.OfVM + id).current(); c != nil {
		return c.Owner
	}
	if p, found := js.Tenancy.Read(js.View).Then(id, e.Time); found || !known {
		return p.Owner
	}
	return vm.Owner
}

// misaligned returns ops for the quotas whose running period reaches back into one that has ended on the invoice, as after a restore.
func misaligned(js *Journals) (ops []fsm.Op) {
	for _, id := range slices.Sorted(maps.Keys(js.byID)) {
		q, known := Load(js.View, id)
		c := js.byID[id].current()
		if !known || c == nil || q.Inherited { // the judge has yet to see that the quota is inherited
			continue
		}
		if start := c.StartAt(js.now); start.After(bill.Later(q.PeriodAt(js.now).Start, q.schedule().termsSince())) {
			q.endTerms(q.QuotaTerms, start)
			ops = append(ops, q.Put())
		}
	}
	return ops
}

// expired returns ops that delete the journals whose traffic the ledger no longer has. It waits until room is short, so that a wrong clock
// normally erases nothing.
func expired(js *Journals) (ops []fsm.Op) {
	if KindJournal.Count(js.View) < maxJournalParts*9/10 {
		return nil
	}
	for _, id := range js.IDs("") {
		j := ReadJournal(js.View, id)
		if js.byID[id] == nil && j.current() == nil && js.now.Sub(j.lastEnd(js.now)) > KeptTime {
			ops = append(ops, putJournal(js.View, id, nil)...)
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
		p.Pauses = Last(append(p.Pauses, bill.Interval{Start: now.UTC()}), maxPauses)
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
		next, count := u.progress, min(len(ops), OpsPerCommit)
		if count < len(ops) {
			next.Index = 0
		}
		res, err := node.Commit(ctx, "node:"+node.ID, append([]fsm.Op{KindProgress.Put(ProgressID, next, u.old)}, ops[:count]...)...)
		if err != nil {
			return fmt.Errorf("recording the history of quotas: %w", err)
		}
		u.old, ops = res.Items[0].Object, ops[count:]
		if len(ops) == 0 {
			return nil
		}
	}
}

// RestoreJournals puts back the entries that a restore of an older backup has taken from the state. The recorder then compares the journals
// with the restored quotas, and the differences count from now.
func RestoreJournals(ctx context.Context, node *feature.Node, saved map[string][]JournalEntry) error {
	view := node.View()
	var ops []fsm.Op
	for id, entries := range saved {
		known := ReadJournal(view, id).Entries
		if len(known) < len(entries) || !bytes.Equal(Encoded(known[:len(entries)]), Encoded(entries)) {
			ops = append(ops, putJournal(view, id, entries)...)
		}
	}
	if len(ops) == 0 {
		return nil
	}
	stored, _ := KindProgress.Object(view, ProgressID)
	p, _ := KindProgress.Decode(stored)
	p.Index = 0
	return commitJournals(ctx, node, progressUpdate{p, stored}, ops)
}
