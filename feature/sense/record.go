package sense

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// maxWrites is how many changes of incidents a node may write at once, and writesPerMinute how many it may add each minute. Without a
	// limit, an attack on all VMs would fill the replicated log. A change that has to wait stays on the node, where the incident goes on,
	// and is written later with its right times.
	maxWrites       = 30
	writesPerMinute = 30
	writeTimeout    = 5 * time.Second

	// A peak that has risen a little is written once in peakInterval, and never takes the last reservedWrites of the budget.
	peakInterval   = 10 * time.Second
	reservedWrites = 20
)

// budget limits how often incidents are written.
type budget struct {
	left float64
	at   time.Time
}

// now returns how many versions may be written.
func (b *budget) now(at time.Time) int {
	if !b.at.IsZero() {
		b.left = min(maxWrites, b.left+max(0, at.Sub(b.at).Minutes())*writesPerMinute)
	}
	b.at = at
	return int(b.left)
}

func (d *detector) wakeIfDue() {
	for _, o := range d.open {
		if o.due() || o.peakIsStale(d.last) {
			loop.Wake(d.wake)
			return
		}
	}
}

// Run writes incidents into the replicated state until ctx ends. A write that fails, for example without a quorum, is tried again with the
// next step.
func (d *detector) Run(ctx context.Context) error {
	round := func(ctx context.Context) (time.Duration, error) { return reconcile.Idle, d.write(ctx) }
	return reconcile.Loop{Node: &d.node, Wake: d.wake, Reconcile: round}.Run(ctx)
}

// version is an incident as it is about to be written.
type version struct {
	of     *open
	record Record
	first  bool
	stored *fsm.Object // the write is refused if this has changed, so that it never erases a mark by staff
}

// write writes what has changed. Incidents go first, because policies wait for them.
func (d *detector) write(ctx context.Context) error {
	return errors.Join(d.writeIncidents(ctx), d.writeMeasurements(ctx))
}

// writeIncidents writes the incidents that have changed, as far as the budget allows, new ones first.
func (d *detector) writeIncidents(ctx context.Context) error {
	var versions, peaks []version
	d.readLogs(ctx)
	d.mu.Lock()
	view := d.node.View()
	for _, o := range d.open {
		due := o.due()
		if !due && !o.peakIsStale(d.last) || markedExpected(view, o.id) {
			continue
		}
		stored, _ := kindRecord.Object(view, o.id)
		v := version{of: o, record: o.record.copied(), first: o.written == nil, stored: stored}
		if due {
			versions = append(versions, v)
		} else {
			peaks = append(peaks, v)
		}
	}
	slices.SortFunc(versions, func(a, b version) int {
		return cmp.Or(firstIf(a.first, b.first), cmp.Compare(a.of.id, b.of.id))
	})
	allowed := d.budget.now(d.last)
	versions = versions[:min(len(versions), allowed)]
	slices.SortFunc(peaks, func(a, b version) int { return a.of.savedAt.Compare(b.of.savedAt) })
	spare := max(0, allowed-len(versions)-reservedWrites)
	versions = append(versions, peaks[:min(len(peaks), spare)]...)
	d.mu.Unlock()
	res, err := d.propose(ctx, versions)
	if refused, ok := errors.AsType[*fsm.Error](err); ok && refused.Code == fsm.CodeConflict {
		// There is no room for new incidents until the leader has deleted old ones. Changes of known incidents are written nevertheless.
		versions = slices.DeleteFunc(versions, func(v version) bool { return v.first })
		res, err = d.propose(ctx, versions)
	}
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.budget.left -= float64(len(versions))
	for i, v := range versions {
		if i < len(res.Items) && res.Items[i].Err != nil {
			continue // the incident has changed, or the leader must delete old ones first
		}
		v.of.written, v.of.savedAt = &v.record, d.last
		key := [2]string{v.record.VM, v.record.Kind}
		if v.record.Ended != nil && v.of.record.Ended != nil && d.open[key] == v.of {
			delete(d.open, key)
		}
	}
	return nil
}

