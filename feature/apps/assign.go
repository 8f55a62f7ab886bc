package apps

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"net/netip"
	"slices"
	"strconv"

	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/fsm"
)

// Limits for each front: what all containers of one app together may send to the internet through it.
const (
	egressRate = 2_500_000 // bytes a second
	egressOpen = 1000      // connections at a time
)

// assignments returns everything that one host is told. The owner of the host can read all of it.
func (c *catalog) assignments(host string) hostapi.Assignments {
	a := hostapi.Assignments{Nodes: c.nodesFor(host), Pins: c.pins}
	h := c.hosts[host]
	if h == nil || h.State == gone {
		a.Left = true
	} else {
		for _, p := range c.onHost[host] {
			app := c.appOrEnded(p.App)
			if app == nil || p.kept || app.disowns(p) {
				continue
			}
			if p.Front {
				a.Fronts = append(a.Fronts, c.frontOf(app, p))
				a.Thumbprint = c.web.Thumbprint
			} else {
				a.Backs = append(a.Backs, c.backOf(app, p))
			}
		}
		for _, p := range c.onHost[host] { // last, because a host gives its room to backs in this order
			if p.kept {
				a.Backs = append(a.Backs, keptBack(p, c.kept[p.ID]))
			}
		}
	}
	a.Certificates = c.certificatesFor(host, a.Fronts)
	text, _ := json.Marshal(a) // plain data can always be encoded
	sum := sha256.Sum256(text)
	a.Revision = hex.EncodeToString(sum[:12])
	return a
}

func (c *catalog) backOf(a *App, p *Place) hostapi.Back {
	b := hostapi.Back{
		ID: p.ID, App: a.ID, Image: p.Image, Port: p.Port, Environment: p.Environment, Limits: p.Limits,
		Addresses: p.prefixes(a), DNS: a.dns(), Fronts: []hostapi.FrontPeer{}, Health: p.Health, Timeout: a.Timeout,
		Suspended: c.stopped[a.Account] != nil, Names: a.linkNames(), Command: p.Command, Worker: a.Worker, Once: p.Once,
	}
	c.assignVolume(a, p, &b)
	b.StopTimeout, b.HealthOrigins, b.SickAlone = a.StopTimeout, c.healthOrigins(a, p), p.SickAlone
	if b.Suspended {
		return b // a host of an earlier version lets the container run, but without a tunnel
	}
	b.Fronts = append(b.Fronts, c.frontPeers(a)...)
	if !p.Stop.IsZero() || !a.Ended.IsZero() {
		b.Ending, b.Suspended = true, true
	}
	return b
}

// frontPeers returns the fronts of an app whose keys are known.
func (c *catalog) frontPeers(a *App) (peers []hostapi.FrontPeer) {
	for _, f := range c.ofApp[a.ID] {
		h := c.hosts[f.Host]
		if !f.Front || f.Key == (hostapi.Key{}) || h == nil || !h.Address.IsValid() {
			continue
		}
		peers = append(peers, hostapi.FrontPeer{
			ID: f.ID, Key: f.Key, Endpoint: netip.AddrPortFrom(h.Address, a.tunnelPort()), Addresses: f.addresses(),
		})
	}
	return peers
}

func (c *catalog) frontOf(a *App, p *Place) hostapi.Front {
	f := hostapi.Front{
		ID: p.ID, App: a.ID, Listen: ":" + strconv.Itoa(int(a.Listen)), Tunnel: a.tunnelPort(),
		Addresses: p.prefixes(a),
		Egress: hostapi.Egress{DNS: a.dns(), Rate: egressRate, Open: egressOpen, Forbidden: c.forbidden,
			Blocked: c.silenced[a.Account] != nil},
		Backs: []hostapi.BackPeer{}, Domains: c.names(a), Timeout: a.Timeout, Worker: a.Worker,
	}
	backs := slices.Concat(c.ofApp[a.ID], c.taskPlaces[a.ID])
	if !a.Ended.IsZero() { // the front takes no visitors, and is only the way out for the last copies
		f.Worker, f.Domains, backs = true, nil, c.lastCopies(a)
	}
	if a.Sticky {
		f.Cookie = "palisade_" + a.ID // browsers send the cookies of one address to all of its ports, and so to other apps
	}
	if b := c.stopped[a.Account]; b != nil {
		f.Suspended = &hostapi.Suspension{}
		if b.Kind == fsm.Redirect {
			f.Suspended = &c.page
		}
		return f
	}
	f.Links = c.linkPeers(a)
	for _, b := range backs {
		if b.Front || b.Key == (hostapi.Key{}) || c.hosts[b.Host] == nil || a.disowns(b) { // no packet goes to a host that was removed
			continue
		}
		lacksData := b.Volume > 0 && b.ID != c.volumeOf(a).Place
		f.Backs = append(f.Backs, hostapi.BackPeer{ID: b.ID, Key: b.Key, Addresses: b.addresses(), Port: b.Port,
			Drain: !b.Drain.IsZero() || b.Trial || b.Once || lacksData})
	}
	return f
}
