package scheduler

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

const (
	// failsFor is how long an app may fail on one host while it runs on others, until another host takes over.
	failsFor = 5 * time.Minute
	// crashing is how many recent crashes make an app count as a problem.
	crashing = 3
	// drainAtLeast is how long it takes until all fronts know that a back gets no new requests.
	drainAtLeast = 3 * time.Second
	// leavePatience is how long a leaving host waits at most until others have taken over its apps.
	leavePatience = 10 * time.Minute
	keepInvited   = 24 * time.Hour     // after the end of the token, so that people who use it too late learn why it fails
	keepGone      = 7 * 24 * time.Hour // so that a host that was off learns that it has left
)

// plan decides which hosts run which apps. It compares what is wanted with what is there, and collects the ops that bring both closer
// together. It does no I/O.
type plan struct {
	*live.Snapshot
	network netip.Prefix
	// seal encrypts the environment of an app for a place on a host.
	seal func(a *state.App, h *state.Host, place string) ([]byte, error)

	ops     map[string][]fsm.Op // by app, or by host; each group is committed by itself
	reasons map[string]string   // why an app has fewer places than it should
	noRoom  map[string]string   // why the new version of an app can't take the place of the old one
	crashes map[string]string   // why an app keeps crashing

	unmovable map[string]string // why a volume can't leave its host, by place

	maxCopyBytes int64           // see Scheduler
	copying      map[string]bool // the hosts on which this plan starts a daily copy
	surplus      map[string]bool // see surplusCopies

	clients map[string][]*state.App // see clientsByWorker
}

