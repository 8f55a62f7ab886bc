package trail

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/audit"
	"github.com/palisade/palisade/internal/util/stall"
)

// fill fetches from other nodes the records between those on the disk and those in the state. When it returns nil, the disk has all of
// these records that any node still has. Only records that continue the hash chain on this disk are written. Whether this chain is also the
// fleet's is found out later, when the state's own records are appended.
func (k *Keeper) fill(ctx context.Context, disk *audit.Log, state iter.Seq[[]byte]) error {
	joint, err := beforeFirst(state)
	if err != nil {
		return err
	}
	if k.missingSince.IsZero() {
		k.missingSince = time.Now()
		k.Logger.Info("fetching audit records that this node has missed", "first", disk.Head().Seq+1, "last", joint.Seq)
	}
	for disk.Head().Seq < joint.Seq {
		got, err := k.fetch(ctx, disk)
		switch {
		case err != nil:
			return err
		case got.next:
			continue
		case got.silent != nil && time.Since(k.missingSince) < k.timing.patience:
			return fmt.Errorf("records %d to %d are missing here, and a node that may have them does not answer: %w",
				disk.Head().Seq+1, joint.Seq, got.silent)
		case got.oldest == nil || got.before >= joint.Seq:
			k.Logger.Error("no node has these audit records any more", "first", disk.Head().Seq+1, "last", joint.Seq)
			return nil
		}
		k.Logger.Error("no node has these audit records any more", "first", disk.Head().Seq+1, "last", got.before)
		if err := disk.AppendAfterGap(got.oldest); err != nil {
			return err
		}
	}
	return nil
}

// beforeFirst returns number and hash of the record before the first line. Both are zero if there are no lines.
func beforeFirst(lines iter.Seq[[]byte]) (fsm.AuditChain, error) {
	for line := range lines {
		return fsm.AuditFrom(line)
	}
	return fsm.AuditChain{}, nil
}

// fetched says what the other nodes have of the missing records.
type fetched struct {
	next   bool     // a node had the next records, and they are on the disk now
	oldest [][]byte // if next is false: the oldest of the later records that any node has
	before uint64   // number of the record before those
	silent error    // why a node gave no usable answer
}

// fetch asks the other nodes, one after the other, for the records after those on the disk, until it has written the answer of one. It
// returns an error only when ctx ends.
func (k *Keeper) fetch(ctx context.Context, disk *audit.Log) (fetched, error) {
	head := disk.Head()
	var out fetched
	members := k.Members()
	// Nodes that are alive answer soonest.
	slices.SortStableFunc(members, func(x, y fsm.Member) int { return cmp.Compare(order(x), order(y)) })
	for _, m := range members {
		if m.Self || m.ID == k.Node {
			continue
		}
		lines, err := k.askFor(ctx, m.ID, head.Seq+1)
		if ctx.Err() != nil {
			return out, ctx.Err()
		}
		var before fsm.AuditChain
		if err == nil && len(lines) > 0 {
			before, err = fsm.AuditFrom(lines[0])
		}
		if err == nil && len(lines) > 0 && before.Seq == head.Seq {
			err = disk.Append(lines)
			if !errors.Is(err, fsm.ErrAuditChain) { // after ErrAuditChain, the next node is asked: this one sent wrong records
				out.next = err == nil
				return out, err
			}
		}
		switch {
		case err != nil && errors.Is(out.silent, fsm.ErrAuditChain): // the caller must learn of that one
		case err != nil:
			out.silent = fmt.Errorf("node %s: %w", m.ID, err)
		case len(lines) > 0 && before.Seq > head.Seq && (out.oldest == nil || before.Seq < out.before):
			out.oldest, out.before = lines, before.Seq
		}
	}
	return out, nil
}

func order(m fsm.Member) int {
	if m.Alive {
		return 0
	}
	return 1
}

func (k *Keeper) askFor(ctx context.Context, node string, from uint64) ([][]byte, error) {
	ctx, cancel := stall.WithTimeout(ctx, k.timing.ask)
	defer cancel()
	rep, err := k.Ask(ctx, node, fsm.Query{AuditFrom: from})
	return rep.Audit, err
}

func (k *Keeper) expire() error {
	disk, err := k.open()
	if err != nil {
		return err
	}
	removed, err := disk.Expire(time.Now())
	if removed > 0 {
		k.Logger.Info("removed audit files beyond the configured age or size", "files", removed, "first", disk.First())
	}
	return err
}
