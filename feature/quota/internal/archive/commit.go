package archive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// numbersPerEpoch separates the numbers before and after a restore. Statements that were lost with all nodes may have been sent out.
	numbersPerEpoch = 100_000_000
	// replicationTries is how many seconds Commit waits for a second replica.
	replicationTries = 60
)

func idOf(number uint64) string { return fmt.Sprintf("%015d", number) }

// linkTo returns the part of a file's name that names the batch before it.
func linkTo(previous string) string {
	hash := sha256.Sum256([]byte(previous))
	return fmt.Sprintf("_%x_", hash[:8])
}

func newest(view *fsm.View) Batch {
	var last *fsm.Object
	for o := range kindBatch.Objects(view) {
		last = o
	}
	b, _ := kindBatch.Decode(last)
	return b
}

// Epoch returns a number that grows with each restore of the fleet.
func Epoch(view *fsm.View) uint64 {
	if fleet, formed := view.Fleet(); formed {
		return max(fleet.Epoch, 1)
	}
	return 1
}

// Writer writes drafts: batches that count once Commit has found them.
type Writer[T any] struct {
	archive  *Archive[T]
	epoch    uint64
	previous Batch
}

// Writer returns a Writer whose drafts follow the batches of a state. If another batch is committed first, they never count.
func (a *Archive[T]) Writer(view *fsm.View) *Writer[T] {
	return &Writer[T]{archive: a, epoch: Epoch(view), previous: newest(view)}
}

// Next returns the number of the next statement.
func (w *Writer[T]) Next() uint64 {
	return max(w.previous.First+w.previous.Count, (w.epoch-1)*numbersPerEpoch+1)
}

// Write stores a draft on this node. It sets the batch's First, Epoch, Node and File.
func (w *Writer[T]) Write(b Batch, content *T) error {
	b.First, b.Epoch, b.Node = w.Next(), w.epoch, w.archive.node.ID
	data, err := json.Marshal(file[T]{b, content})
	if err != nil {
		return err
	}
	b.File = fmt.Sprintf("%s%s%013d%s", idOf(b.First), linkTo(w.previous.File), b.ClosedAt.UnixMilli(), suffixOf(data))
	own, err := w.archive.Store.Own()
	if err == nil {
		err = own.Put(b.File, data)
	}
	if err != nil {
		return fmt.Errorf("saving statements: %w", err)
	}
	w.previous = b
	return nil
}

// Commit finds the files that follow the committed batches, waits until two nodes have each, and commits them. They are drafts of this
// leader or of an earlier one, or batches that a restored state has forgotten. restored is called before each of the latter. await is
// called with the nodes that may have more, or that have not sent a file. Commit returns its error, or else goes on without them.
func (a *Archive[T]) Commit(ctx context.Context, await func([]wire.SilentNode) error, restored func(*T) error) error {
	for range replicationTries {
		view := a.node.View()
		head := newest(view)
		l := a.list(ctx, idOf(head.First+head.Count))
		pending := chainAfter(head.File, slices.Sorted(maps.Keys(l.holders)))
		lock, _ := kindFence.Object(view, fenceID)
		if lock == nil && len(pending) > 0 { // creating an object has no condition, so it must not commit a batch
			if _, err := a.node.Commit(ctx, a.actor(), kindFence.Put(fenceID, fence{}, nil)); err != nil {
				return fmt.Errorf("committing statements: %w", err)
			}
			continue
		}
		for ; len(pending) > 0; pending = pending[1:] {
			name := pending[0]
			f := a.fetch(ctx, name, l.holders[name])
			if f == nil {
				if err := cmp.Or(ctx.Err(), await([]wire.SilentNode{{Node: "the holders of " + name}})); err != nil {
					return err
				}
				a.node.Log.Warn("a file with uncommitted statements can't be read; their periods will be closed again", "file", name)
				continue
			}
			if len(l.holders[name]) < min(2, l.answered) {
				break
			}
			if f.Batch.Epoch < Epoch(view) {
				if err := restored(f.Content); err != nil {
					return err
				}
			}
			res, err := a.node.Commit(ctx, a.actor(), kindFence.Put(fenceID, fence{name}, lock), kindBatch.Put(idOf(f.Batch.First), f.Batch, nil))
			if err != nil {
				return fmt.Errorf("committing statements: %w", err)
			}
			lock = res.Items[0].Object
		}
		if len(pending) == 0 || !loop.Sleep(ctx, time.Second) {
			return cmp.Or(ctx.Err(), await(l.silent))
		}
	}
	return errors.New("new statements wait until a second node has a replica")
}

func (a *Archive[T]) actor() string { return "node:" + a.node.ID }

// chainAfter returns the files that follow one another from a file on. names are sorted. Where two leaders have written drafts with the
// same number, it takes the branch with the latest draft, because a leader writes only after it has committed what it could find.
func chainAfter(head string, names []string) (chain []string) {
	const link, closedAt, fields = 1, 2, 4
	byLink, previous := map[string]string{linkTo(head): head}, map[string]string{}
	tip, latest := head, ""
	for _, name := range names {
		parts := strings.Split(name, "_")
		if len(parts) != fields {
			continue
		}
		before, reached := byLink["_"+parts[link]+"_"]
		if !reached {
			continue
		}
		byLink[linkTo(name)], previous[name] = name, before
		if before == tip || parts[closedAt] > latest {
			tip, latest = name, parts[closedAt]
		}
	}
	for ; tip != head; tip = previous[tip] {
		chain = append(chain, tip)
	}
	slices.Reverse(chain)
	return chain
}