func (p *plan) run() {
	p.copying, p.surplus = map[string]bool{}, p.surplusCopies()
	p.ops, p.reasons, p.noRoom, p.crashes = map[string][]fsm.Op{}, map[string]string{}, map[string]string{}, map[string]string{}
	p.unmovable = map[string]string{}
	p.clients = clientsByWorker(p.Catalog)
	for _, id := range slices.Sorted(maps.Keys(p.OfApp)) {
		if p.Apps[id] == nil && !p.stillEnding(id) {
			p.remove(id, p.OfApp[id]...)
		}
	}
	for id := range p.Releases {
		if p.Apps[id] == nil {
			p.ops[id] = append(p.ops[id], state.Releases.Delete(id, 0))
		}
	}
	for _, v := range p.Kept {
		p.reconcileKept(v)
	}
	p.forgetEnded()
	p.forgetLinkKeys()
	p.forgetTasks()
	p.forgetFiles()
	p.reconcileExecs()
	for id := range p.Volumes {
		if a := p.Apps[id]; a == nil || a.Volume.Path == "" {
			p.ops[id] = append(p.ops[id], state.Volumes.Delete(id, 0))
		}
	}
	for id := range p.Versions {
		p.forgetVersions(id, func(int, *state.Release) bool { return p.Apps[id] == nil })
	}
	for _, id := range slices.Sorted(maps.Keys(p.Apps)) {
		a := p.Apps[id]
		p.remove(id, slices.DeleteFunc(slices.Clone(p.OfApp[id]), func(place *state.Placement) bool { return !a.Disowns(place) })...)
		switch {
		case a.Number == 0:
			p.number(a)
		case len(p.lastingLinks(a)) < len(a.Links): // remove ended links, or they would revive if the account got the VM back
			changed := *a
			changed.Links = p.lastingLinks(a)
			p.ops[id] = append(p.ops[id], state.Apps.Put(id, changed, a.Stored))
		case a.Volume.Path != "":
			p.reconcile(a, true)
			p.runTask(a) // a task from before the app had its volume
			p.reconcileVolume(a)
			if p.Stopped[a.Account] == nil {
				p.promoteOrRollBack(a)
			}
		case p.Stopped[a.Account] != nil: // its backs stay with their disks, and its fronts may show a page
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
	for _, id := range slices.Sorted(maps.Keys(p.Hosts)) {
		p.host(p.Hosts[id])
	}
}

func (p *plan) remove(group string, places ...*state.Placement) {
	for _, place := range places {
		p.ops[group] = append(p.ops[group], state.Placements.Delete(place.ID, 0))
		p.OfApp[place.App] = without(p.OfApp[place.App], place)
		p.OnHost[place.Host] = without(p.OnHost[place.Host], place)
	}
}

func without(all []*state.Placement, one *state.Placement) []*state.Placement {
	return slices.DeleteFunc(slices.Clone(all), func(p *state.Placement) bool { return p == one })
}

// number gives an app its number, and with it its own network and ports.
func (p *plan) number(a *state.App) {
	taken, ports := map[int]bool{}, map[uint16]bool{}
	for _, other := range p.Ended {
		ports[other.Listen] = true
	}
	for _, other := range p.AppsWithTunnels() {
		taken[other.Number], ports[other.Listen] = true, true
	}
	taken[0] = true
	n := 1
	for taken[n] {
		n++
	}
	if n >= min(state.MaxApps, 1<<(24-p.network.Bits())) {
		p.explain(a, fmt.Sprintf("the network %s of the tunnels is used up: set a larger one as apps.network", p.network))
		return
	}
	numbered := *a
	numbered.Number, numbered.Network = n, netip.PrefixFrom(state.HostIn(p.network, n<<8), 24)
	for port := uint16(state.FirstListenPort + 1); numbered.Listen == 0; port++ {
		if !ports[port] {
			numbered.Listen = port
		}
	}
	a.Number, a.Network, a.Listen = numbered.Number, numbered.Network, numbered.Listen // so that the next apps get others
	p.ops[a.ID] = append(p.ops[a.ID], state.Apps.Put(a.ID, numbered, a.Stored))
}

func (p *plan) explain(a *state.App, reason string) {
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

// place puts an app on a host.
func (p *plan) place(a *state.App, h *state.Host, front bool) (*state.Placement, error) {
	place := &state.Placement{ID: state.NewID(a.PlacePrefix()), Front: front}
	if !front {
		place.Command = a.Command
		place.Trial = slices.ContainsFunc(p.serving(a), func(other *state.Placement) bool { return other.Version != a.Version })
	}
	return place, p.put(a, h, place)
}

// put completes a new place of an app on a host, and stores it.
func (p *plan) put(a *state.App, h *state.Host, place *state.Placement) error {
	place.App, place.Host, place.Made = a.ID, h.ID, p.Now
	n, others := state.FirstBackAt, slices.Concat(p.OfApp[a.ID], p.TaskPlaces[a.ID])
	if place.Front {
		n = 1
	}
	for used := true; used; n++ {
		place.Address = state.HostIn(a.Network, n)
		used = n >= state.FirstLinkAt && n < state.FirstLinkAt+state.MaxLinks ||
			slices.ContainsFunc(others, func(other *state.Placement) bool { return other.Address == place.Address })
	}
	// The tunnel has IPv6 only if one of the app's fronts has an IPv6 address.
	leads := func(f *state.Placement) bool {
		return f.Front && p.Hosts[f.Host] != nil && p.Hosts[f.Host].Address6.IsValid()
	}
	place.IPv6 = leads(place) || slices.ContainsFunc(p.OfApp[a.ID], leads)
	if !place.Front {
		if err := p.setVersion(a, h, place); err != nil {
			return err
		}
	}
	p.ops[a.ID] = append(p.ops[a.ID], state.Placements.Put(place.ID, *place, nil))
	p.Add(place)
	return nil
}

// setVersion gives a back what it needs of the app's present version.
func (p *plan) setVersion(a *state.App, h *state.Host, place *state.Placement) (err error) {
	place.Version, place.Image, place.Port, place.Limits, place.Health = a.Version, a.Image, a.Port, a.Limits, a.Health
	place.Files = a.Files
	if place.Environment, err = p.seal(a, h, place.ID); err != nil {
		return fmt.Errorf("its environment can't be encrypted for an app host: %w", err)
	}
	return nil
}

// host deletes expired invitations and hosts that have left, and marks a leaving host as gone once nothing runs there.
func (p *plan) host(h *state.Host) {
	remove := func() {
		p.ops[h.ID] = append(p.ops[h.ID], state.Hosts.Delete(h.ID, 0),
			state.HostKeys.Delete(state.KeyID(h.Invitation), 0))
		if h.Token != (hostapi.Hash{}) {
			p.ops[h.ID] = append(p.ops[h.ID], state.HostKeys.Delete(state.KeyID(h.Token), 0))
		}
	}
	switch {
	case h.State == state.Invited && p.Now.Sub(h.Until) > keepInvited, h.State == state.Gone && p.Now.Sub(h.Leaving) > keepGone:
		remove()
	case h.State == state.Leaving && p.Now.Sub(h.Leaving) > leavePatience:
		p.remove(h.ID, slices.DeleteFunc(slices.Clone(p.OnHost[h.ID]), func(place *state.Placement) bool { return place.Volume > 0 })...)
		if len(p.OnHost[h.ID]) > 0 { // the host would delete a volume that it has not handed over
			return
		}
		fallthrough
	case h.State == state.Leaving && len(p.OnHost[h.ID]) == 0:
		changed := *h
		changed.State = state.Gone
		p.ops[h.ID] = append(p.ops[h.ID], state.Hosts.Put(h.ID, changed, h.Stored))
	}
}

// lastingLinks returns the links of an app whose VMs still belong to its account.
func (p *plan) lastingLinks(a *state.App) []state.Connection {
	return slices.DeleteFunc(slices.Clone(a.Links), func(l state.Connection) bool { return p.EndedLinks[state.ConnectionID(a, l)] })
}

// forgetLinkKeys deletes the keys of links that were removed.
func (p *plan) forgetLinkKeys() {
	for id := range p.LinkKeys {
		if _, exists := p.EndedLinks[id]; !exists {
			p.ops[id] = []fsm.Op{state.ConnectionKeys.Delete(id, 0)}
		}
	}
}
