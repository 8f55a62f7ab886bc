package blocks

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/receipts"
	"github.com/palisade/palisade/httpapi/wire"
)

// previewUnblock returns the answer to a dry run.
func (s *Resource) previewUnblock(ctx context.Context, v *fsm.View, u *unblock, fields api.Fields) *preview {
	command := s.Command(ctx, "", u.Unblock)
	command.Time = s.Now()
	out := &preview{wire.Preview{Impact: s.impactOf(v, u.subject, u.ID)}}
	hideUnreadable(api.CallerOf(ctx), out.Impact)
	res, _ := v.Try(command)
	if res.Err != nil {
		p := api.Refusal(res.Err, fields)
		out.Would = wire.Outcome{Status: p.Status, Problem: p}
		return out
	}
	if res.Block.Target.AllVMs {
		v = v.After(command) // an exemption applies to the block's duplicates too
	}
	if u.subject.AllVMs {
		out.Impact = allVMsImpact(v, res.Block, duplicatesOf(v, res.Block))
	}
	out.Would = wire.Outcome{Status: http.StatusOK, Block: new(s.describeUnblock(ctx, v, res.Block, u, s.Tracker.Unasked()))}
	return out
}

// describeUnblock converts a block after an unblock, and says what is left on the subject. The view can be from before or after it.
func (s *Resource) describeUnblock(ctx context.Context, v *fsm.View, b *fsm.Block, u *unblock, replies []*receipts.Reply) wire.Block {
	out := api.WireBlock(v, b)
	done := &wire.Unblocking{Action: "lifted", Until: b.GraceUntil()}
	q := &api.Question{View: v, Target: u.subject, Scope: api.CallerOf(ctx).Scope, Members: replies, Lifted: []*fsm.Block{b}}
	confirm := b // the change that the VMs' nodes must have
	switch {
	case len(u.Only) > 0:
		done = &wire.Unblocking{Action: "excepted", Only: api.Each(u.parts, api.WireTarget)}
		for _, e := range b.Exceptions() {
			if e.Target == u.parts[0] {
				done.Until = e.EndsAt
			}
		}
	case !u.At.IsZero():
		done = &wire.Unblocking{Action: "scheduled", At: u.At.UTC()}
		q.Lifted, confirm = append(q.Lifted, endingBy(v, u.subject, u.At)...), nil
		out.Reblock = reblockOf(api.CallerOf(ctx), v, b)
	case b.State == fsm.BlockPending:
		done.Action = "paused"
	case done.Until.IsZero():
		out.Reblock = reblockOf(api.CallerOf(ctx), v, b)
	}
	if b.Shape() == fsm.ShapeAllowOnly {
		out.Advice = withCode(staysClosed(v, b))
	}
	if len(u.Only) == 0 {
		addFreedVMs(v, b, &out)
	}
	out.Unblock, out.StillBlocked = done, s.cutOffAfter(q, confirm)
	q.Members = s.Tracker.Unasked() // the replies are about this block only, so all other blocks would seem unconfirmed
	out.Restriction = s.restrictionAfter(q, out.StillBlocked)
	return out
}

// endingBy returns the blocks that apply to a target now, and that will have ended by a time.
func endingBy(v *fsm.View, t fsm.Target, at time.Time) (blocks []*fsm.Block) {
	r, _, _ := v.RestrictionOf(t, nil)
	for _, e := range r.Effects {
		if end := e.Block.EndsAt; !end.IsZero() && !end.After(at) {
			blocks = append(blocks, e.Block)
		}
	}
	return blocks
}

// outlasting returns the active blocks that make the start or the end of a block misleading, because they apply before or after it.
func outlasting(ctx context.Context, v *fsm.View, b *fsm.Block) (others []wire.OtherBlock) {
	const limit = 10
	if b.State.Over() || b.State == fsm.BlockActive && b.EndsAt.IsZero() {
		return nil
	}
	for _, other := range activeAround(v, b.Target) {
		longer := b.State == fsm.BlockPending || other.EndsAt.IsZero() || other.EndsAt.After(b.EndsAt)
		if other.ID != b.ID && longer && takesOver(v, other, b) && api.CallerMayRead(ctx, other) && len(others) < limit {
			others = append(others, wire.OtherBlock{Block: other.ID, Reason: other.Reason, EndsAt: other.EndsAt})
		}
	}
	return others
}

// takesOver reports whether a block stops all that b stops while b is not in force. An account's allowed senders don't apply where a VM
// has a further filter of its own.
func takesOver(v *fsm.View, other, b *fsm.Block) bool {
	replaces := func(own *fsm.Block) bool { return own.Target == b.Target && own.Shape() == fsm.ShapeAllowOnly }
	if other.Shape() == fsm.ShapeAllowOnly && other.Target != b.Target && v.AllowedSendersAddUp() &&
		slices.ContainsFunc(filtersBeside(v, b), replaces) {
		return false
	}
	return other.Covers(&b.Terms)
}

// activeAround returns the active blocks that apply to all of a target.
func activeAround(v *fsm.View, t fsm.Target) []*fsm.Block {
	blocks := slices.Collect(v.ActiveOn(t))
	r, _, known := v.RestrictionOf(t, nil)
	for _, e := range r.Effects {
		if e.Addresses == nil && e.Block.Target != t {
			blocks = append(blocks, e.Block)
		}
	}
	for bits := t.Prefix.Bits() - 1; !known && bits > 0; bits-- { // a network has no restriction
		for b := range v.ActiveOn(fsm.Target{Prefix: netip.PrefixFrom(t.Prefix.Addr(), bits).Masked()}) {
			if slices.Equal(b.WithoutExceptions(t.Prefix), []netip.Prefix{t.Prefix}) {
				blocks = append(blocks, b)
			}
		}
	}
	if t.ToVM == "" {
		return blocks
	}
	for _, stop := range v.Stopping(fsm.Target{VM: t.ToVM}, fsm.RoleReceiver) {
		if stop.Block.Target != t {
			blocks = append(blocks, stop.Block)
		}
	}
	return blocks
}