func (d *detector) propose(ctx context.Context, versions []version) (res fsm.Result, err error) {
	if len(versions) == 0 {
		return res, nil
	}
	var ops []fsm.Op
	for _, v := range versions {
		ops = append(ops, kindRecord.Put(v.of.id, v.record, v.stored))
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	res, err = d.node.Propose(ctx, fsm.Command{Actor: "node:" + d.node.ID, Op: fsm.Batch{Ops: ops}})
	if err == nil && res.Err != nil { // in a fleet that is being upgraded, for example
		err = res.Err
	}
	return res, err
}

// readLogs adds the lines of the node's logs to the incidents that are to be written again. The first version has none, because nothing may
// delay it.
func (d *detector) readLogs(ctx context.Context) {
	if d.logs == nil {
		return
	}
	d.mu.Lock()
	var due []*open
	for _, o := range d.open {
		if o.written != nil && o.due() {
			due = append(due, o)
		}
	}
	d.mu.Unlock()
	for _, o := range due {
		d.mu.Lock()
		begin, end := o.record.Began.Add(-logMargin), d.last
		if o.record.Ended != nil {
			end = o.record.Ended.Add(logMargin)
		}
		d.mu.Unlock()
		lines, problem := d.logs.Between(ctx, begin, end)
		d.mu.Lock()
		o.record.addLog(lines, problem)
		d.mu.Unlock()
	}
}

// firstIf is a comparison for sorting: elements for which the condition is true come first.
func firstIf(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

const (
	// maxIncidents is the number of incidents that are kept. The oldest are deleted first.
	maxIncidents = 1000
	// tidyEvery is the interval at which the leader deletes old incidents and ends abandoned ones.
	tidyEvery = 10 * time.Second
)

// tidy runs on the leader until ctx ends. It ends incidents of VMs that no longer run, and deletes the oldest incidents.
func tidy(ctx context.Context, n feature.Node) error {
	round := func(ctx context.Context) (time.Duration, error) {
		return reconcile.Idle, reconcile.WriteEach(ctx, &n, untidy(n.View(), time.Now()))
	}
	inUse := reconcile.HasObjects(kindRecord.Name())
	return reconcile.Loop{Node: &n, Delay: tidyEvery, Every: tidyEvery, While: inUse, Reconcile: round}.Run(ctx)
}

func untidy(view *fsm.View, now time.Time) (ops []fsm.Op) {
	// feature/report ends and deletes its cases itself. So no number of reports or notes pushes out another incident.
	all := slices.Collect(incident.Detected(view))
	for _, o := range all[:max(0, len(all)-maxIncidents)] {
		ops = append(ops, shared.Incidents.Delete(o.ID, 0))
	}
	for _, o := range all[max(0, len(all)-maxIncidents):] {
		record, ok := kindRecord.Decode(o)
		if !ok || record.Ended != nil || now.Sub(o.ChangedAt) < quiet {
			continue
		}
		switch vm, known := view.VM(record.VM); {
		case record.VM == "": // an attack on a network is written again while it lasts
			record.End(o.ChangedAt, incident.EndQuiet)
		case !known || vm.State == fsm.VMGone:
			record.End(o.ChangedAt, incident.EndVMGone)
		case vm.State == fsm.VMRunning || vm.State == fsm.VMMigrating:
			continue // its node tracks it
		default:
			record.End(o.ChangedAt, incident.EndVMStopped)
		}
		ops = append(ops, kindRecord.Put(o.ID, record, o))
	}
	ops = append(ops, deleteOldNotes(view)...)
	ops = append(ops, deleteOldVictims(view)...)
	return ops[:min(len(ops), fsm.MaxBatchOps)]
}

// deleteOldNotes keeps the open notes, and the maxIncidents that have ended last.
func deleteOldNotes(view *fsm.View) (ops []fsm.Op) {
	var ended []*fsm.Object
	for o := range shared.Incidents.Objects(view) {
		if !incident.IsNote(o) {
			continue
		}
		if note, _ := shared.Incidents.Decode(o); note.Ended != nil {
			ended = append(ended, o)
		}
	}
	slices.SortStableFunc(ended, func(a, b *fsm.Object) int { return cmp.Compare(a.Revision, b.Revision) })
	for _, o := range ended[:max(0, len(ended)-maxIncidents)] {
		ops = append(ops, shared.Incidents.Delete(o.ID, 0))
	}
	return ops
}
