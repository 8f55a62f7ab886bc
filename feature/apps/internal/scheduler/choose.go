package scheduler

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// withdrawn reports whether the app host has said that it is paused, or has evicted this replica.
func (p *plan) withdrawn(place *state.Placement) bool {
	return p.Contacts[place.Host].Terms.Paused != "" || p.evicted(place)
}

// evicted reports whether the app host's owner wants this replica off the machine, because its app is refused or exceeds the limits.
func (p *plan) evicted(place *state.Placement) bool {
	return p.Contacts[place.Host].Places[place.ID].Evicted
}

// failsAlone reports whether an app fails on this host and runs on another: then the host is to blame, and not the app.
func (p *plan) failsAlone(place *state.Placement) bool {
	return p.LastReport(place).State == hostapi.Failed && p.Now.Sub(place.Made) > failsFor &&
		slices.ContainsFunc(p.OfApp[place.App], func(other *state.Placement) bool {
			return other.Front == place.Front && other.Version == place.Version && p.Runs(other)
		})
}

// choose returns the host for another place of an app: the one with the most free memory among those that fit. good has the places of the
// app that stay. free returns what a host has left. If no host fits, choose returns the reason.
func (p *plan) choose(a *state.App, isFront bool, good []*state.Placement, free func(*state.Host) hostapi.Offer) (*state.Host, string) {
	return p.chooseAmong(a, isFront, free, func(h *state.Host) string { return p.unfit(a, h, good) })
}

// chooseAmong is choose with another test than unfit.
func (p *plan) chooseAmong(
	a *state.App, isFront bool, free func(*state.Host) hostapi.Offer, unfit func(*state.Host) string,
) (*state.Host, string) {
	role := state.RoleOf(isFront)
	var best *state.Host
	mostMemory, why := int64(-1), map[string]int{}
	for _, id := range slices.Sorted(maps.Keys(p.Hosts)) {
		h := p.Hosts[id]
		if h.Role != role || h.State == state.Invited || h.State == state.Gone {
			continue
		}
		left := free(h)
		fault := unfit(h)
		if fault == "" && !isFront {
			fault = p.lacks(h, left, a)
		}
		if p.Contacts[id].Reported.IsZero() {
			left.Memory = 0 // this makes it the last choice: until it reports, a new leader can't know whether it is paused
		}
		switch {
		case fault != "":
			why[fault]++
		case left.Memory > mostMemory:
			best, mostMemory = h, left.Memory
		}
	}
	if best != nil {
		return best, ""
	}
	if len(why) == 0 {
		name := state.RoleName(isFront)
		return nil, fmt.Sprintf("there is no %s yet: palisade host invite --role %s", name, strings.TrimSuffix(name, " host"))
	}
	var parts []string
	for _, fault := range slices.Sorted(maps.Keys(why)) {
		parts = append(parts, fmt.Sprintf("%d %s", why[fault], fault))
	}
	return nil, "no other " + state.RoleName(isFront) + " can take it: " + strings.Join(parts, ", ")
}

const tooOld = "whose version of Palisade must be upgraded"

// unfit says why a host can't run another place of an app whose places in good stay. The text is printed after a number of hosts, as in "2
// silent".
func (p *plan) unfit(a *state.App, h *state.Host, good []*state.Placement) string {
	switch {
	case h.State != state.Ready:
		return "leaving"
	case !a.Trusts(h):
		return "not the hoster's own"
	case !p.Heard(h.ID) || p.Contacts[h.ID].Heard.IsZero():
		return "silent"
	case p.Contacts[h.ID].Terms.Paused != "":
		return "paused by its owner"
	case slices.Contains(p.Contacts[h.ID].Terms.Refused, a.ID):
		return "whose owner refuses it"
	case h.Role == state.AppHost && a.Arch != "" && h.Arch != a.Arch:
		return "with another processor than " + a.Arch
	case p.Contacts[h.ID].Reported.IsZero() && a.Level(h.Role == state.EntryHost) > 0: // this leader does not know its level yet
		return "silent"
	case p.Contacts[h.ID].TooOld(), p.Contacts[h.ID].Level < a.Level(h.Role == state.EntryHost):
		return tooOld
	case h.Role == state.AppHost && p.Contacts[h.ID].Level < a.VolumeLevel():
		return tooOld
	case h.Role == state.EntryHost && slices.ContainsFunc(p.OnHost[h.ID], func(place *state.Placement) bool { return p.Outdated(a, place) }):
		return tooOld // one process runs all proxies of an entry host
	}
	for _, place := range p.OnHost[h.ID] {
		switch {
		case place.App != a.ID || place.Kept:
		case p.evicted(place): // a refusal was checked above
			return "whose owner now lends too little for it"
		case p.failsAlone(place):
			return "on which it fails"
		}
	}
	for _, place := range good {
		other := p.Hosts[place.Host]
		switch {
		case place.Host == h.ID:
			return "running it already"
		case h.Role == state.EntryHost || other == nil: // fronts belong to the fleet's owner, so they need not have different owners
		case h.Own && other.Own: // the hoster does not take all of his machines back at once
		case h.Owner != "" && h.Owner == other.Owner:
			return "of an owner who runs a replica already"
		case sameHome(p.Contacts[h.ID].From, p.Contacts[place.Host].From):
			return "behind the same public address as another replica"
		}
	}
	if h.Role == state.EntryHost {
		for _, place := range p.OnHost[h.ID] {
			if other := p.Apps[place.App]; other != nil && other != a && other.Listen == a.Listen {
				return fmt.Sprintf("using port %d for the app %s", a.Listen, other.ID)
			}
		}
	}
	return ""
}

// sameHome reports whether two hosts seem to share an internet connection, which has one IPv4 address and one IPv6 /56.
func sameHome(a, b netip.Addr) bool {
	if !a.IsValid() || !b.IsValid() || a.Is4() != b.Is4() {
		return false
	}
	if a.Is4() {
		return a == b
	}
	network, err := a.Prefix(56)
	return err == nil && network.Contains(b)
}

// lacks says which resource a host lacks for a copy of an app, "" if none. left is what the host has free.
func (p *plan) lacks(h *state.Host, left hostapi.Offer, a *state.App) string {
	l := a.Limits
	l.Disk += a.Volume.Size
	// The image of one of the app's own copies may be about to go, see leftWithout.
	if !slices.ContainsFunc(p.OnHost[h.ID], func(place *state.Placement) bool {
		return place.Image.Digest == a.Image.Digest && (place.App != a.ID || left == p.Left(h))
	}) {
		l.Disk += a.Image.Space()
	}
	const rounding = 1e-9 // error of adding floats
	switch {
	case left.CPU+rounding < l.CPU:
		return "without enough free cores"
	case left.Memory < l.Memory:
		return "without enough free memory"
	case left.Disk < l.Disk:
		return "without enough free disk"
	}
	return ""
}
