package apps

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/fsm"
)

const (
	// replaceAfter is how long a host may be silent before others take over its apps. Fronts send it no requests from the start of the
	// silence, but a laptop that was closed for a moment keeps its apps.
	replaceAfter = 3 * time.Minute
	// failsFor is how long an app may fail on one host while it runs on others, until another host takes over.
	failsFor = 5 * time.Minute
	// stableAfter is how long a copy of a new version must be healthy until it takes the visitors of the old one.
	stableAfter = 15 * time.Second
	// crashing is how many recent crashes make an app count as a problem.
	crashing = 3
	// drainAtLeast is how long it takes until all fronts know that a back gets no new requests.
	drainAtLeast = 3 * time.Second
	// leavePatience is how long a leaving host waits at most until others have taken over its apps.
	leavePatience = 10 * time.Minute
	keepInvited   = 24 * time.Hour     // after the end of the token, so that people who use it too late learn why it fails
	keepGone      = 7 * 24 * time.Hour // so that a host that was off learns that it has left
)

// snapshot combines the replicated state with what hosts have reported, at one moment.
type snapshot struct {
	*catalog
	contacts map[string]contact // by host
	now      time.Time
	began    time.Time // when this node became the leader; silence before that does not count
}

// plan decides which hosts run which apps. It compares what is wanted with what is there, and collects the ops that bring both closer
// together. It does no I/O.
type plan struct {
	*snapshot
	network netip.Prefix
	// seal encrypts the environment of an app for a place on a host.
	seal func(a *App, h *Host, place string) ([]byte, error)

	ops     map[string][]fsm.Op // by app, or by host; each group is committed by itself
	reasons map[string]string   // why an app has fewer places than it should
	noRoom  map[string]string   // why the new version of an app can't take the place of the old one
	crashes map[string]string   // why an app keeps crashing
}

