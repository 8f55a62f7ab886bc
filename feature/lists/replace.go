package lists

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/palisade/palisade/fsm"
)

// replace makes set the content of a list, and returns the new revision of the list. A small difference takes one entry of the log.
// Otherwise the content is uploaded in parts, which have no effect until the last entry commits them.
func (l *loader) replace(ctx context.Context, list *fsm.List, old, set fsm.PrefixSet) (revision uint64, err error) {
	if list.Hash == set.Hash() {
		return list.Revision, nil
	}
	if op, small := fsm.PatchFrom(list, old, set); small && list.Origin == list.Source.URL {
		return l.setContent(ctx, op)
	}
	id := rand.Text()
	revision, err = l.upload(ctx, id, list, set)
	if err != nil { // the unfinished upload would take space from the uploads of all lists
		_, _ = l.node.Propose(context.WithoutCancel(ctx), l.command("", fsm.AbortList{Upload: id}))
	}
	return revision, err
}

func (l *loader) upload(ctx context.Context, id string, list *fsm.List, set fsm.PrefixSet) (revision uint64, err error) {
	for op := range fsm.UploadOps(id, list.Name, list.Source.URL, set) {
		if err := l.part(ctx, op); err != nil {
			return 0, err
		}
	}
	return l.setContent(ctx, fsm.CommitList{Upload: id, IfRevision: list.Revision})
}

func (l *loader) command(key string, op fsm.Op) fsm.Command {
	return fsm.Command{Actor: "node:" + l.node.ID, From: "source", Key: key, Op: op}
}

// part proposes one part of an upload until its outcome is known. Repeated parts do no harm.
func (l *loader) part(ctx context.Context, op fsm.Op) error {
	for {
		res, err := l.node.Propose(ctx, l.command("", op))
		switch {
		case err == nil && res.Err != nil:
			return res.Err
		case err == nil:
			return nil
		case !errors.Is(err, fsm.ErrUnknown) || ctx.Err() != nil:
			return err
		}
	}
}

// setContent proposes the op that changes the list. Unlike Node.Commit it has an idempotency key, and marks the feed as the origin.
func (l *loader) setContent(ctx context.Context, op fsm.Op) (revision uint64, err error) {
	res, err := l.node.Propose(ctx, l.command(rand.Text(), op))
	if err != nil {
		return 0, err
	}
	if res.Err != nil {
		return 0, res.Err
	}
	if res.List == nil {
		return 0, fmt.Errorf("the write at index %d has no list in its result", res.Index)
	}
	l.node.Log.Info("a list was loaded from its source", "list", res.List.Name, "entries", res.List.Size, "index", res.Index)
	return res.List.Revision, nil
}
