package blocks

import (
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/receipts"
	"github.com/palisade/palisade/httpapi/wire"
)

type blockReceiptsInput struct {
	api.ReadInput
	ID   string `path:"id" maxLength:"64" example:"b17"`
	Wait string `query:"wait" maxLength:"32" example:"5s" doc:"Answer as soon as every live node has confirmed the block, but after this time at the latest (100ms to 60s); without it, answer now"`
}

type blockReceiptsOutput struct {
	api.ReadHeaders
	ETag string `header:"ETag" doc:"Revision of the block"`
	Body wire.Receipts
}

// withContent returns the block with the log index at which its effect last changed. A block on a list also changes its effect when the
// content of the list changes.
func withContent(v *fsm.View, b *fsm.Block) *fsm.Block {
	l, _, ok := v.List(b.Target.List)
	if !ok || b.State.Over() || l.Revision <= b.Index {
		return b
	}
	out := *b
	out.Index = l.Revision
	return &out
}

// blockReceipts returns where the present state of a block is in force, for a list with its present content.
func (s *Resource) blockReceipts(ctx context.Context, in *blockReceiptsInput) (*blockReceiptsOutput, error) {
	var wait time.Duration
	if in.Wait != "" {
		var err error
		if wait, err = api.ParseWait("query.wait", in.Wait); err != nil {
			return nil, err
		}
	}
	v, h, err := s.KnownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	b, err := readBlock(ctx, v, in.ID)
	if err != nil {
		return nil, err
	}
	b = withContent(v, b)
	var replies []*receipts.Reply
	if wait == 0 {
		replies = s.askBlocks(ctx, []string{b.ID})
	} else {
		replies = s.Tracker.Await(ctx, b.Index, []*fsm.Block{b}, receipts.Within(wait))
	}
	shown := api.WireBlock(v, b)
	out := &blockReceiptsOutput{ReadHeaders: h, ETag: api.ETag(b.Revision)}
	out.Body = wire.Receipts{Index: b.Index, Complete: s.Tracker.Receipts(&shown, b, replies)}
	out.Body.Receipts, out.Body.Unconfirmed, out.Body.NotCutOff = shown.Receipts, shown.Unconfirmed, shown.NotCutOff
	out.Body.StillBlocked = s.stillBlocked(ctx, b, nil, replies)
	out.Body.Restriction = s.leftBy(ctx, b, nil, out.Body.StillBlocked)
	out.Body.Complete = out.Body.Complete && !mayStillEnforce(out.Body.StillBlocked)
	out.Body.EnforcedIndex = s.Tracker.LowestEnforced(slices.Values(api.Each(replies, func(r *receipts.Reply) string { return r.Member.ID })))
	return out, nil
}