func (p *plan) run() {
	p.ops, p.reasons, p.noRoom, p.crashes = map[string][]fsm.Op{}, map[string]string{}, map[string]string{}, map[string]string{}
	for _, id := range slices.Sorted(maps.Keys(p.ofApp)) {
		if p.apps[id] == nil && !p.stillEnding(id) {
			p.remove(id, p.ofApp[id]...)
		}
	}
	for id := range p.releases {
		if p.apps[id] == nil {
			p.ops[id] = append(p.ops[id], fsm.DeleteObject{Kind: kindRelease, ID: id})
		}
	}
	for _, v := range p.kept {
		p.reconcileKept(v)
	}
	p.forgetEnded()
	p.forgetLinkKeys()
	p.forgetTasks()
	for id := range p.volumes {
		if a := p.apps[id]; a == nil || a.Volume.Path == "" {
			p.ops[id] = append(p.ops[id], fsm.DeleteObject{Kind: kindVolume, ID: id})
		}
	}
	for id := range p.versions {
		p.forgetVersions(id, func(int, *Release) bool { return p.apps[id] == nil })
	}
	for _, id := range slices.Sorted(maps.Keys(p.apps)) {
		a := p.apps[id]
		p.remove(id, slices.DeleteFunc(slices.Clone(p.ofApp[id]), func(place *Place) bool { return !a.disowns(place) })...)
		switch {
		case a.Number == 0:
			p.number(a)
		case len(p.lastingLinks(a)) < len(a.Links): // remove ended links, or they would revive if the account got the VM back
			changed := *a
			changed.Links = p.lastingLinks(a)
			p.ops[id] = append(p.ops[id], feature.PutObject(kindApp, id, changed, a.revision))
		case a.Volume.Path != "":
			p.reconcile(a, true)
			p.runTask(a) // a task from before the app had its volume
			p.reconcileVolume(a)
			if p.stopped[a.Account] == nil {
				p.promoteOrRollBack(a)
			}
		case p.stopped[a.Account] != nil: // its backs stay with their disks, and its fronts may show a page
			p.reconcile(a, true)
			p.runTask(a)
		case a.Before != nil:
			p.reconcile(a, true)
			p.runTask(a)
			p.runBefore(a)
		default:
			p.reconcile(a, true)
			p.runTask(a)
			p.reconcile(a, false)
			p.promoteOrRollBack(a)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(p.hosts)) {
		p.host(p.hosts[id])
	}
}

// disowns reports whether a place is left from an earlier app with this name, or from before a transfer. Such a place has another
// customer's secrets, or keeps that customer's port open.
func (a *App) disowns(place *Place) bool {
	if !place.Front {
		return place.Version < a.First
	}
	sharesTenure := a.Reuses != "" && a.Number == 0 // with the stopped app; its own fronts come after its number
	return sharesTenure || !strings.HasPrefix(place.ID, a.placePrefix())
}

func (p *plan) remove(group string, places ...*Place) {
	for _, place := range places {
		p.ops[group] = append(p.ops[group], fsm.DeleteObject{Kind: kindPlace, ID: place.ID})
		p.ofApp[place.App] = without(p.ofApp[place.App], place)
		p.onHost[place.Host] = without(p.onHost[place.Host], place)
	}
}

func without(all []*Place, one *Place) []*Place {
	return slices.DeleteFunc(slices.Clone(all), func(p *Place) bool { return p == one })
}

// number gives an app its number, and with it its own network and ports.
func (p *plan) number(a *App) {
	taken, ports := map[int]bool{}, map[uint16]bool{}
	for _, other := range p.ended {
		ports[other.Listen] = true
	}
	for _, other := range p.appsWithTunnels() {
		taken[other.Number], ports[other.Listen] = true, true
	}
	taken[0] = true
	n := 1
	for taken[n] {
		n++
	}
	if n >= min(maxApps, 1<<(24-p.network.Bits())) {
		p.explain(a, fmt.Sprintf("the network %s of the tunnels is used up: set a larger one as apps.network", p.network))
		return
	}
	numbered := *a
	numbered.Number, numbered.Network = n, netip.PrefixFrom(hostIn(p.network, n<<8), 24)
	for port := uint16(firstListenPort + 1); numbered.Listen == 0; port++ {
		if !ports[port] {
			numbered.Listen = port
		}
	}
	a.Number, a.Network, a.Listen = numbered.Number, numbered.Network, numbered.Listen // so that the next apps get others
	p.ops[a.ID] = append(p.ops[a.ID], feature.PutObject(kindApp, a.ID, numbered, a.revision))
}

// frontsOf returns how many fronts an app should have. If the fleet has a domain, the app runs on all fronts, up to maxFronts, because DNS
// leads visitors to any of them.
func (p *snapshot) frontsOf(a *App) int {
	all := 0
	if p.web.Domain != "" && !a.Worker {
		for _, h := range p.hosts {
			if h.Role == front && h.State == ready && !p.lost(h.ID) {
				all++
			}
		}
	}
	return max(a.Fronts, min(all, maxFronts))
}

func (p *plan) explain(a *App, reason string) {
	if p.reasons[a.ID] != "" {
		reason = p.reasons[a.ID] + "; " + reason
	}
	p.reasons[a.ID] = reason
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func roleOf(isFront bool) Role {
	if isFront {
		return front
	}
	return back
}

// place puts an app on a host.
func (p *plan) place(a *App, h *Host, front bool) (*Place, error) {
	place := &Place{ID: newID(a.placePrefix()), Front: front}
	if !front {
		place.Command = a.Command
		place.Trial = slices.ContainsFunc(p.serving(a), func(other *Place) bool { return other.Version != a.Version })
	}
	return place, p.put(a, h, place)
}

// put completes a new place of an app on a host, and stores it.
func (p *plan) put(a *App, h *Host, place *Place) error {
	place.App, place.Host, place.Made = a.ID, h.ID, p.now
	n, others := firstBackAt, slices.Concat(p.ofApp[a.ID], p.taskPlaces[a.ID])
	if place.Front {
		n = 1
	}
	for used := true; used; n++ {
		place.Address = hostIn(a.Network, n)
		used = n >= firstLinkAt && n < firstLinkAt+maxLinks ||
			slices.ContainsFunc(others, func(other *Place) bool { return other.Address == place.Address })
	}
	// The tunnel has IPv6 only if one of the app's fronts has an IPv6 address.
	leads := func(f *Place) bool { return f.Front && p.hosts[f.Host] != nil && p.hosts[f.Host].Address6.IsValid() }
	place.IPv6 = leads(place) || slices.ContainsFunc(p.ofApp[a.ID], leads)
	if !place.Front {
		if err := p.setVersion(a, h, place); err != nil {
			return err
		}
	}
	p.ops[a.ID] = append(p.ops[a.ID], feature.PutObject(kindPlace, place.ID, place, 0))
	p.add(place)
	return nil
}

// setVersion gives a back what it needs of the app's present version.
func (p *plan) setVersion(a *App, h *Host, place *Place) (err error) {
	place.Version, place.Image, place.Port, place.Limits, place.Health = a.Version, a.Image, a.Port, a.Limits, a.Health
	if place.Environment, err = p.seal(a, h, place.ID); err != nil {
		return fmt.Errorf("its environment can't be encrypted for a host: %w", err)
	}
	return nil
}

// host deletes expired invitations and hosts that have left, and marks a leaving host as gone once nothing runs there.
func (p *plan) host(h *Host) {
	remove := func() {
		p.ops[h.ID] = append(p.ops[h.ID], fsm.DeleteObject{Kind: kindHost, ID: h.ID}, fsm.DeleteObject{Kind: kindKey, ID: keyID(h.Invitation)})
		if h.Token != (hostapi.Hash{}) {
			p.ops[h.ID] = append(p.ops[h.ID], fsm.DeleteObject{Kind: kindKey, ID: keyID(h.Token)})
		}
	}
	switch {
	case h.State == invited && p.now.Sub(h.Until) > keepInvited, h.State == gone && p.now.Sub(h.Leaving) > keepGone:
		remove()
	case h.State == leaving && p.now.Sub(h.Leaving) > leavePatience:
		p.remove(h.ID, slices.DeleteFunc(slices.Clone(p.onHost[h.ID]), func(place *Place) bool { return place.Volume > 0 })...)
		if len(p.onHost[h.ID]) > 0 { // the host would delete a volume that it has not handed over
			return
		}
		fallthrough
	case h.State == leaving && len(p.onHost[h.ID]) == 0:
		changed := *h
		changed.State = gone
		p.ops[h.ID] = append(p.ops[h.ID], feature.PutObject(kindHost, h.ID, changed, h.revision))
	}
}
