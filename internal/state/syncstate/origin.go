package syncstate

import (
	"crypto/rand"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// keyPrefix begins the idempotency keys of a sync's writes.
const keyPrefix = "auto-sync-"

// NewKey returns the idempotency key for a write of a sync.
func NewKey() string { return keyPrefix + rand.Text() }

// Own returns the open blocks that the sync may change and lift, oldest first. If the caller is a token, these are all its blocks with this
// reason, because a token belongs to one program. A person also blocks by hand, so of a person's blocks, only those that a sync has made
// count. listed reports whether the present list names a target.
//
// Own adds to Lines the blocks that were copied to a reinstalled VM.
func (s *State) Own(listed func(fsm.Target) bool) (own []*fsm.Block) {
	s.readAllParts()
	unrecorded := false
	for b := range s.view.Blocks("") {
		if !b.State.Over() && b.Reason == s.Reason && b.Actor == s.Actor {
			_, recorded := s.Lines[b.ID]
			own, unrecorded = append(own, b), unrecorded || !recorded
		}
	}
	if !unrecorded {
		return own
	}
	if strings.HasPrefix(s.Actor, "token:") {
		s.inherit(own, nil)
		return own
	}
	past := s.requests()
	s.inherit(own, past.byHand)
	return slices.DeleteFunc(own, func(b *fsm.Block) bool {
		if _, recorded := s.Lines[b.ID]; recorded || past.bySync[b.ID] {
			return false
		}
		if past.byHand[b.ID] {
			return true
		}
		// The request that made the block is forgotten. A block from before lastOldSync was on that sync's list. A newer block counts only
		// if this is the first run and its list names the target.
		return b.CreatedAt.After(past.lastOldSync) && (s.Parts > 0 || !listed(b.Target))
	})
}

// requests is what the stored results of the caller's requests say about the origin of blocks.
type requests struct {
	bySync, byHand map[string]bool // by the ids of blocks
	lastOldSync    time.Time       // when an old sync last added a block; see isOldSync
}

// requests finds the blocks of syncs that are not in Lines: those of old syncs, and of syncs that ended before they wrote Lines.
func (s *State) requests() requests {
	r := requests{bySync: map[string]bool{}, byHand: map[string]bool{}}
	for key, result := range s.view.RememberedUnder(s.Actor, "") {
		present, old := strings.HasPrefix(key, keyPrefix), isOldSync(key, &result)
		for _, item := range append([]fsm.Result{result}, result.Items...) {
			b := item.Block
			switch {
			case b == nil || b.Reason != s.Reason || b.State.Over() || b.Index != result.Index || !b.StartedAt.IsZero(): // not made by it
			case present || old:
				r.bySync[b.ID] = true
				if old && b.CreatedAt.After(r.lastOldSync) {
					r.lastOldSync = b.CreatedAt
				}
			default:
				r.byHand[b.ID] = true
			}
		}
	}
	return r
}

// inherit gives the line of a block to its copy on a reinstalled VM. The copy has the same actor, kind and note, and no request of that
// actor has made it. blocks are in the order of their creation, so that a copy of a copy gets the line, too.
func (s *State) inherit(blocks []*fsm.Block, byHand map[string]bool) {
	for _, b := range blocks {
		line, recorded := s.Lines[b.ID]
		successor, _ := shared.Successions.Get(s.view, b.Target.VM)
		if !recorded || !slices.Contains(successor.Blocks, b.ID) {
			continue
		}
		for c := range s.view.OpenOn(fsm.Target{VM: successor.VM}) {
			_, known := s.Lines[c.ID]
			if !known && !byHand[c.ID] && c.Actor == b.Actor && c.Reason == b.Reason && c.Shape() == b.Shape() && c.Note == b.Note {
				s.Lines[c.ID] = line
				break
			}
		}
	}
}
