package apps

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// heard reports whether a host has called lately.
func (p *snapshot) heard(host string) bool { return p.silence(host) < silentAfter }

// lost reports whether a host has been silent for so long that it is replaced.
func (p *snapshot) lost(host string) bool { return p.silence(host) > replaceAfter }

func (p *snapshot) silence(host string) time.Duration {
	last := p.contacts[host].Heard
	if last.Before(p.began) {
		last = p.began
	}
	return p.now.Sub(last)
}

// lastReport returns the last report of a host about a place.
func (p *snapshot) lastReport(place *state.Place) hostapi.Place {
	report := p.contacts[place.Host].Places[place.ID]
	if place.Volume > 0 && report.Version != place.Version && report.Version != 0 { // it is about the version before
		return hostapi.Place{ID: place.ID, State: hostapi.Starting, Level: report.Level}
	}
	return report
}

// runs reports whether a place serves, as its host says.
func (p *snapshot) runs(place *state.Place) bool {
	return place.Key != hostapi.Key{} && p.Hosts[place.Host] != nil && p.heard(place.Host) && p.lastReport(place).State == hostapi.Running
}

// pausedByOwner reports whether the owner of a host does not let a place run.
func (p *plan) pausedByOwner(place *state.Place) bool {
	report := p.lastReport(place)
	return report.State == hostapi.Paused && !report.Suspended
}

// failsAlone reports whether an app fails on this host and runs on another: then the host is to blame, and not the app.
func (p *plan) failsAlone(place *state.Place) bool {
	return p.lastReport(place).State == hostapi.Failed && p.now.Sub(place.Made) > failsFor &&
		slices.ContainsFunc(p.OfApp[place.App], func(other *state.Place) bool {
			return other.Front == place.Front && other.Version == place.Version && p.runs(other)
		})
}

// outdated reports whether the process that runs a place is of a build that can't do what its app needs.
func (p *snapshot) outdated(a *state.App, place *state.Place) bool {
	return p.runs(place) && p.lastReport(place).Level < a.Level(place.Front)
}

// choose returns the host for another place of an app: the one with the most free memory among those that fit. good has the places of the
// app that stay. free returns what a host has left. If no host fits, choose returns the reason.
func (p *plan) choose(a *state.App, isFront bool, good []*state.Place, free func(*state.Host) hostapi.Offer) (*state.Host, string) {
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
		return nil, fmt.Sprintf("no host is a %s yet: palisade host invite --role %s", role, role)
	}
	var parts []string
	for _, fault := range slices.Sorted(maps.Keys(why)) {
		parts = append(parts, fmt.Sprintf("%d %s", why[fault], fault))
	}
	return nil, "no other host can take it: " + strings.Join(parts, ", ")
}

const tooOld = "with an earlier version of Palisade"

// unfit says why a host can't run another place of an app whose places in good stay. The text is printed after a number of hosts, as in "2
// silent".
func (p *plan) unfit(a *state.App, h *state.Host, good []*state.Place) string {
	switch {
	case h.State != state.Ready:
		return "leaving"
	case !a.Trusts(h):
		return "not the hoster's own"
	case !p.heard(h.ID) || p.contacts[h.ID].Heard.IsZero():
		return "silent"
	case h.Role == state.Back && a.Arch != "" && h.Arch != a.Arch:
		return "with another processor than " + a.Arch
	case p.contacts[h.ID].Level < a.Level(h.Role == state.Front),
		// One process runs all.
		h.Role == state.Front && slices.ContainsFunc(p.OnHost[h.ID], func(place *state.Place) bool { return p.outdated(a, place) }):
		return tooOld
	}
	for _, place := range p.OnHost[h.ID] {
		switch {
		case place.App != a.ID || place.Kept:
		case p.pausedByOwner(place):
			return "paused by its owner"
		case p.failsAlone(place):
			return "on which it fails"
		}
	}
	for _, place := range good {
		other := p.Hosts[place.Host]
		switch {
		case place.Host == h.ID:
			return "running it already"
		case h.Role == state.Front || other == nil: // fronts belong to the fleet's owner, so they need not have different owners
		case h.Own && other.Own: // the hoster does not take all of his machines back at once
		case h.Owner != "" && h.Owner == other.Owner:
			return "of an owner who runs a copy already"
		case sameHome(p.contacts[h.ID].From, p.contacts[place.Host].From):
			return "behind the same public address as another copy"
		}
	}
	if h.Role == state.Front {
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

// left returns the part of a host's offer that no app has yet.
func (p *snapshot) left(h *state.Host) hostapi.Offer { return offerLeft(h, p.OnHost[h.ID]) }

// offerLeft returns what a host would have free if it ran these places.
func offerLeft(h *state.Host, places []*state.Place) hostapi.Offer {
	left, images := h.Offer, map[string]bool{}
	for _, place := range places {
		if !place.Kept {
			left.CPU -= place.Limits.CPU
			left.Memory -= place.Limits.Memory
		}
		left.Disk -= place.Limits.Disk + place.Volume
		if !images[place.Image.Digest] { // a host unpacks each image once
			left.Disk, images[place.Image.Digest] = left.Disk-place.Image.Space(), true
		}
	}
	return left
}

// lacks says which resource a host lacks for a copy of an app, "" if none. left is what the host has free.
func (p *plan) lacks(h *state.Host, left hostapi.Offer, a *state.App) string {
	l := a.Limits
	l.Disk += a.Volume.Size
	// The image of one of the app's own copies may be about to go, see leftWithout.
	if !slices.ContainsFunc(p.OnHost[h.ID], func(place *state.Place) bool {
		return place.Image.Digest == a.Image.Digest && (place.App != a.ID || left == p.left(h))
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
