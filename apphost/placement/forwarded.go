package placement

import (
	"context"

	"github.com/palisade/palisade/apphost/entryhost"
)

// countForwarded adds what the kernel has forwarded since the last call to the totals of the backs.
func (f *proxies) countForwarded(ctx context.Context) {
	if !f.hasRules || len(f.ways) == 0 {
		return
	}
	counters, err := entryhost.Forwarded(ctx)
	if err != nil {
		return // the next call counts these bytes, unless the rules are gone
	}
	f.lock.Lock()
	defer f.lock.Unlock()
	for _, p := range f.open {
		totals := map[string]uint64{}
		for _, b := range p.want.Backs {
			totals[b.ID] = p.forwarded[b.ID]
			for _, address := range b.Addresses {
				if now, before := counters[address], f.counters[address]; now > before {
					totals[b.ID] += now - before
				}
			}
		}
		p.forwarded = totals
	}
	f.counters = counters
}
