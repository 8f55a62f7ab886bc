package listhistory

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
)

const (
	dirName = "list-history"
	// checkpointEvery is how often the files note that their lists are unchanged. It limits the gap that a crash can leave in the past.
	checkpointEvery = time.Hour
)

// Journal keeps the history of all lists on this node. It follows the state like any other watcher, so it can't delay a block. Its methods
// are safe for concurrent use.
type Journal struct {
	node      feature.Node
	dir       *filestore.Dir
	maxBytes  int64
	freeBytes func() (free int64, known bool)
	cache     cache

	mu      sync.Mutex
	tails   map[string]*tail // by list; nil until the files are read
	at      position         // the last state that was compared with the tails
	uses    uses
	failing bool // the last attempt to write has failed
}

// New returns the journal of a node. It reads and writes nothing yet.
func New(n feature.Node) *Journal {
	return &Journal{
		node: n, dir: n.Dir(dirName, filestore.Limits{}), maxBytes: maxBytes,
		freeBytes: func() (int64, bool) { return freeBytes(n.DataDir) },
	}
}

func (j *Journal) path(file string) string { return filepath.Join(j.node.DataDir, dirName, file) }

// Run records changes until ctx ends. It begins when the node has caught up, because until then the state repeats its past.
func (j *Journal) Run(ctx context.Context) error {
	select {
	case <-j.node.CaughtUp:
	case <-ctx.Done():
		return nil
	}
	for checkpoint := false; ctx.Err() == nil; checkpoint = true {
		changes := j.node.Watch(j.advance(ctx, checkpoint).Index())
		period, cancel := context.WithTimeout(ctx, checkpointEvery)
		for {
			_, _, _ = changes.Next(period) // only a signal: a request may have advanced the journal already
			if period.Err() != nil {
				break
			}
			j.advance(ctx, false)
		}
		cancel()
	}
	return nil
}

func (j *Journal) caughtUp() bool {
	select {
	case <-j.node.CaughtUp:
		return true
	default:
		return false
	}
}

func (j *Journal) advance(ctx context.Context, checkpoint bool) *fsm.View {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.advanceLocked(ctx, checkpoint)
}

// step is the way from the last compared state to the present one.
type step struct {
	view       *fsm.View
	to         position
	events     []*fsm.Event
	complete   bool // events has all that happened since Journal.at
	first      bool // since the files were read
	checkpoint bool // unchanged lists get a record too
}

// advanceLocked records what has changed since the last call, and returns the present state. A failed write only leaves a gap.
func (j *Journal) advanceLocked(ctx context.Context, checkpoint bool) *fsm.View {
	s := step{view: j.node.View(), first: j.tails == nil, checkpoint: checkpoint}
	if !j.caughtUp() {
		return s.view
	}
	if s.first {
		if err := j.load(positionOf(s.view)); err != nil {
			j.report(err)
			return s.view
		}
	}
	s.complete = s.view.Index() == j.at.Index
	if s.view.Index() > j.at.Index {
		view, events, err := j.node.Watch(j.at.Index).Next(context.WithoutCancel(ctx)) // returns at once, with ErrCompacted at worst
		s.view, s.events, s.complete = view, events, err == nil
	}
	s.to = positionOf(s.view)
	s.complete = s.complete && s.to.Epoch.Equal(j.at.Epoch)
	if s.first || s.checkpoint || !s.complete || slices.ContainsFunc(s.events, concernsLists) {
		j.report(errors.Join(j.recordLists(&s), j.recordUses(&s), j.prune(s.to.Time)))
	}
	j.at = s.to
	return s.view
}

func concernsLists(e *fsm.Event) bool {
	return e.List != nil || e.Block != nil && (e.Block.IsFilter() || e.Block.List() != "")
}

func (j *Journal) report(err error) {
	if err != nil && !j.failing {
		j.node.Log.Warn("this node can't record the history of lists; other nodes may have it", "err", err)
	}
	j.failing = err != nil
}

func positionOf(v *fsm.View) position {
	p := position{Index: v.Index(), Time: v.Time()}
	if fleet, formed := v.Fleet(); formed {
		p.Fleet, p.Epoch = fleet.ID, fleet.Since.At
	}
	return p
}

// load reads the tails, and goes back to the oldest state that one of them has seen. It deletes the files of another fleet.
func (j *Journal) load(now position) error {
	byList, err := j.segments()
	if err != nil {
		return err
	}
	tails := map[string]*tail{}
	j.at = now
	for list, segments := range byList {
		t := j.readTail(segments[len(segments)-1])
		if t.Seen.Fleet != "" && t.Seen.Fleet != now.Fleet {
			for _, s := range segments {
				err = errors.Join(err, j.dir.Remove(s.file))
			}
			continue
		}
		tails[list] = t
		if t.Seen.Index > 0 && t.Seen.Index < j.at.Index && t.Seen.Epoch.Equal(now.Epoch) {
			j.at = t.Seen
		}
	}
	if err == nil {
		j.tails = tails
		j.loadUses(now.Fleet)
	}
	return err
}
