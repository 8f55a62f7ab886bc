package scheduler

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

// reconcile brings the fronts or the backs of an app closer to what is wanted.
func (p *plan) reconcile(a *state.App, front bool) {
	want := a.Backs
	var needed []*state.Placement
	if front {
		needed = p.followClients(a)
		want = max(p.FrontsOf(a), len(needed))
	}
	good, old := p.sort(a, front, want, needed)
	if !front {
		p.noteCrashes(a, good)
		p.markSickAlone(good)
		if why := p.tooLarge(a, good); why != "" {
			p.noRoom[a.ID] = why
			p.explain(a, fmt.Sprintf("0 of %d app hosts: %s", want, why))
			return
		}
		if a.StopFirst && p.stopOtherVersions(a, old) {
			return
		}
	}
	ready := p.promote(a, good)
	for len(good) < want {
		h, why := p.choose(a, front, good, p.Left)
		if h == nil {
			p.explain(a, fmt.Sprintf("%d of %d %ss: %s", len(good), want, state.RoleName(front), why))
			if ready && !front {
				p.makeRoom(a, good, old)
			}
			return
		}
		place, err := p.place(a, h, front)
		if err != nil {
			p.explain(a, err.Error())
			return
		}
		good, ready = append(good, place), false
	}
	if ready {
		p.retire(a, old)
	}
}

// sort divides the fronts or backs of an app into at most want that stay, and those that are to be replaced. It prefers the needed ones.
func (p *plan) sort(a *state.App, front bool, want int, needed []*state.Placement) (good, old []*state.Placement) {
	for _, place := range p.OfApp[a.ID] {
		if place.Front != front {
			continue
		}
		h := p.Hosts[place.Host]
		hostStays := h != nil && h.State == state.Ready && !p.Lost(h.ID) && a.Trusts(h)
		if !front && p.Contacts[place.Host].TooOld() { // an entry host keeps its apps, because visitors know its address
			hostStays = false
		}
		usable := hostStays && !p.withdrawn(place) && !p.failsAlone(place) && !p.Outdated(a, place)
		givenUp := place.Version != a.Version && (place.Trial || p.evicted(place)) // it has no visitors to wait for
		switch {
		case givenUp || !place.Stop.IsZero():
			if removed := p.stop(a, place); !removed {
				old = append(old, place)
			}
		case usable && place.Drain.IsZero() && (front || place.Version == a.Version):
			good = append(good, place)
		default:
			old = append(old, place)
		}
	}
	slices.SortFunc(good, func(x, y *state.Placement) int {
		byNeed := -compareBool(slices.Contains(needed, x), slices.Contains(needed, y))
		return cmp.Or(byNeed, -compareBool(p.Runs(x), p.Runs(y)), x.Made.Compare(y.Made), cmp.Compare(x.ID, y.ID))
	})
	if len(good) > want {
		good, old = good[:want], append(old, good[want:]...)
	}
	return good, old
}

// promote ends the trial of copies that have proven themselves. It reports whether all of these places can replace others.
func (p *plan) promote(a *state.App, good []*state.Placement) (all bool) {
	all = true
	for _, place := range good {
		switch {
		case place.Front:
			all = all && p.Runs(place)
		case !p.proven(a, place):
			all = false
		case place.Trial:
			changed := *place
			changed.Trial, all = false, false // the next plan sees it
			p.ops[a.ID] = append(p.ops[a.ID], state.Placements.Put(place.ID, changed, place.Stored))
		}
	}
	return all
}

// proven reports whether a copy works. If it is to take the visitors of another version, it must have worked for some time: many apps
// start and crash a moment later.
func (p *plan) proven(a *state.App, place *state.Placement) bool {
	if !p.Works(place) || !p.reached(place) {
		return false
	}
	replaces := slices.ContainsFunc(p.serving(a), func(other *state.Placement) bool { return other.Version != a.Version })
	stopsFirst := place.Volume > 0 || a.StopFirst
	replaces = replaces || stopsFirst && p.Releases[a.ID] != nil // the old version has ended, but the app can still go back to it
	released := p.Releases[a.ID] != nil && p.Releases[a.ID].Version == a.Version
	return !replaces || released || p.Now.Sub(p.Contacts[place.Host].Since[place.ID]) >= live.StableAfter
}

// reached reports whether a back can be reached according to the fronts of its app: one of them reports it as up, or none reports on any
// back.
func (p *plan) reached(b *state.Placement) bool {
	reported := false
	for _, f := range p.OfApp[b.App] {
		if !f.Front || !p.Runs(f) {
			continue
		}
		seen := p.LastReport(f).Backs
		if slices.ContainsFunc(seen, func(s hostapi.BackState) bool { return s.ID == b.ID && s.Up }) {
			return true
		}
		reported = reported || len(seen) > 0
	}
	return !reported
}

// serving returns the copies of an app that run and get visitors.
func (p *plan) serving(a *state.App) []*state.Placement {
	return slices.DeleteFunc(slices.Clone(p.OfApp[a.ID]), func(place *state.Placement) bool {
		return place.Front || place.Trial || !place.Drain.IsZero() || !p.Runs(place)
	})
}

