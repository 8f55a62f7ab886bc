package apps

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/filestore"
)

// catalog is what the replicated state says about apps at one log index, decoded and indexed. It is not changed afterwards.
type catalog struct {
	hosts  map[string]*Host
	apps   map[string]*App
	places map[string]*Place
	onHost map[string][]*Place
	ofApp  map[string][]*Place    // without those of tasks and kept volumes
	holder map[hostapi.Key]string // id of the place by the public key of its tunnel
	// stopped has the accounts whose apps must not run, with the block. silenced has those whose containers may answer requests but reach
	// nothing themselves.
	stopped, silenced map[string]*fsm.Block
	page              hostapi.Suspension // for visitors of apps whose block is a redirect
	ofAccount         map[string][]*App  // sorted by name

	releases     map[string]*Release   // by app
	versions     map[string][]*Release // earlier releases by app, the newest first
	web          Web
	domains      map[string]*Domain   // by name
	domainsOf    map[string][]*Domain // by app, sorted by name
	certificates map[string]*Certificate

	tasks      map[string][]*appTask // by app, oldest first
	volumes    map[string]*volume    // by app
	taskPlaces map[string][]*Place   // by app

	ended        map[string]*App    // stopped apps, by name
	kept         map[string]*volume // by place
	legalHold    map[string]bool    // by the account of a kept volume
	keepsVolumes bool               // no node can have a build that would delete kept volumes

	linkKeys   map[string]hostapi.Key // by linkID
	linkedVMs  map[string]bool        // by id
	endedLinks map[string]bool        // has every link by linkID; true if its VM was sold or deleted

	nodes     []string       // host:port that hosts can call
	pins      []hostapi.Hash // of the fleet's authorities, by which hosts recognize nodes
	forbidden []netip.Prefix // the nodes' own public addresses, which containers must not reach

	next chan struct{} // closed once there is a newer catalog
}

func readCatalog(v *fsm.View) *catalog {
	c := &catalog{
		hosts: map[string]*Host{}, apps: map[string]*App{}, places: map[string]*Place{},
		onHost: map[string][]*Place{}, ofApp: map[string][]*Place{}, taskPlaces: map[string][]*Place{},
		holder: map[hostapi.Key]string{}, stopped: map[string]*fsm.Block{}, silenced: map[string]*fsm.Block{}, next: make(chan struct{}),
		releases: map[string]*Release{}, versions: map[string][]*Release{}, ofAccount: map[string][]*App{},
	}
	for o, h := range feature.Objects[Host](v, kindHost) {
		h.ID, h.revision = o.ID, o.Revision
		c.hosts[h.ID] = &h
	}
	for o, a := range feature.Objects[App](v, kindApp) {
		a.ID, a.revision, a.changed = o.ID, o.Revision, o.ChangedAt
		c.apps[a.ID], c.ofAccount[a.Account] = &a, append(c.ofAccount[a.Account], &a)
		c.readBlocks(v, a.Account)
	}
	for o, r := range feature.Objects[Release](v, kindRelease) {
		c.releases[o.ID] = &r
	}
	for o, r := range feature.Objects[Release](v, kindVersion) {
		app, _, _ := strings.Cut(o.ID, ".")
		c.versions[app] = append(c.versions[app], &r)
	}
	for _, earlier := range c.versions {
		slices.SortFunc(earlier, func(a, b *Release) int { return b.Version - a.Version })
	}
	c.readEnded(v)
	c.readVolumes(v)
	settings := v.Settings()
	c.page = hostapi.Suspension{Title: cmp.Or(settings.RedirectTitle, "Suspended"), Text: settings.RedirectText, Link: settings.RedirectLink}
	for o, p := range feature.Objects[Place](v, kindPlace) {
		p.ID, p.revision, p.changed = o.ID, o.Revision, o.ChangedAt
		p.kept = c.kept[p.ID] != nil
		c.add(&p)
	}
	c.readWeb(v)
	c.readLinks(v)
	c.readTasks(v)
	return c
}

func (c *catalog) add(p *Place) {
	c.places[p.ID] = p
	c.onHost[p.Host] = append(c.onHost[p.Host], p)
	if p.Once {
		c.taskPlaces[p.App] = append(c.taskPlaces[p.App], p)
	} else if !p.kept {
		c.ofApp[p.App] = append(c.ofApp[p.App], p)
	}
	if p.Key != (hostapi.Key{}) {
		c.holder[p.Key] = p.ID
	}
}

