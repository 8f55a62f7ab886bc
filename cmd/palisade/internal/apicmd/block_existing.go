package apicmd

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

// existingBlock is an open block of the caller that "block add" names instead of adding an equal one.
type existingBlock struct {
	client.Block
	laterEnd time.Time // set if the command asks for a later end than the block has
}

// findExisting returns the caller's open block that is equal to the requested one, nil if there is none. It ignores refusals, because the
// write that follows reports them better.
func (c *BlockAddCmd) findExisting(ctx context.Context, api *client.Client, req client.BlockRequest) (*existingBlock, error) {
	if c.Key != "" { // the key says which requests are the same, and the fleet remembers it only for a request that it has seen
		return nil, nil
	}
	own, err := ownOpenBlocks(ctx, api, req)
	if len(own) == 0 {
		return nil, unlessRefusal(err)
	}
	// A dry run resolves names, sorts ports and fills in the fleet's defaults.
	try := client.Write{Preview: new(client.Preview)}
	if _, err := api.AddBlock(ctx, req, try); err != nil || try.Preview.Would.Block == nil {
		return nil, unlessRefusal(err)
	}
	wanted := try.Preview.Would.Block
	for _, b := range own {
		if !isSameBlock(&b, wanted) {
			continue
		}
		switch usable, err := canStandIn(ctx, api, &b, req.Upstream); {
		case err != nil:
			return nil, unlessRefusal(err)
		case usable:
			return &existingBlock{Block: b, laterEnd: laterEnd(&b, wanted)}, nil
		}
	}
	return nil, nil
}

func unlessRefusal(err error) error {
	if cli.HasType[*client.Problem](err) {
		return nil
	}
	return err
}

// ownOpenBlocks returns the caller's blocks with the target, kind and reason of a request, except bans. For all VMs, the API has no
// filter, so the result also has other targets.
func ownOpenBlocks(ctx context.Context, api *client.Client, req client.BlockRequest) (own []client.Block, err error) {
	t := req.Target
	f := client.BlockFilter{
		VM: t.VM, Prefix: t.Prefix, Account: t.Account, List: t.List, Kind: req.Kind, Reason: req.Reason, Actor: "me", Ban: "false",
		ToVM: t.ToVM, ToAccount: t.ToAccount,
	}
	for _, f.State = range []string{"active", "pending"} {
		for b, err := range api.Blocks(ctx, f) {
			if err != nil {
				return nil, err
			}
			own = append(own, b)
		}
	}
	return own, nil
}

// canStandIn checks what a list of blocks does not show. The block of a sync can't stand in, because the next sync may lift it.
func canStandIn(ctx context.Context, api *client.Client, b *client.Block, needsUpstream bool) (bool, error) {
	try := client.Write{Preview: new(client.Preview)}
	if _, err := api.LiftBlock(ctx, b.ID, try); err != nil {
		return false, err
	}
	if lifted := try.Preview.Would.Block; lifted != nil && lifted.Reblock != nil {
		return false, nil
	}
	if !needsUpstream {
		return true, nil
	}
	shown, err := api.Block(ctx, b.ID)
	return len(shown.Upstream) > 0, err
}

// isSameBlock reports whether adding wanted would only repeat an open block, apart from a later end.
func isSameBlock(open, wanted *client.Block) bool {
	sameTarget := func(a, b wire.BlockException) bool { return a.Target == b.Target }
	switch {
	case open.Target != wanted.Target, open.Reason != wanted.Reason, !reflect.DeepEqual(open.Terms, wanted.Terms):
		return false
	case !reflect.DeepEqual(open.Holder, wanted.Holder), open.EndsOnResale != wanted.EndsOnResale, open.MailCustomer != wanted.MailCustomer:
		return false
	case wanted.Forced && !open.Forced:
		return false
	case isOtherNote(open.Note, wanted.Note), isOtherNote(open.PublicNote, wanted.PublicNote): // such as a second invoice
		return false
	case !slices.EqualFunc(open.Exceptions, wanted.Exceptions, sameTarget):
		return false
	case open.EndsAt.IsZero() != wanted.EndsAt.IsZero(), confirmWithin(open) != confirmWithin(wanted):
		return false
	}
	return startsAlike(open, wanted)
}

