package blocks

import (
	"context"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/receipts"
)

// waits asks all members once for the log indexes that their kernels have reached. It returns a function that reports whether any of these
// kernels may lack the last change of a block. That function asks nobody, so it can be called for all blocks.
func (s *Resource) waits(ctx context.Context) func(*fsm.Block) bool {
	replies := s.Tracker.Ask(ctx, fsm.Query{}, "")
	return func(b *fsm.Block) bool {
		return receipts.Begun(b) && slices.ContainsFunc(replies, func(r *receipts.Reply) bool {
			switch {
			case !r.Ok:
				return s.Tracker.WithoutReceipt(r.Member.ID, b, replies) != ""
			case b.Target.List != "":
				return r.Report.Enforced < b.Index
			}
			return r.Report.EnforcedBlocks < b.Index
		})
	}
}

// both returns a function that reports whether a block meets both conditions.
func both(a, b func(*fsm.Block) bool) func(*fsm.Block) bool {
	return func(block *fsm.Block) bool { return a(block) && b(block) }
}
