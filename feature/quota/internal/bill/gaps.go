package bill

import (
	"cmp"
	"slices"
	"time"
)

// maxGaps is how many gaps a line lists. Further ones are merged into one.
const maxGaps = 50

// Interval is a half-open span of time.
type Interval struct {
	Start time.Time `json:"start"`
	End   time.Time `json:"end"`
}

// TrafficGap is a time in which traffic of a line may be missing.
type TrafficGap struct {
	Start time.Time `json:"start"`
	End   time.Time `json:"end"`
	VM    string    `json:"vm,omitempty" doc:"Missing if it concerns any VM"`
	Why   string    `json:"why" hide:"quotes"`

	Recorded bool `json:"-"` // by the node that has counted; other gaps can close again
}

// MergeGaps sorts gaps by time, and joins those with the same reason that are at most a minute apart.
func MergeGaps(gaps []TrafficGap) (merged []TrafficGap) {
	slices.SortFunc(gaps, func(a, b TrafficGap) int { return cmp.Or(a.Start.Compare(b.Start), cmp.Compare(a.Why, b.Why)) })
	latest := map[string]int{} // by reason, which names the node and the VM
	for _, g := range gaps {
		i, known := latest[g.Why]
		switch {
		case known && g.Start.Sub(merged[i].End) <= time.Minute:
		case len(merged) == maxGaps:
			i = maxGaps - 1
			merged[i].VM, merged[i].Why = "", "more gaps than a line can list"
		default:
			latest[g.Why], merged = len(merged), append(merged, g)
			continue
		}
		if g.End.After(merged[i].End) {
			merged[i].End = g.End
		}
	}
	return merged
}

// LacksGap reports whether a node has recorded a gap that a statement does not show. Silent nodes and damaged files do not count: they
// take nothing from a statement that was closed before.
func (l *Figures) LacksGap(g TrafficGap) bool {
	return g.Recorded && !slices.ContainsFunc(l.Gaps, func(known TrafficGap) bool {
		return (known.VM == "" || known.VM == g.VM) && !known.Start.After(g.Start) && !known.End.Before(g.End)
	})
}
