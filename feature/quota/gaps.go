package quota

import (
	"slices"
	"time"
)

// gap is a time in which traffic may be missing from the ledger.
type gap struct {
	VM    string    `json:"vm,omitempty"`
	Owner string    `json:"owner,omitempty"` // when the gap began
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
	Why   string    `json:"why"`
}

// markGap records that traffic of a row's VM may be missing between two times. It extends a gap with the same reason that has just ended,
// so it can be called at each reading.
func (l *ledger) markGap(key rowKey, from, until time.Time, why string) {
	l.row(key).Gap = why    // for releases before format 10
	if until.Before(from) { // the clock was set back
		from, until = until, from
	}
	from, until = from.UTC(), later(until, from.Add(time.Millisecond)).UTC()
	for i, g := range slices.Backward(l.open.Gaps) {
		if g.VM == key.VM && g.Owner == key.Owner && g.Why == why && !from.Before(g.From) && from.Sub(g.Until) <= saveEvery {
			l.open.Gaps[i].Until = later(g.Until, until)
			return
		}
	}
	l.open.Gaps = append(l.open.Gaps, gap{VM: key.VM, Owner: key.Owner, From: from, Until: until, Why: why})
}
