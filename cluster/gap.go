package cluster

import (
	"iter"
	"sort"
	"time"

	"github.com/hashicorp/raft"
)

// maxTerms is how many terms Leaderless looks back.
const maxTerms = 1000

// Leaderless iterates over the periods without a leader, the latest first: from the last entry of one term to the first entry of the next.
// It yields only periods that ended after the given log index and lasted at least the given time. A leader appends an entry every few
// seconds, even if nothing happens. All nodes find the same periods in their logs, even if they were off meanwhile. Leaderless reads a few
// entries for each term, and no further than the log reaches back.
func (c *Cluster) Leaderless(after uint64, least time.Duration) iter.Seq2[time.Time, time.Time] {
	return func(yield func(from, to time.Time) bool) {
		d := c.opened.Load()
		if d == nil {
			return
		}
		oldest, err := d.Logs.FirstIndex()
		last, err2 := d.Logs.LastIndex()
		if err != nil || err2 != nil || oldest == 0 {
			return
		}
		read := func(index uint64) (l raft.Log) {
			_ = d.Logs.GetLog(index, &l) // an entry that was deleted meanwhile has no term and no time
			return l
		}
		for range maxTerms {
			term := read(last).Term
			begun := func(i int) bool { return read(oldest+uint64(i)).Term >= term }
			first := oldest + uint64(sort.Search(int(last-oldest), begun))
			if first <= max(after, oldest) {
				return
			}
			last = first - 1
			from, to := read(last).AppendedAt, read(first).AppendedAt
			if !from.IsZero() && to.Sub(from) >= least && !yield(from, to) {
				return
			}
		}
	}
}
