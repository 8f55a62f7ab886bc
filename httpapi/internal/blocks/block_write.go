package blocks

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/receipts"
	"github.com/palisade/palisade/httpapi/wire"
)

type blockOutput struct {
	Status int
	api.WriteHeaders
	Body wire.Block
}

type addBlockInput struct {
	api.WriteInput
	api.WaitInput
	Body wire.BlockRequest
}

func (s *Resource) addBlock(ctx context.Context, in *addBlockInput) (*blockOutput, error) {
	wait, err := api.WaitOf(in.WaitInput)
	if err != nil {
		return nil, err
	}
	op, p := api.AddOp(api.CallerOf(ctx), &in.Body)
	if p != nil {
		return nil, p
	}
	if wantsDefaultHolder(&in.Body) {
		v := s.Opts.Backend.View()
		op = withDefaultHolder(v, op, firstResult(v, api.CallerOf(ctx).Actor, in.Key, ""))
	}
	if in.Body.Upstream && !s.Fleet().Answered(ctx, in.Key) {
		if err := s.Opts.Upstream.Check(ctx, s.Fleet(), op); err != nil {
			return nil, err
		}
	}
	res, err := s.ProposeWithLazyFields(ctx, in.WriteInput, op, func() api.Fields { return api.AddFields(&in.Body) })
	if err != nil {
		return nil, err
	}
	out, err := s.blockResult(ctx, res, http.StatusCreated, wait)
	if err == nil && in.Body.Upstream {
		s.announce(ctx, res.Block, &out.Body)
	}
	return out, err
}

type patchBlockInput struct {
	api.WriteInput
	api.ChangeInput
	ID   string `path:"id" maxLength:"64" example:"b17"`
	Body wire.BlockPatch
}

// patchBlock requires If-Match, because a caller who changes a time must know the present one.
func (s *Resource) patchBlock(ctx context.Context, in *patchBlockInput) (*blockOutput, error) {
	wait, rev, err := in.Change()
	if err != nil {
		return nil, err
	}
	if in.IfMatch == "" {
		return nil, api.ProblemAt(wire.CodePrecondition,
			wire.FieldError{Location: "header.If-Match", Message: `is missing; for example "17", with its quotes`},
			"header.If-Match: is missing; send the ETag of the block as you read it, so that nobody else's change is lost")
	}
	op, p := patchOp(api.CallerOf(ctx), in.ID, rev, &in.Body)
	if p != nil {
		return nil, p
	}
	if err := s.asGracePeriod(ctx, &op); err != nil {
		return nil, err
	}
	fields := patchFields(in.ID, &in.Body)
	fields["if_revision"] = api.At("header.If-Match", in.IfMatch)
	res, err := s.Propose(ctx, in.WriteInput, op, fields)
	if err != nil {
		return nil, err
	}
	return s.blockResult(ctx, s.awaitEnd(ctx, res), http.StatusOK, wait)
}

// awaitEnd waits a moment for the leader to end a block whose new end has passed, and returns the result with the ended block. Otherwise
// the answer would describe a state that lasts for milliseconds, and its receipts would confirm the block instead of its end.
func (s *Resource) awaitEnd(ctx context.Context, res fsm.Result) fsm.Result {
	const patience, pause = 2 * time.Second, 5 * time.Millisecond
	if res.Block.State != fsm.BlockActive || res.Block.EndsAt.IsZero() || res.Block.EndsAt.After(s.Now()) {
		return res
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		if b, known := s.Opts.Backend.View().Block(res.Block.ID); known && b.State.Over() {
			res.Block, res.Index = b, max(res.Index, b.Index)
			return res
		}
		select {
		case <-ctx.Done():
			return res
		case <-time.After(pause):
		}
	}
}

type oneBlockInput struct {
	api.WriteInput
	api.ChangeInput
	ID string `path:"id" maxLength:"64" example:"b17"`
}