// readBlocks finds out what the blocks on an account mean for its apps. Only blocks that cut off matter. The others apply to addresses of
// VMs, which apps do not have.
func (c *catalog) readBlocks(v *fsm.View, account string) {
	if account == "" || v.WatchOnly() {
		return
	}
	for b := range v.ActiveOn(fsm.Target{Account: account}) {
		switch {
		case !b.Kind.CutsOff():
		case b.Direction == fsm.Out:
			c.silenced[account] = b
		case c.stopped[account] == nil || b.Kind != fsm.Redirect: // as for VMs, a page is shown only if no other block drops
			c.stopped[account] = b
		}
	}
}

// endpoints says where hosts reach the nodes.
type endpoints struct {
	Addresses []string // host:port; if empty, the nodes' own addresses
	Port      string   // of the listener for hosts; if empty, that of each node's API
}

// readNodes adds what hosts are told about the nodes.
func (c *catalog) readNodes(v *fsm.View, at endpoints) {
	c.nodes = at.Addresses
	for n := range v.Members() {
		for _, a := range n.Addresses {
			if a.IsGlobalUnicast() && !a.IsPrivate() {
				c.forbidden = append(c.forbidden, netip.PrefixFrom(a, a.BitLen()))
			}
		}
		if len(at.Addresses) > 0 {
			continue
		}
		host, port, err := net.SplitHostPort(n.API)
		if at.Port != "" {
			port = at.Port
			if err != nil || loopback(host) { // a loopback address of the API is of no use to hosts
				host, _, err = net.SplitHostPort(n.Address)
			}
		}
		if err != nil {
			continue
		}
		c.nodes = append(c.nodes, net.JoinHostPort(host, port))
	}
	fleet, formed := v.Fleet()
	if !formed {
		return
	}
	for _, ca := range fleet.CAs {
		if authority, err := x509.ParseCertificate(ca.Certificate); err == nil { // never fails: the fleet made the certificate
			c.pins = append(c.pins, hostapi.PinOf(authority))
		}
	}
}

func loopback(host string) bool {
	a, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && a.IsLoopback()
}

// maxNodes is the largest number of nodes that a host is told to call.
const maxNodes = 6

// nodesFor returns the nodes that a host calls. This spreads hosts over the nodes of a large fleet. A host keeps as many of its nodes as
// possible when nodes come and go.
func (c *catalog) nodesFor(host string) []string {
	nodes := slices.Clone(c.nodes)
	slices.SortFunc(nodes, func(a, b string) int { return strings.Compare(filestore.Rank(host, a), filestore.Rank(host, b)) })
	return nodes[:min(len(nodes), maxNodes)]
}

// catalogCache keeps the catalog of this node up to date.
type catalogCache struct {
	node feature.Node
	at   endpoints
	cur  atomic.Pointer[catalog]
	seen atomic.Uint64 // log index at which cur matches the state; cur may match at later ones, too
}

// newCatalogCache returns a cache that Run keeps up to date.
func newCatalogCache(n feature.Node, at endpoints) *catalogCache {
	return &catalogCache{node: n, at: at}
}

// index returns a log index at which the catalog matches the state.
func (k *catalogCache) index() uint64 { return k.seen.Load() }

func (k *catalogCache) read(v *fsm.View) *catalog {
	c := readCatalog(v)
	c.readNodes(v, k.at)
	return c
}

// now returns the present catalog.
func (k *catalogCache) now() *catalog {
	if k.cur.Load() == nil { // Run has not begun
		k.cur.CompareAndSwap(nil, k.read(k.node.View()))
	}
	return k.cur.Load()
}

func (k *catalogCache) set(v *fsm.View) {
	old := k.cur.Swap(k.read(v))
	if old != nil {
		close(old.next)
	}
}

// Run follows the replicated state.
func (k *catalogCache) Run(ctx context.Context) error {
	v := k.node.View()
	changes := k.node.Watch(v.Index())
	k.set(v)
	k.seen.Store(v.Index())
	for {
		v, events, err := changes.Next(ctx)
		switch {
		case errors.Is(err, fsm.ErrCompacted), err == nil && slices.ContainsFunc(events, k.now().concerns):
			k.set(v)
		case err != nil:
			return nil //nolint:nilerr // the agent ends
		}
		k.seen.Store(v.Index())
	}
}

// concerns reports whether an event changes the catalog.
func (c *catalog) concerns(e *fsm.Event) bool {
	if e.Object != nil {
		kinds := []string{kindHost, kindApp, kindPlace, kindWeb, kindDomain, kindCertificate, kindRelease, kindVersion, kindLinkKey,
			kindTask, kindVolume, kindEnded, fsm.ObjectPassive}
		return slices.Contains(kinds, e.Object.Kind)
	}
	if e.VM != nil && c.linkedVMs[e.VM.ID] {
		return true
	}
	return e.Block != nil && e.Block.Target.Account != "" || e.Node != nil || e.Fleet != nil || e.Settings != nil
}