func (p *plan) noteCrashes(a *state.App, copies []*state.Placement) {
	for _, place := range copies {
		if report := p.LastReport(place); report.Crashes >= crashing && !place.Trial && p.Heard(place.Host) {
			p.crashes[a.ID] = report.Crash
		}
	}
}

// tooLarge says why a version that has no copy yet must not begin to replace the old one, "" if it may. It must fit on as many hosts as
// the old one serves on, once the old one has made room.
func (p *plan) tooLarge(a *state.App, good []*state.Placement) string {
	need := min(a.Backs, len(p.serving(a)))
	if r := p.Releases[a.ID]; len(good) > 0 || r != nil && r.Version == a.Version {
		return ""
	}
	for possible := []*state.Placement(nil); len(possible) < need; {
		h, why := p.choose(a, false, possible, p.leftWithout(a))
		if h == nil {
			return fmt.Sprintf("it fits on %d app hosts, and needs %d: %s", len(possible), need, why)
		}
		possible = append(possible, &state.Placement{Host: h.ID})
	}
	return ""
}

// leftWithout returns a function like Left that counts the resources of the app's other versions as free.
func (p *plan) leftWithout(a *state.App) func(*state.Host) hostapi.Offer {
	return func(h *state.Host) hostapi.Offer {
		return p.OfferLeft(h, slices.DeleteFunc(slices.Clone(p.OnHost[h.ID]), func(place *state.Placement) bool {
			return place.App == a.ID && place.Version != a.Version && !place.Kept
		}))
	}
}

// makeRoom is called if no host has room for another copy of the new version. It ends one old copy whose host would then have room, but
// never the last working one. If ending a copy would not help, the new version replaces the old one with the copies that it
// already has, if any.
func (p *plan) makeRoom(a *state.App, good, old []*state.Placement) {
	old = slices.DeleteFunc(slices.Clone(old), func(place *state.Placement) bool {
		return place.Version == a.Version || !p.Heard(place.Host)
	})
	inTheWay := slices.DeleteFunc(slices.Clone(old), func(place *state.Placement) bool {
		h := p.Hosts[place.Host]
		return h == nil || p.unfit(a, h, good) != "" || p.lacks(h, p.leftWithout(a)(h), a) != ""
	})
	if len(inTheWay) == 0 {
		if len(good) > 0 {
			p.retire(a, old)
		} else {
			p.noRoom[a.ID] = p.reasons[a.ID]
		}
		return
	}
	// A copy that drains already comes first, then one that does not work.
	first := slices.MinFunc(inTheWay, func(x, y *state.Placement) int {
		return cmp.Or(y.Drain.Compare(x.Drain), compareBool(p.Works(x), p.Works(y)), cmp.Compare(x.ID, y.ID))
	})
	others := slices.ContainsFunc(p.serving(a), func(place *state.Placement) bool { return place != first && p.Works(place) })
	if !others && first.Drain.IsZero() && p.Runs(first) {
		p.noRoom[a.ID] = "no app host has room for it beside the last replica of the old one; --stop-first ends that replica first"
		return
	}
	p.retire(a, []*state.Placement{first})
}

// retire ends places that others have replaced. Before a running back ends, it gets no new requests, and has the app's timeout to finish
// those that it has.
func (p *plan) retire(a *state.App, old []*state.Placement) {
	for _, place := range old {
		drained := p.Now.Sub(place.Drain)
		switch {
		case place.Front:
			p.remove(a.ID, place)
		case !p.Heard(place.Host) || p.LastReport(place).State != hostapi.Running:
			p.stop(a, place)
		case place.Drain.IsZero():
			changed := *place
			changed.Drain = p.Now
			p.ops[a.ID] = append(p.ops[a.ID], state.Placements.Put(place.ID, changed, place.Stored))
		case drained > max(drainAtLeast, hostapi.TimeoutOf(a.Timeout)) || drained > drainAtLeast && p.idle(a, place):
			p.stop(a, place)
		}
	}
}

// idle reports whether all fronts say that a back has no request left.
func (p *plan) idle(a *state.App, b *state.Placement) bool {
	for _, f := range p.OfApp[a.ID] {
		if !f.Front || !p.Heard(f.Host) {
			continue
		}
		seen := p.Contacts[f.Host].Places[f.ID].Backs
		if i := slices.IndexFunc(seen, func(s hostapi.BackState) bool { return s.ID == b.ID }); i < 0 || seen[i].Open > 0 {
			return false
		}
	}
	return true
}

// markSickAlone tells the host of a sick copy whether another copy is healthy. That one must have been healthy for a while, because copies
// notice one after the other that their database is back.
func (p *plan) markSickAlone(copies []*state.Placement) {
	anyHealthy := slices.ContainsFunc(copies, func(place *state.Placement) bool {
		return p.Works(place) && p.Now.Sub(p.Contacts[place.Host].Since[place.ID]) >= live.StableAfter
	})
	for _, place := range copies {
		alone := anyHealthy && p.LastReport(place).Sick
		tooSoon := alone && p.Now.Sub(place.Stored.ChangedAt) < live.StableAfter // a host must not fill the log by changing its reports
		if alone == place.SickAlone || tooSoon {
			continue
		}
		changed := *place
		changed.SickAlone = alone
		p.ops[place.ID] = []fsm.Op{state.Placements.Put(place.ID, changed, place.Stored)}
	}
}