type liftBlockInput struct {
	api.WriteInput
	api.ChangeInput
	NoteInput
	ID string `path:"id" maxLength:"64" example:"b17"`
}

func (s *Resource) liftBlock(ctx context.Context, in *liftBlockInput) (*blockOutput, error) {
	return s.changeBlock(ctx, &oneBlockInput{WriteInput: in.WriteInput, ChangeInput: in.ChangeInput, ID: in.ID},
		func(rev uint64) fsm.Op { return fsm.LiftBlock{ID: in.ID, IfRevision: rev, Note: in.Note} })
}

func (s *Resource) confirmBlock(ctx context.Context, in *oneBlockInput) (*blockOutput, error) {
	return s.changeBlock(ctx, in, func(rev uint64) fsm.Op { return fsm.PatchBlock{ID: in.ID, IfRevision: rev, Confirm: true} })
}

// changeBlock makes a write that has no body.
func (s *Resource) changeBlock(ctx context.Context, in *oneBlockInput, op func(revision uint64) fsm.Op) (*blockOutput, error) {
	wait, rev, err := in.Change()
	if err != nil {
		return nil, err
	}
	res, err := s.Propose(ctx, in.WriteInput, op(rev), api.Fields{
		"id":          api.At("path.id", in.ID),
		"if_revision": api.At("header.If-Match", in.IfMatch),
		"note":        api.At("query.note", nil),
	})
	if err != nil {
		return nil, err
	}
	return s.blockResult(ctx, res, http.StatusOK, wait)
}

// blockResult answers a write of a block. If requested, it first waits for receipts of the members.
func (s *Resource) blockResult(ctx context.Context, res fsm.Result, status int, wait time.Duration) (*blockOutput, error) {
	items, all := s.written(ctx, res, []*fsm.Block{res.Block}, wait)
	if status == http.StatusCreated && res.Replayed && res.Block.State.Over() {
		keyWarning(res.Block).addTo(&items[0])
	}
	if !all {
		status = http.StatusAccepted
	}
	return &blockOutput{status, api.Wrote(res, res.Block.Revision), items[0]}, nil
}

// written converts blocks that were just written, with receipts if wait is not 0. It also reports whether every live member has confirmed
// all of them. If wait is 0, it always reports true.
func (s *Resource) written(ctx context.Context, res fsm.Result, blocks []*fsm.Block,
	wait time.Duration) (out []wire.Block, all bool) {
	all, deadline := true, receipts.Within(wait)
	out = make([]wire.Block, 0, len(blocks))
	for some := range slices.Chunk(blocks, fsm.MaxQueryBlocks) {
		var replies []*receipts.Reply
		if wait != 0 {
			replies = s.Tracker.Await(ctx, res.Index, some, deadline)
		}
		now := s.Opts.Backend.View()
		for _, b := range some {
			w := api.WireBlock(now, b)
			s.warningOf(now, b).addTo(&w)
			w.Advice = adviceOn(now, b)
			switch {
			case wait == 0:
				s.Tracker.Receipts(&w, b, s.Tracker.Unasked())
			case res.Replayed && b.Index > res.Index:
				// The block has changed since the first request, so no node can confirm the result of that request.
				s.Tracker.Receipts(&w, b, s.Tracker.Unasked())
				all = false
			default:
				all = s.Tracker.Receipts(&w, b, replies) && all
			}
			w.StillBlocked = s.stillBlocked(ctx, b, nil, replies)
			if wait != 0 {
				all = all && !mayStillEnforce(w.StillBlocked)
			}
			w.Restriction = s.leftBy(ctx, b, nil, w.StillBlocked)
			w.OutlastedBy = outlasting(ctx, now, b)
			if b.State == fsm.BlockLifted {
				w.Reblock = reblockOf(api.CallerOf(ctx), now, b)
				addFreedVMs(now, b, &w)
			}
			out = append(out, w)
		}
	}
	return out, all
}
