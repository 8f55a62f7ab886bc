package quota

import (
	"fmt"
	"time"

	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
)

// The actor, reason and note of the block for a quota that is used up.
const actor, reason, blockNote = causes.QuotaActor, causes.QuotaReason, causes.QuotaNote

// openBlocks returns the current state, and its blocks of quotas by their targets.
func (j *judge) openBlocks() (*fsm.View, map[fsm.Target][]*fsm.Block) {
	view, open := j.index.Select(j.node.View, j.node.Watch, func(b *fsm.Block) bool { return !b.State.Over() && causes.IsOfQuota(b) })
	blocks := map[fsm.Target][]*fsm.Block{}
	for _, b := range open {
		blocks[b.Target] = append(blocks[b.Target], b)
	}
	return view, blocks
}

func lift(blocks []*fsm.Block) (ops []fsm.Op) {
	for _, b := range blocks {
		ops = append(ops, fsm.LiftBlock{ID: b.ID})
	}
	return ops
}

// consequence describes the block for a used-up quota, "" if there is none. If the description changes, the block is replaced.
func consequence(q *state.Quota, p bill.Period) string {
	if q.Then == state.ThenBill {
		return ""
	}
	return fmt.Sprint(q.Then, " ", q.Rate, " until ", p.End.Unix())
}

// addBlock returns the op that makes the block for a used-up quota, or why that is not possible. The block ends with the period, also if no
// leader is there to lift it. It keeps the grace period and the exceptions of the blocks that it replaces.
func addBlock(q *state.Quota, view *fsm.View, now time.Time, replaced []*fsm.Block) (ops []fsm.Op, refused string) {
	op := fsm.AddBlock{Target: q.Target(), Terms: fsm.Terms{Kind: fsm.Drop}, Reason: reason, EndsAt: q.PeriodAt(now).End, Note: blockNote,
		Defer: true}
	for _, b := range replaced {
		if b.Override != nil {
			op.Override, op.StartsAt = b.Override, b.GraceUntil()
		}
	}
	if q.Then == state.ThenLimit {
		op.Terms = fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Bits: q.Rate}, PublicOnly: true}
	}
	if res, _ := view.Try(fsm.Command{Actor: actor, Time: now, Op: op}); res.Err != nil {
		return nil, res.Err.Detail
	}
	if refused = view.LeftToPeople(op); refused != "" {
		return nil, refused
	}
	return []fsm.Op{op}, ""
}
