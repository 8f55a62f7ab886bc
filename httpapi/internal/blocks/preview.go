package blocks

import (
	"context"
	"net/http"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/receipts"
	"github.com/palisade/palisade/httpapi/wire"
)

// preview is the answer to a write with dry_run. It is an error type, so that no handler continues as if something had been written, and no
// handler needs code for dry_run.
type preview struct{ wire.Preview }

func (p *preview) Error() string { return "this was a dry run" }

// GetStatus implements huma.StatusError.
func (p *preview) GetStatus() int { return http.StatusOK }

// tryOp returns what an op would do, by trying it on the state of this node.
func (s *Resource) tryOp(ctx context.Context, op fsm.Op, force bool, places api.Fields) error {
	fields := func() api.Fields { return places }
	v := s.Opts.Backend.View()
	c := s.Command(ctx, "", op)
	c.Time = s.Now()
	res, _ := v.Try(c)
	check := s.NewMistakeCheck(ctx, v)
	mistake := check.Refusal(op, force, fields) // a real write gets this check first, too
	if mistake == nil && res.Err == nil {
		s.Fleet().WarnOverridden(ctx, check.Overridden(op, force))
	}
	res.Err = check.WithAllReasons(op, res.Err)
	out := &preview{}
	if mistake != nil {
		out.Would = wire.Outcome{Status: mistake.Status, Problem: mistake}
	} else {
		out.Would = s.outcome(ctx, v, op, res, fields, s.Tracker.Unasked())
	}
	if mistake == nil && res.Exemption != nil {
		out.Would.Exemption = s.previewExemption(ctx, v, c, res)
	}
	if declare, ok := op.(fsm.DeclareVM); ok && out.Would.VM != nil {
		s.WarnOfOwnerChange(ctx, v, declare, out.Would.VM)
		out.Would.VM.SharedAddresses = api.SharedAddresses(v, &declare, out.Would.VM.Owner)
	}
	if b := out.Would.Block; b != nil {
		s.warningOf(v, res.Block).addTo(b)
		b.OutlastedBy = append(b.OutlastedBy, outlasting(ctx, v, res.Block)...)
		if _, adds := op.(fsm.AddBlock); adds {
			b.CoveredBy = covering(ctx, v, res.Block)
		}
	}
	if b := res.Block; b != nil && b.Target.AllVMs {
		var duplicates []*fsm.Block
		if b.State.Over() {
			duplicates = duplicatesOf(v, b)
		}
		out.Impact = allVMsImpact(v, b, duplicates)
	} else if t, ok := targetOfOp(v, op); ok {
		out.Impact = s.impactOf(v, t, subject(op))
		hideUnreadable(api.CallerOf(ctx), out.Impact)
		if out.Impact != nil { // blocks that the op itself lifts are not overlaps
			out.Impact.Overlaps = slices.DeleteFunc(out.Impact.Overlaps, func(b wire.Block) bool {
				return slices.ContainsFunc(out.Would.Blocks, func(lifted wire.Block) bool { return lifted.ID == b.ID })
			})
			if _, adds := op.(fsm.AddBlock); adds && res.Block != nil {
				out.Impact.ChangedHands = s.Opts.Past.ChangedHands(v, res.Block.Target)
			}
		}
	}
	return out
}

