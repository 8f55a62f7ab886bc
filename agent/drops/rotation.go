package drops

import (
	"maps"
	"slices"
)

// rotation is a set of block ids that are handed out in rounds. The zero value is empty.
type rotation struct {
	ids  map[string]struct{}
	rest []string // of the present round; may have removed ids
	size int      // of the present round when it began
}

func (r *rotation) add(id string) {
	if r.ids == nil {
		r.ids = map[string]struct{}{}
	}
	r.ids[id] = struct{}{}
}

func (r *rotation) remove(id string) { delete(r.ids, id) }

// resume iterates over the rest of the present round, or over a new round if none is under way.
func (r *rotation) resume(yield func(id string) bool) {
	if len(r.rest) == 0 {
		r.rest = slices.Sorted(maps.Keys(r.ids))
		r.size = len(r.rest)
	}
	for len(r.rest) > 0 {
		id := r.rest[0]
		r.rest = r.rest[1:]
		if _, member := r.ids[id]; member && !yield(id) {
			return
		}
	}
}
