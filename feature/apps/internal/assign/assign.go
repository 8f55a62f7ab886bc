// Package assign computes what a host is told to run from the replicated state, without I/O.
package assign

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"strconv"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// Limits for each front: what all containers of one app together may send to the internet through it.
const (
	egressRate = 2_500_000 // bytes a second
	egressOpen = 1000      // connections at a time
)

// ForHost returns everything that one host is told. The owner of the host can read all of it.
func ForHost(c *state.Catalog, host string) hostapi.Assignments {
	a := hostapi.Assignments{Nodes: c.NodesFor(host), Pins: c.Pins}
	h := c.Hosts[host]
	if h == nil || h.State == state.Gone {
		a.Left = true
	} else {
		for _, p := range c.OnHost[host] {
			app := c.AppOrEnded(p.App)
			if app == nil || p.Kept || app.Disowns(p) {
				continue
			}
			if p.Front {
				a.Fronts = append(a.Fronts, frontOf(c, app, p))
				a.Thumbprint = c.Web.Thumbprint
			} else {
				a.Backs = append(a.Backs, backOf(c, app, p))
				a.Execs = append(a.Execs, execsOf(c, p)...)
			}
		}
		for _, p := range c.OnHost[host] { // last, because a host gives its room to backs in this order
			if p.Kept {
				a.Backs = append(a.Backs, keptBack(c, p))
			}
		}
		a.Leaving = h.State == state.Leaving
	}
	for i := range a.Backs {
		if b := &a.Backs[i]; b.Blocked || a.Leaving { // neither a block nor a lender waits for a long stop timeout
			b.StopTimeout = min(b.StopTimeout, state.DefaultStopTimeout)
		}
	}
	a.Certificates = certificatesFor(c, host, a.Fronts)
	text, _ := json.Marshal(a) // plain data can always be encoded
	sum := sha256.Sum256(text)
	a.Revision = hex.EncodeToString(sum[:12])
	return a
}

func backOf(c *state.Catalog, a *state.App, p *state.Placement) hostapi.Back {
	b := hostapi.Back{
		ID: p.ID, App: a.ID, Image: p.Image, Port: p.Port, Environment: p.Environment, Limits: p.Limits,
		Addresses: p.Prefixes(a), DNS: a.DNS(), Fronts: []hostapi.FrontPeer{}, Health: p.Health, Timeout: a.Timeout,
		Suspended: c.Stopped[a.Account] != nil, Names: linkNames(a), Command: p.Command, Worker: a.Worker, Once: p.Once,
	}
	b.ConfigFiles = c.AssignedFiles(p)
	assignVolume(c, a, p, &b)
	b.StopTimeout, b.HealthOrigins, b.SickAlone = a.StopTimeout, healthOrigins(c, a, p), p.SickAlone
	b.Blocked = b.Suspended
	if b.Blocked {
		return b // without peers, the app has no network while it stops
	}
	b.Fronts = append(b.Fronts, FrontPeers(c, a)...)
	if !p.Stop.IsZero() || !a.Ended.IsZero() {
		b.Ending, b.Suspended = true, true
	}
	return b
}

func execsOf(c *state.Catalog, p *state.Placement) (running []hostapi.Exec) {
	for _, e := range c.Execs[p.ID] {
		if e.Runs() {
			running = append(running, hostapi.Exec{ID: e.ID, Place: p.ID, Command: e.Command, User: e.User, Input: e.Input})
		}
	}
	return running
}

// FrontPeers returns the fronts of an app whose keys are known.
func FrontPeers(c *state.Catalog, a *state.App) (peers []hostapi.FrontPeer) {
	for _, f := range c.OfApp[a.ID] {
		h := c.Hosts[f.Host]
		if !f.Front || f.Key == (hostapi.Key{}) || h == nil || !h.Address.IsValid() {
			continue
		}
		peers = append(peers, hostapi.FrontPeer{
			ID: f.ID, Key: f.Key, Endpoint: netip.AddrPortFrom(h.Address, a.TunnelPort()), Addresses: f.Addresses(),
		})
	}
	return peers
}