// outcome returns the answer that a separate request with this op would get, but with a short warning. members has one empty reply for
// each member, as Unasked returns them, because no member is asked.
func (s *Resource) outcome(
	ctx context.Context, v *fsm.View, op fsm.Op, res fsm.Result, fields func() api.Fields, members []*receipts.Reply,
) wire.Outcome {
	if res.Err != nil {
		p := api.Refusal(res.Err, fields())
		p.Facts = api.FactsOf(v, op, res.Err)
		return wire.Outcome{Status: p.Status, Problem: p}
	}
	out := wire.Outcome{Status: http.StatusOK}
	switch op.(type) {
	case fsm.AddBlock, fsm.PutProtected, fsm.GrantExemption:
		out.Status = http.StatusCreated
	case fsm.DeleteProtected, fsm.DeleteList, fsm.ForgetVM:
		out.Status = http.StatusNoContent
	}
	if res.Block != nil {
		b := api.WireBlock(v, res.Block)
		s.shortWarning(v, res.Block).addTo(&b)
		b.Advice = adviceOn(v, res.Block)
		if _, adds := op.(fsm.AddBlock); adds {
			if res.Replayed && res.Block.State.Over() {
				keyWarning(res.Block).addTo(&b)
			}
			b.NotCutOff = s.Tracker.NotCutOff(res.Block, members) // VMs whose nodes can't enforce it now
		}
		b.StillBlocked = s.stillBlocked(ctx, res.Block, []*fsm.Block{res.Block}, members)
		b.Restriction = s.leftBy(ctx, res.Block, []*fsm.Block{res.Block}, b.StillBlocked)
		if res.Block.State == fsm.BlockLifted {
			b.Reblock = reblockOf(api.CallerOf(ctx), v, res.Block)
			addFreedVMs(v, res.Block, &b)
		}
		out.Block = &b
	}
	lifted := api.Each(res.Items, func(r fsm.Result) *fsm.Block { return r.Block })
	for _, b := range lifted {
		if b != nil {
			shown := api.WireBlock(v, b)
			shown.StillBlocked = s.stillBlocked(ctx, b, lifted, members)
			shown.Restriction = s.leftBy(ctx, b, lifted, shown.StillBlocked)
			out.Blocks = append(out.Blocks, shown)
		}
	}
	if res.VM != nil {
		out.VM = new(s.WireVM(v, res.VM, api.CallerOf(ctx).Scope, members))
	}
	if res.Guard != nil {
		out.Guard = new(api.WireProtected(res.Guard))
	}
	if res.Account != nil {
		out.Account = new(api.WireAccount(v, res.Account, api.CallerOf(ctx).Scope))
	}
	if res.List != nil {
		out.List = new(api.ShowList(v, res.List))
	}
	if res.Settings != nil {
		out.Settings = new(api.WireSettings(res.Settings))
	}
	return out
}

// covering returns the ids of the active blocks on the target of b that have no end, and stop all that b stops.
func covering(ctx context.Context, v *fsm.View, b *fsm.Block) (ids []string) {
	const limit = 10
	for other := range v.ActiveOn(b.Target) {
		permanent := other.EndsAt.IsZero() && other.ConfirmBy.IsZero()
		if other.ID == b.ID || !permanent || !other.Covers(&b.Terms) || !api.CallerMayRead(ctx, other) {
			continue
		}
		if ids = append(ids, other.ID); len(ids) == limit {
			break
		}
	}
	return ids
}

// targetOfOp returns the target of an op, or false if it has none.
func targetOfOp(v *fsm.View, op fsm.Op) (fsm.Target, bool) {
	switch op := op.(type) {
	case fsm.AddBlock:
		return op.Target, true
	case fsm.LiftReason:
		return op.Target, true
	case fsm.GrantExemption:
		return op.Subject, true
	case fsm.Batch: // of lifts on one target
		return targetOfOp(v, op.Ops[0])
	case fsm.LiftBlock, fsm.PatchBlock:
		if b, ok := v.Block(subject(op)); ok {
			return b.Target, true
		}
	case fsm.PutProtected:
		return fsm.Target{VM: op.VM, Prefix: op.Prefix}, true
	case fsm.DeleteProtected:
		return fsm.Target{VM: op.VM, Prefix: op.Prefix}, true
	case fsm.DeclareVM:
		return fsm.Target{VM: op.ID}, true
	case fsm.ForgetVM:
		return fsm.Target{VM: op.ID}, true
	case fsm.PutAccount:
		return fsm.Target{Account: op.ID}, true
	case fsm.DeleteList:
		return fsm.Target{List: op.Name}, true
	case fsm.DescribeList:
		return fsm.Target{List: op.Name}, true
	}
	return fsm.Target{}, false
}

// subject returns the id of the block that an op changes, "" if it changes none.
func subject(op fsm.Op) string {
	switch op := op.(type) {
	case fsm.LiftBlock:
		return op.ID
	case fsm.PatchBlock:
		return op.ID
	}
	return ""
}

// impactOf returns what a target includes, nil if the target can't be resolved. The given block is not listed as an overlap.
func (s *Resource) impactOf(v *fsm.View, t fsm.Target, block string) *wire.Impact {
	i, refused := v.Impact(t)
	if refused != nil {
		return nil
	}
	out := api.WireImpact(v, &i, block)
	out.Services = s.ServicesOf(t.Account)
	return out
}

// hideUnreadable removes from an impact what the caller may not read.
func hideUnreadable(c *api.Caller, i *wire.Impact) {
	if i == nil || api.ReadsAll(c.Scope) {
		return
	}
	i.Overlaps = slices.DeleteFunc(i.Overlaps, func(b wire.Block) bool {
		return b.Reason != fsm.ReasonUnpaid || b.Target.VM == "" && b.Target.Account == ""
	})
}
