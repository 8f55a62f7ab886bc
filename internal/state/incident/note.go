package incident

import (
	"iter"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// A note says that a quota, or a ceiling for a day or month, is reached. It is stored like an incident, so that messages and policies can
// follow it. But notes, cases and the other incidents each have their own room, so none of them pushes out another.

// MaxObjects has room for 20,000 open notes of quotas and 20,000 of ceilings, and leaves 10,000 for incidents, cases and ended notes.
const MaxObjects = 50_000

// IsNote reports whether an object is a note, without decoding it. No text of a user can match, because JSON escapes its quotes.
func IsNote(o *fsm.Object) bool {
	_, rest, _ := strings.Cut(o.Data, `"kind":"`)
	kind, _, _ := strings.Cut(rest, `"`)
	return IsQuota(kind)
}

// Detected iterates over the incidents that nodes have found in traffic. It skips notes and cases, of which a large fleet has too many to
// decode.
func Detected(view *fsm.View) iter.Seq[*fsm.Object] {
	return func(yield func(*fsm.Object) bool) {
		for o := range view.Objects(Object) {
			if !IsCaseID(o.ID) && !IsNote(o) && !yield(o) {
				return
			}
		}
	}
}
