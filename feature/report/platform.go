package report

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
)

const (
	// progressTimeout is longer than the leader waits for its next round.
	progressTimeout = 20 * time.Second
	// In a longer gap, an address may have gone to another customer and back.
	shortGap = 5 * time.Minute
)

// polledSources returns a function that names the source that is polled for an address, or "".
func polledSources(view *fsm.View) func(netip.Addr) string {
	sources := map[netip.Prefix]string{}
	for _, p := range shared.PlatformPrefixes.All(view) {
		sources[p.Prefix] = p.Source
	}
	return func(address netip.Addr) string {
		for bits := address.BitLen(); bits > 0 && len(sources) > 0; bits-- {
			if p, _ := address.Prefix(bits); sources[p] != "" {
				return sources[p]
			}
		}
		return ""
	}
}

// awaitPlatform waits until the leader has read the platform after the times that a report names. Programs such as fail2ban report within
// a second. unreadFrom is zero unless the platform could not be read.
func (d *desk) awaitPlatform(ctx context.Context, leader string, mentions []parse.Mention) (index uint64, unreadFrom time.Time, err error) {
	sourceOf, now := polledSources(d.node.View()), d.node.Now()
	var needed time.Time
	for i := range mentions {
		m := &mentions[i]
		last := earlier(m.Last, now)
		if m.Last.IsZero() || m.NoZone || m.Last.After(now.Add(clockError)) {
			last = now.Add(-clockError) // no count confirms such a report, so it is not worth a wait
		}
		if last.After(needed) && sourceOf(m.Address) != "" {
			needed = last
		}
	}
	if needed.IsZero() {
		return 0, unreadFrom, nil
	}
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	answer, err := d.node.Ask(ctx, leader, shared.AskSourceProgress.Ask(needed))
	progress := shared.AskSourceProgress.Answer(&answer)
	switch {
	case err != nil || progress == nil:
		return 0, unreadFrom, api.Refuse(wire.CodeNoQuorum, "the leader could not say who has the address now; send the report again")
	case !progress.ReadAt.After(needed):
		unreadFrom = cmp.Or(progress.ReadAt, now.Add(-shortGap)) // a new leader records a gap for the time before
	}
	return progress.Index, unreadFrom, nil
}

// platformDoubt returns how much later than a claim the history may show a change that happened before it. unread is true if the platform
// was not followed at that time.
func (r *registry) platformDoubt(c claim, margin time.Duration) (lag time.Duration, unread bool) {
	if r.sourceOf == nil {
		r.sourceOf = polledSources(r.view)
	}
	coverage, polled := shared.SourceCoverage.Get(r.view, r.sourceOf(c.address))
	if !polled {
		return 0, false
	}
	lag, unread = coverage.Delay, !r.unreadFrom.IsZero() && !c.last.Before(r.unreadFrom)
	for _, gap := range coverage.Gaps {
		switch {
		case gap.From.After(c.last.Add(margin)), !gap.Until.IsZero() && gap.Until.Before(c.first.Add(-margin)):
		case gap.Until.IsZero():
			unread = true
		default:
			lag = max(lag, gap.Until.Sub(c.last))
			unread = unread || margin > 0 && gap.Until.Sub(gap.From) > shortGap // a person may accept the holder before and after it
		}
	}
	return lag, unread
}

// contradicted reports whether a period rests on a declaration that has proved stale. Nobody knows since when it was wrong.
func (r *registry) contradicted(p *tenancy.Period, address netip.Addr) bool {
	assigned := func(a tenancy.Assigned) bool { return slices.ContainsFunc(a.Addresses, single(address).Overlaps) }
	if p.Until.IsZero() || p.Account || slices.ContainsFunc(p.Assigned, assigned) {
		return false
	}
	vm, known := r.view.VM(p.VM)
	return known && slices.ContainsFunc(vm.Overruled, func(o fsm.Overruled) bool { return o.Prefix.Contains(address) })
}