func isOtherNote(open, wanted string) bool { return wanted != "" && wanted != open }

// startsAlike reports whether both blocks are active, or start at the same time or after the same delay.
func startsAlike(open, wanted *client.Block) bool {
	switch {
	case open.State != wanted.State:
		return false
	case open.State == "active":
		return true
	case open.StartsAt.Equal(wanted.StartsAt):
		return true
	case open.StartsAt.After(wanted.StartsAt):
		return false
	case !open.EndsAt.IsZero() && open.EndsAt.Before(wanted.StartsAt): // two periods, as of a daily maintenance
		return false
	}
	// The client computes a relative start, so the delays differ by the time that the requests took.
	difference := open.StartsAt.Sub(open.CreatedAt) - wanted.StartsAt.Sub(wanted.CreatedAt)
	return difference.Abs() < time.Minute
}

// agreedStart returns the time from which a block's durations count.
func agreedStart(b *client.Block) time.Time {
	if b.StartsAt.IsZero() {
		return b.CreatedAt
	}
	return b.StartsAt
}

func confirmWithin(b *client.Block) time.Duration {
	if b.ConfirmBy.IsZero() {
		return 0
	}
	return b.ConfirmBy.Sub(agreedStart(b))
}

// laterEnd returns the end of wanted if the open block would end noticeably earlier, and zero otherwise. A command that is repeated at
// once thus changes nothing, while "--for 1h" after 50 minutes still blocks for an hour.
func laterEnd(open, wanted *client.Block) time.Time {
	tolerance := min(time.Minute, wanted.EndsAt.Sub(agreedStart(wanted))/60)
	if wanted.EndsAt.IsZero() || wanted.EndsAt.Sub(open.EndsAt) <= tolerance {
		return time.Time{}
	}
	return wanted.EndsAt
}

// patch returns the write that takes the place of the addition. It is sent even if it changes nothing: it proves through the leader that
// the block is still open, which a node's own state can't, and its answer has the receipts.
func (e *existingBlock) patch() client.BlockPatch {
	if e.laterEnd.IsZero() {
		return client.BlockPatch{EndsAt: wire.Given(e.EndsAt)}
	}
	return client.BlockPatch{EndsAt: wire.Given(e.laterEnd)}
}

// note tells the user why the block is not a new one.
func (e *existingBlock) note(t console.Terminal) {
	switch {
	case t.JSON():
	case e.laterEnd.IsZero():
		t.Note("note: you already have this block, %s, so none is added\n", e.ID)
	default:
		t.Note("note: you already have this block, %s, so none is added; its end moves to %s\n", e.ID, cli.LocalTime(e.laterEnd))
	}
}

// addUnlessExisting adds a block, or returns the caller's equal one.
func (c *BlockAddCmd) addUnlessExisting(
	ctx context.Context, t console.Terminal, api *client.Client, req client.BlockRequest, write client.Write,
) (client.Written, error) {
	existing, err := c.findExisting(ctx, api, req)
	if err != nil {
		return client.Written{}, err
	}
	if existing == nil {
		return api.AddBlock(ctx, req, write)
	}
	unchanged := write
	unchanged.IfMatch = existing.Revision
	w, err := api.PatchBlock(ctx, existing.ID, existing.patch(), unchanged)
	switch {
	case err == nil:
		existing.note(t)
		return w, nil
	case cli.ExitCode(err) == cli.ExitUnavailable:
		return w, err
	}
	return api.AddBlock(ctx, req, write) // the block may be over by now, and a second block is better than none
}

// bulkElement is addUnlessExisting for one element of a bulk request.
func (c *BlockAddCmd) bulkElement(
	ctx context.Context, t console.Terminal, api *client.Client, req client.BlockRequest,
) (wire.BulkOp, error) {
	existing, err := c.findExisting(ctx, api, req)
	if existing == nil {
		return wire.BulkOp{Add: &req}, err
	}
	existing.note(t)
	return wire.BulkOp{Patch: &wire.BulkPatch{ID: existing.ID, Revision: existing.Revision, BlockPatch: existing.patch()}}, nil
}
