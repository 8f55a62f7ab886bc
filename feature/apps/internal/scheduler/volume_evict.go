package scheduler

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/state"
)

// evictAfter is how long a previous copy stays in any case, so that other nodes can fetch the newest one.
const evictAfter = time.Hour

// surplusCopies returns the places of the volumes whose previous copies must go for all copies to fit their bound. Each is taken from
// the account whose copies take the most room.
func (p *plan) surplusCopies() map[string]bool {
	excess, bytes, candidates := -p.maxCopyBytes, map[string]int64{}, map[string][]*state.Volume{} // the maps are by account
	for _, volumes := range []map[string]*state.Volume{p.Kept, p.Volumes} {
		for _, id := range slices.Sorted(maps.Keys(volumes)) {
			v := volumes[id]
			account, size := v.Kept.Account, v.Copies.Newest.Archive.Size+v.Copies.Previous.Archive.Size
			if a := p.Apps[id]; a != nil && v.Kept.App == "" {
				account = a.Account
			}
			excess += size
			bytes[account] += size
			if v.Copies.Previous.Archive.Size > 0 {
				candidates[account] = append(candidates[account], v)
			}
		}
	}
	surplus := map[string]bool{}
	for excess > 0 && len(candidates) > 0 {
		account := slices.MaxFunc(slices.Collect(maps.Keys(candidates)), func(x, y string) int {
			return cmp.Or(cmp.Compare(bytes[x], bytes[y]), cmp.Compare(x, y))
		})
		v := candidates[account][0]
		surplus[v.Place] = true
		excess -= v.Copies.Previous.Archive.Size
		bytes[account] -= v.Copies.Previous.Archive.Size
		candidates[account] = candidates[account][1:]
		if len(candidates[account]) == 0 {
			delete(candidates, account)
		}
	}
	return surplus
}

func (p *plan) evictPrevious(v *state.Volume) {
	if p.surplus[v.Place] && p.Now.Sub(cmp.Or(v.Copies.Last.At, v.Kept.Since)) > evictAfter {
		v.Copies.Previous = state.VolumeCopy{}
	}
}
