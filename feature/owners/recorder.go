package owners

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/supervise"
)

const (
	// pause is the interval at which the leader looks for changes, so that many of them become one write.
	pause      = time.Second
	retryPause = 2 * time.Second
	// tidyEvery is how often the leader looks for changes that are too old to keep.
	tidyEvery = time.Hour
	// maxPuts is the largest number of objects in one command of the log, whose size is limited.
	maxPuts = 200
)

// recorder writes the history while its node leads. Progress is written together with the changes, on the condition that nobody else has
// written it meanwhile. So each change is written once, whoever leads.
type recorder struct {
	node   feature.Node
	reader tenancy.Reader

	progress tenancy.Progress
	stored   *fsm.Object // the object with the progress
	tidied   time.Time

	mu      sync.Mutex
	problem string
}

// Problem says why the history is not written, or "".
func (rec *recorder) Problem() string {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	return rec.problem
}

// Run writes the history until ctx ends.
func (rec *recorder) Run(ctx context.Context) error {
	defer rec.report(nil) // the next leader reports its own failures
	for {
		err := rec.follow(ctx)
		if ctx.Err() == nil {
			rec.report(err)
		}
		if !loop.Sleep(ctx, retryPause) {
			return nil
		}
	}
}

// report raises the problem after a failure, and ends it if err is nil.
func (rec *recorder) report(err error) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	if err == nil {
		rec.problem = ""
		return
	}
	if rec.problem == "" {
		rec.node.Log.Warn("the history of owners waits; trying again", "err", err)
	}
	rec.problem = "who has which VM and address can't be written into the replicated state: " + err.Error()
}

// follow writes what changes, until an error.
func (rec *recorder) follow(ctx context.Context) error {
	view := rec.node.View()
	if _, formed := view.Fleet(); !formed {
		return nil // this node waits to join
	}
	if err := rec.begin(ctx, view); err != nil {
		return err
	}
	j := newJournal(rec.reader.Read(view))
	feed := rec.node.Watch(rec.progress.Index)
	for {
		waiting, end := context.WithTimeout(ctx, tidyEvery)
		view, events, err := feed.Next(waiting)
		end()
		var found []tenancy.Change
		switch {
		case ctx.Err() != nil:
			return nil //nolint:nilerr // this node does not lead any more
		case view == nil: // nothing has changed for a long time
			view = rec.node.View()
		case errors.Is(err, fsm.ErrCompacted): // the history is new, or the feed no longer reaches back to its end
			found = j.compare(view, rec.progress.Index == 0)
		case err != nil:
			return err
		default:
			if rec.progress.Index == 0 && len(events) > 0 && events[0].Time.Before(rec.progress.Since) {
				rec.progress.Since = events[0].Time.UTC() // the feed has all that ever happened
			}
			found = j.changes(events)
		}
		if err := rec.store(ctx, view, found); err != nil {
			return err
		}
		rec.report(nil)
		if !loop.Sleep(ctx, pause) {
			return nil
		}
	}
}

// store tidies the history if that is due, and writes the changes.
func (rec *recorder) store(ctx context.Context, view *fsm.View, found []tenancy.Change) error {
	ctx, done := supervise.Watch(ctx, "the history of owners", 0)
	defer done()
	if now := rec.node.Now(); now.Sub(rec.tidied) > tidyEvery { // before the write, which needs room for its objects
		if err := rec.tidy(ctx, now); err != nil {
			return err
		}
		rec.tidied = now
	}
	return rec.write(ctx, view, found)
}

// begin reads the progress, and makes its object first if there is none.
func (rec *recorder) begin(ctx context.Context, view *fsm.View) error {
	o, begun := shared.TenancyProgress.Object(view, tenancy.ProgressID)
	if !begun {
		res, err := rec.node.Commit(ctx, rec.actor(), putProgress(tenancy.Progress{Since: view.Time()}, nil))
		if err != nil {
			return err
		}
		o = res.Items[0].Object
	}
	rec.progress, _ = shared.TenancyProgress.Decode(o)
	rec.stored = o
	return nil
}

func putProgress(progress tenancy.Progress, old *fsm.Object) fsm.PutObject {
	return shared.TenancyProgress.Put(tenancy.ProgressID, progress, old)
}

func (rec *recorder) actor() string { return "node:" + rec.node.ID }

// write stores changes. They must include everything that has changed up to the view.
func (rec *recorder) write(ctx context.Context, view *fsm.View, found []tenancy.Change) error {
	if len(found) == 0 {
		return nil // the next leader finds nothing to write either
	}
	parts := pack(found)
	for first := 0; first < len(parts); first += maxPuts {
		var ops []fsm.Op
		for i, data := range parts[first:min(len(parts), first+maxPuts)] {
			ops = append(ops, fsm.PutObject{Kind: tenancy.Object, ID: objectID(view.Index(), first+i), Data: data})
		}
		progress := rec.progress
		if first+maxPuts >= len(parts) {
			progress.Index = view.Index()
		}
		if err := rec.checkpoint(ctx, progress, ops); err != nil {
			return err
		}
	}
	return nil
}

// checkpoint writes the progress and other objects, or nothing if another node has written the progress.
func (rec *recorder) checkpoint(ctx context.Context, progress tenancy.Progress, ops []fsm.Op) error {
	res, err := rec.node.Commit(ctx, rec.actor(), append([]fsm.Op{putProgress(progress, rec.stored)}, ops...)...)
	if err != nil {
		return err
	}
	rec.progress, rec.stored = progress, res.Items[0].Object
	return nil
}
