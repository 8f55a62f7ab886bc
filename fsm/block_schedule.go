package fsm

import (
	"bytes"
	"iter"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

// DueFrom continues Due at a time and a block number. It begins with the earlier blocks of Due that have exceptions, in no order, because
// more of their exceptions may end later.
func (v *View) DueFrom(at time.Time, number uint64) iter.Seq[*Block] {
	from := dueKey(at, number)
	earlier := func(b *Block) bool {
		due := b.Due()
		return !due.IsZero() && bytes.Compare(dueKey(due, blockNumber(b)), from) < 0
	}
	return func(yield func(*Block) bool) {
		if first, ok := table.First(&v.due); ok && earlier(first) {
			for b := range table.All(&v.overridden) {
				if len(b.Exceptions()) > 0 && earlier(b) && !yield(b) {
					return
				}
			}
		}
		table.EachFrom(&v.due, from, yield)
	}
}
