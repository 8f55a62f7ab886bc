package apicmd

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

// The API and the page add a block twice if they are asked twice. An unblock that names the target means both.

// equalIDs returns the ids of blocks that differ only in id and time of creation. It returns nil if there are none, or if they differ more.
func equalIDs(blocks []client.Block) (ids []string) {
	for i := range blocks {
		if !isEqualBlock(&blocks[0], &blocks[i]) {
			return nil
		}
		ids = append(ids, blocks[i].ID)
	}
	return ids
}

func isEqualBlock(a, b *client.Block) bool {
	// A time that was given as a duration differs by as much as the creation.
	sameTime := func(x, y time.Time) bool {
		shift := x.Sub(y) - a.CreatedAt.Sub(b.CreatedAt)
		return x.Equal(y) || !x.IsZero() && !y.IsZero() && shift.Abs() <= time.Second
	}
	sameException := func(x, y wire.BlockException) bool { return x.Target == y.Target }
	return a.Target == b.Target && a.Reason == b.Reason && a.Actor == b.Actor && a.State == b.State &&
		a.Note == b.Note && a.PublicNote == b.PublicNote && a.MailCustomer == b.MailCustomer &&
		reflect.DeepEqual(a.Terms, b.Terms) && reflect.DeepEqual(a.Holder, b.Holder) && a.EndsOnResale == b.EndsOnResale &&
		slices.EqualFunc(a.Exceptions, b.Exceptions, sameException) &&
		sameTime(a.EndsAt, b.EndsAt) && sameTime(a.ConfirmBy, b.ConfirmBy) &&
		(a.State == "active" || a.Paused && b.Paused || sameTime(a.StartsAt, b.StartsAt))
}

// unblockDuplicates unblocks all of some equal blocks but the last, and returns that one's id. The answer for the last one then says
// what still applies to the target, and its receipts cover the others.
func (f *UnblockFlags) unblockDuplicates(
	ctx context.Context, t console.Terminal, api *client.Client, target string, ids []string,
) (string, error) {
	last := ids[len(ids)-1]
	if len(ids) > 1 && f.Revision != 0 {
		return "", cli.Usagef("--revision is of one block, and %s has %d equal ones; give an id", cli.Cell(target), len(ids))
	}
	for _, id := range ids[:len(ids)-1] {
		if f.DryRun {
			t.Note("%s equals %s, and would be unblocked too\n", id, last)
			continue
		}
		var write client.Write
		if f.Key != "" {
			write.Key = f.Key + "#" + id
		}
		if _, err := sendUnblock(ctx, api, id, f.request(target), write); err != nil {
			return "", err
		}
		t.Note("%s equals %s, and is unblocked too\n", id, last)
	}
	return last, nil
}

// resolveEqualBlocks is resolveBlock, but also accepts a target whose blocks are all equal.
func resolveEqualBlocks(ctx context.Context, t console.Terminal, api *client.Client, word string) ([]string, error) {
	id, refusal := resolveBlock(ctx, t, api, word, false)
	if _, ambiguous := errors.AsType[cli.UsageError](refusal); !ambiguous {
		return []string{id}, refusal
	}
	targets, err := targetsNamed(ctx, api, word)
	if err != nil {
		return nil, err
	}
	exact, _, err := blocksApplying(ctx, api, targets)
	if ids := equalIDs(exact); err != nil || ids != nil {
		return ids, err
	}
	return nil, refusal
}