func frontOf(c *state.Catalog, a *state.App, p *state.Placement) hostapi.Front {
	f := hostapi.Front{
		ID: p.ID, App: a.ID, Listen: ":" + strconv.Itoa(int(a.Listen)), Tunnel: a.TunnelPort(),
		Addresses: p.Prefixes(a),
		Egress: hostapi.Egress{DNS: a.DNS(), Rate: egressRate, Open: egressOpen, Forbidden: c.Forbidden,
			Blocked: c.Silenced[a.Account] != nil},
		Backs: []hostapi.BackPeer{}, Domains: c.Names(a), Timeout: a.Timeout, Worker: a.Worker,
	}
	backs := slices.Concat(c.OfApp[a.ID], c.TaskPlaces[a.ID])
	if !a.Ended.IsZero() { // the front takes no visitors, and is only the way out for the last copies
		f.Worker, f.Domains, backs = true, nil, c.LastCopies(a)
	}
	if a.Sticky {
		f.Cookie = "palisade_" + a.ID // browsers send the cookies of one address to all of its ports, and so to other apps
	}
	if b := c.Stopped[a.Account]; b != nil {
		f.Suspended = &hostapi.Suspension{}
		if b.ShowsPage() {
			*f.Suspended = c.Pages[a.Account]
		}
		return f
	}
	f.Links = linkPeers(c, a)
	for _, l := range a.Links {
		if route, ok := WorkerRoute(c, a, l, p.Host); ok {
			f.Workers = append(f.Workers, route)
		}
	}
	for _, b := range backs {
		if isPeer(c, a, b) {
			f.Backs = append(f.Backs, hostapi.BackPeer{ID: b.ID, Key: b.Key, Addresses: b.Addresses(), Port: b.Port, Drain: drains(c, a, b)})
		}
	}
	return f
}

// isPeer reports whether a place is a back in the tunnels of an app's fronts. No packet goes to a host that was removed.
func isPeer(c *state.Catalog, a *state.App, p *state.Placement) bool {
	return !p.Front && p.Key != (hostapi.Key{}) && c.Hosts[p.Host] != nil && !a.Disowns(p)
}

// drains reports whether a back must get no new requests or connections.
func drains(c *state.Catalog, a *state.App, p *state.Placement) bool {
	lacksData := p.Volume > 0 && p.ID != c.VolumeOf(a).Place
	return !p.Drain.IsZero() || p.Trial || p.Once || lacksData
}

// healthOrigins returns the value of hostapi.Back.HealthOrigins for a copy: the customer's names, the fleet's name, the fronts' addresses.
func healthOrigins(c *state.Catalog, a *state.App, p *state.Placement) (origins []string) {
	if a.Worker || !a.ChecksWithOrigins(p.Version) {
		return nil
	}
	for _, name := range slices.Backward(c.Names(a)) {
		origins = append(origins, "https://"+name)
	}
	for _, f := range c.OfApp[a.ID] {
		if h := c.Hosts[f.Host]; f.Front && h != nil && h.Address.IsValid() {
			origins = append(origins, "http://"+netip.AddrPortFrom(h.Address, a.Listen).String())
		}
	}
	return origins
}

// linkPeers returns the links of an app as its fronts see them.
func linkPeers(c *state.Catalog, a *state.App) (peers []hostapi.LinkPeer) {
	for _, l := range a.Links {
		if key, known := c.LinkKeys[state.ConnectionID(a, l)]; known && l.Worker == "" {
			peers = append(peers, hostapi.LinkPeer{Key: key, Address: a.Alias(l), Ports: l.Ports})
		}
	}
	return peers
}

// linkNames returns the host names that an app's containers have for its links.
func linkNames(a *state.App) map[string]netip.Addr {
	names := map[string]netip.Addr{}
	for _, l := range a.Links {
		names[l.Name] = a.Alias(l)
	}
	return names
}

// certificatesFor returns the certificates for the domains of a host's fronts, without those that are not issued yet, or whose keys are not
// encrypted for this host yet.
func certificatesFor(c *state.Catalog, host string, fronts []hostapi.Front) []hostapi.SiteCertificate {
	needed := map[string]bool{}
	for _, f := range fronts {
		for _, name := range f.Domains {
			needed[c.CertificateOf(name)] = true
		}
	}
	var all []hostapi.SiteCertificate
	for _, name := range slices.Sorted(maps.Keys(needed)) {
		if certificate := c.Certificates[name]; certificate != nil && certificate.Hosts[host] != nil {
			all = append(all, hostapi.SiteCertificate{ID: name, Chain: certificate.Chain, Key: certificate.Hosts[host]})
		}
	}
	return all
}
