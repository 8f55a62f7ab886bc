package owners

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// Limits of the history, see docs/design/performance.md. The present owner, name and addresses of a VM are never forgotten.
const (
	keepFor   = 180 * 24 * time.Hour
	keepOfVM  = 100    // past periods of one VM, so that a VM that keeps changing displaces only its own periods
	keepOfAll = 20_000 // past periods
	// manySmall is how many objects must be less than half full before they are joined.
	manySmall = 50
)

// change identifies a change of a VM.
type change struct {
	vm    string
	index uint64
}

// kept returns the changes that are to be kept, and the latest end of a period that is forgotten, which is zero if there is none.
func kept(h *tenancy.History, now time.Time) (keep map[change]bool, forgotten time.Time) {
	type ended struct {
		change
		at time.Time
	}
	keep = map[change]bool{}
	var past []ended
	forget := func(at time.Time) {
		if at.After(forgotten) {
			forgotten = at
		}
	}
	for vm, changes := range h.All() {
		last := len(changes) - 1
		for i := range changes {
			end := changes[min(i+1, last)].At
			switch {
			case i == last && !changes[i].Gone:
				keep[change{vm, changes[i].Index}] = true
			case now.Sub(end) <= keepFor && i < last-keepOfVM && onlyFromPools(&changes[i]):
				// A tenant who keeps moving a floating address must not shorten the history for all others.
			case now.Sub(end) > keepFor, i < last-keepOfVM:
				forget(end)
			default:
				past = append(past, ended{change{vm, changes[i].Index}, end})
			}
		}
	}
	slices.SortFunc(past, func(a, b ended) int {
		return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.index, b.index), cmp.Compare(a.vm, b.vm))
	})
	for i, p := range past {
		if i < len(past)-keepOfAll {
			forget(p.at)
		} else {
			keep[p.change] = true
		}
	}
	return keep, forgotten
}

// onlyFromPools reports whether all addresses of a change are in a platform's networks. A report about one of them goes to a person even
// if the history has forgotten its holder.
func onlyFromPools(c *tenancy.Change) bool {
	pooled := 0
	for _, a := range c.Assigned {
		if fromAPI(a.Source) {
			pooled += len(a.Addresses)
		}
	}
	return c.Account || pooled >= len(c.Addresses)
}

// tidy forgets what is too old, and joins small objects. Each second in which something changed has left a small object, and the number of
// objects is limited, so tidy goes on while it can join many of them. The rest may have to wait for the next call.
func (rec *recorder) tidy(ctx context.Context, now time.Time) error {
	for {
		view := rec.node.View()
		keep, forgotten := kept(rec.reader.Read(view), now)
		ops, joined := repack(view, keep)
		if len(ops) == 0 {
			return nil
		}
		progress := rec.progress
		if forgotten.After(progress.Since) {
			progress.Since = forgotten.UTC()
		}
		if err := rec.checkpoint(ctx, progress, ops); err != nil || joined < manySmall {
			return err
		}
	}
}

// repack returns the ops that remove changes from their objects, and put those of small objects together. joined is the number of objects
// that this saves.
func repack(view *fsm.View, keep map[change]bool) (ops []fsm.Op, joined int) {
	var objects []*fsm.Object
	var changes []tenancy.Change
	small, old := 0, false
	for o := range view.Objects(tenancy.Object) {
		all := tenancy.Changes(o)
		left := slices.DeleteFunc(slices.Clone(all), func(c tenancy.Change) bool { return !keep[change{c.VM, c.Index}] })
		if len(all) == 0 || len(left) == len(all) && len(o.Data) > maxBytes/2 {
			continue // full enough, or readable only by a newer build
		}
		if len(left) < len(all) {
			old = true
		} else {
			small++
		}
		objects, changes = append(objects, o), append(changes, left...)
		if len(objects) == maxPuts {
			break // the others have their turn later
		}
	}
	if !old && small < manySmall {
		return nil, 0
	}
	parts := pack(changes)
	for i, o := range objects {
		if i < len(parts) {
			ops = append(ops, fsm.PutObject{Kind: o.Kind, ID: o.ID, Data: parts[i], IfRevision: o.Revision})
		} else {
			ops = append(ops, fsm.DeleteObject{Kind: o.Kind, ID: o.ID, IfRevision: o.Revision})
		}
	}
	return ops, len(objects) - len(parts)
}
