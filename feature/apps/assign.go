package apps

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"net/netip"
	"slices"
	"strconv"

	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
)

// Limits for each front: what all containers of one app together may send to the internet through it.
const (
	egressRate = 2_500_000 // bytes a second
	egressOpen = 1000      // connections at a time
)

// assignments returns everything that one host is told. The owner of the host can read all of it.
func assignments(c *state.Catalog, host string) hostapi.Assignments {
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
			}
		}
		for _, p := range c.OnHost[host] { // last, because a host gives its room to backs in this order
			if p.Kept {
				a.Backs = append(a.Backs, keptBack(p, c.Kept[p.ID]))
			}
		}
	}
	a.Certificates = certificatesFor(c, host, a.Fronts)
	text, _ := json.Marshal(a) // plain data can always be encoded
	sum := sha256.Sum256(text)
	a.Revision = hex.EncodeToString(sum[:12])
	return a
}

func backOf(c *state.Catalog, a *state.App, p *state.Place) hostapi.Back {
	b := hostapi.Back{
		ID: p.ID, App: a.ID, Image: p.Image, Port: p.Port, Environment: p.Environment, Limits: p.Limits,
		Addresses: p.Prefixes(a), DNS: a.DNS(), Fronts: []hostapi.FrontPeer{}, Health: p.Health, Timeout: a.Timeout,
		Suspended: c.Stopped[a.Account] != nil, Names: linkNames(a), Command: p.Command, Worker: a.Worker, Once: p.Once,
	}
	assignVolume(c, a, p, &b)
	b.StopTimeout, b.HealthOrigins, b.SickAlone = a.StopTimeout, healthOrigins(c, a, p), p.SickAlone
	if b.Suspended {
		return b // a host of an earlier version lets the container run, but without a tunnel
	}
	b.Fronts = append(b.Fronts, frontPeers(c, a)...)
	if !p.Stop.IsZero() || !a.Ended.IsZero() {
		b.Ending, b.Suspended = true, true
	}
	return b
}

// frontPeers returns the fronts of an app whose keys are known.
func frontPeers(c *state.Catalog, a *state.App) (peers []hostapi.FrontPeer) {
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

func frontOf(c *state.Catalog, a *state.App, p *state.Place) hostapi.Front {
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
		if b.Kind == fsm.Redirect {
			f.Suspended = &c.Page
		}
		return f
	}
	f.Links = linkPeers(c, a)
	for _, b := range backs {
		if b.Front || b.Key == (hostapi.Key{}) || c.Hosts[b.Host] == nil || a.Disowns(b) { // no packet goes to a host that was removed
			continue
		}
		lacksData := b.Volume > 0 && b.ID != c.VolumeOf(a).Place
		f.Backs = append(f.Backs, hostapi.BackPeer{ID: b.ID, Key: b.Key, Addresses: b.Addresses(), Port: b.Port,
			Drain: !b.Drain.IsZero() || b.Trial || b.Once || lacksData})
	}
	return f
}
