package fsm

import (
	"strings"
	"time"
)

// Paused reports whether the block has been in force, and waits for the end of a grace period. Its state is BlockPending.
func (b *Block) Paused() bool { return b.State == BlockPending && !b.StartedAt.IsZero() }

// GraceUntil returns the end of the grace period that staff have granted, which may have passed; zero if there is none.
func (b *Block) GraceUntil() time.Time {
	if b.Override == nil {
		return time.Time{}
	}
	return b.Override.GraceUntil
}

// repeats reports whether a new block does again what an earlier one on the same target did, in the way of programs: billing, a policy, or
// the holder of a token. A person's block is a decision of its own.
func (b *Block) repeats(earlier *Block) bool {
	if b.Reason != earlier.Reason {
		return false
	}
	bothBy := func(kind string) bool {
		return strings.HasPrefix(b.Actor, kind) && strings.HasPrefix(earlier.Actor, kind)
	}
	return b.Reason == ReasonUnpaid || bothBy("policy:") || bothBy("token:") && b.Actor == earlier.Actor
}

// GraceUntil returns the time before which a grace period refuses an actor's blocks on a target for a reason; zero if there is none.
func (v *View) GraceUntil(t Target, actor, reason string) time.Time {
	if e := v.Exempting(&Block{Target: t, Actor: actor, Reason: reason}); e != nil {
		return e.EndsAt
	}
	return time.Time{}
}
