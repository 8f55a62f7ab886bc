package receipts

import (
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// Confirms returns the member's receipt for the present state of the block. A receipt from before the last change of the block does not
// count.
func Confirms(r *fsm.Report, b *fsm.Block) (fsm.BlockReport, bool) {
	br, ok := r.Blocks[b.ID]
	return br, ok && br.Enforced && br.Index >= b.Index
}

// changedAt returns when the state of the block last changed.
func changedAt(b *fsm.Block) time.Time {
	switch {
	case b.State.Over():
		return b.LiftedAt
	case b.Override != nil && b.Override.At.After(b.Since()):
		return b.Override.At
	case b.State == fsm.BlockPending:
		return b.CreatedAt
	}
	return b.Since()
}

// unconfirmedSince returns the time from which on there is no evidence that a member without a receipt enforces the block's state:
//
//   - since its last report, if its kernel enforced the block's log index then;
//   - since the last sign of life by gossip, if the member is down and has reported nothing since the last change of the block;
//   - since the last change of the block otherwise. A member that is up, or that reported a kernel behind the state, is in doubt from the
//     start.
//
// The time of the change is by the fleet's clock, the others are by this node's clock.
func (t *Tracker) unconfirmedSince(b *fsm.Block, m *fsm.Member, live bool) time.Time {
	since := changedAt(b)
	changed := since
	switch last := t.ProgressOf(m.ID); {
	case !last.at.IsZero() && last.Enforced >= b.Index:
		since = last.at
	case !live && last.at.Before(changed):
		since = m.LastHeard
	}
	if since.Before(changed) {
		since = changed
	}
	return since.UTC()
}

// Receipts adds to out where the block is in force, where not, and what it dropped. It reports whether every live member confirmed it.
func (t *Tracker) Receipts(out *wire.Block, b *fsm.Block, replies []*Reply) (all bool) {
	out.Counters = &wire.Counters{}
	out.Receipts = []wire.Receipt{}
	out.Unconfirmed = []wire.Unconfirmed{}
	all = true
	for _, r := range replies {
		if r.Ok {
			br, ok := Confirms(&r.Report, b)
			out.Counters.Packets += br.Packets
			out.Counters.Bytes += br.Bytes
			if ok {
				out.Receipts = append(out.Receipts, wire.Receipt{Node: r.Member.ID, Index: br.Index, At: br.At.UTC()})
				continue
			}
		}
		all = all && !r.Live()
		out.Unconfirmed = append(out.Unconfirmed, wire.Unconfirmed{
			Node: r.Member.ID, Since: t.unconfirmedSince(b, &r.Member, r.Live()), Why: r.Report.Blocks[b.ID].Open,
			Lacks: t.WithoutReceipt(r.Member.ID, b, replies) != "",
		})
	}
	out.NotCutOff = t.NotCutOff(b, replies)
	return all && len(out.Receipts) > 0 && len(out.NotCutOff) == 0
}

// Begun reports whether the block is or was active. A pending block that was cancelled never was.
func Begun(b *fsm.Block) bool {
	return b.StartsAt.IsZero() || !b.StartedAt.IsZero()
}
