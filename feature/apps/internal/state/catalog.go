package state

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/fsm"
)

// Catalog is what the replicated state says about apps at one log index, decoded and indexed. It is not changed afterwards.
type Catalog struct {
	Hosts  map[string]*Host
	Apps   map[string]*App
	Places map[string]*Place
	OnHost map[string][]*Place
	OfApp  map[string][]*Place    // without those of tasks and kept volumes
	Holder map[hostapi.Key]string // id of the place by the public key of its tunnel
	// Stopped has the accounts whose apps must not run, with the block. silenced has those whose containers may answer requests but reach
	// nothing themselves.
	Stopped, Silenced map[string]*fsm.Block
	Page              hostapi.Suspension // for visitors of apps whose block is a redirect
	OfAccount         map[string][]*App  // sorted by name

	Releases     map[string]*Release   // by app
	Versions     map[string][]*Release // earlier releases by app, the newest first
	Web          Web
	Domains      map[string]*Domain   // by name
	DomainsOf    map[string][]*Domain // by app, sorted by name
	Certificates map[string]*Certificate

	Tasks      map[string][]*AppTask // by app, oldest first
	Volumes    map[string]*Volume    // by app
	TaskPlaces map[string][]*Place   // by app

	Ended        map[string]*App    // stopped apps, by name
	Kept         map[string]*Volume // by place
	LegalHold    map[string]bool    // by the account of a kept volume
	KeepsVolumes bool               // no node can have a build that would delete kept volumes

	LinkKeys   map[string]hostapi.Key // by LinkID
	LinkedVMs  map[string]bool        // by id
	EndedLinks map[string]bool        // has every link by LinkID; true if its VM was sold or deleted

	Nodes     []string       // host:port that hosts can call
	Pins      []hostapi.Hash // of the fleet's authorities, by which hosts recognize nodes
	Forbidden []netip.Prefix // the nodes' own public addresses, which containers must not reach

	Next chan struct{} // closed once there is a newer catalog
}

// ReadAll returns the catalog of the whole fleet.
func ReadAll(v *fsm.View) *Catalog {
	c := &Catalog{
		Hosts: map[string]*Host{}, Apps: map[string]*App{}, Places: map[string]*Place{},
		OnHost: map[string][]*Place{}, OfApp: map[string][]*Place{}, TaskPlaces: map[string][]*Place{},
		Holder: map[hostapi.Key]string{}, Stopped: map[string]*fsm.Block{}, Silenced: map[string]*fsm.Block{}, Next: make(chan struct{}),
		Releases: map[string]*Release{}, Versions: map[string][]*Release{}, OfAccount: map[string][]*App{},
	}
	for o, h := range Hosts.All(v) {
		h.ID, h.Stored = o.ID, o
		c.Hosts[h.ID] = &h
	}
	for o, a := range Apps.All(v) {
		a.ID, a.Stored = o.ID, o
		c.Apps[a.ID], c.OfAccount[a.Account] = &a, append(c.OfAccount[a.Account], &a)
		c.readBlocks(v, a.Account)
	}
	for o, r := range Releases.All(v) {
		c.Releases[o.ID] = &r
	}
	for o, r := range Versions.All(v) {
		app, _, _ := strings.Cut(o.ID, ".")
		c.Versions[app] = append(c.Versions[app], &r)
	}
	for _, earlier := range c.Versions {
		slices.SortFunc(earlier, func(a, b *Release) int { return b.Version - a.Version })
	}
	c.readEnded(v)
	c.readVolumes(v)
	settings := v.Settings()
	c.Page = hostapi.Suspension{Title: cmp.Or(settings.RedirectTitle, "Suspended"), Text: settings.RedirectText, Link: settings.RedirectLink}
	for o, p := range Places.All(v) {
		p.ID, p.Stored = o.ID, o
		p.Kept = c.Kept[p.ID] != nil
		c.Add(&p)
	}
	c.readWeb(v)
	c.readLinks(v)
	c.readTasks(v)
	return c
}

// Add adds a place to the catalog and its indexes.
func (c *Catalog) Add(p *Place) {
	c.Places[p.ID] = p
	c.OnHost[p.Host] = append(c.OnHost[p.Host], p)
	if p.Once {
		c.TaskPlaces[p.App] = append(c.TaskPlaces[p.App], p)
	} else if !p.Kept {
		c.OfApp[p.App] = append(c.OfApp[p.App], p)
	}
	if p.Key != (hostapi.Key{}) {
		c.Holder[p.Key] = p.ID
	}
}

// readBlocks finds out what the blocks on an account mean for its apps. Only blocks that cut off matter. The others apply to addresses of
// VMs, which apps do not have.
func (c *Catalog) readBlocks(v *fsm.View, account string) {
	if account == "" || v.WatchOnly() {
		return
	}
	for b := range v.ActiveOn(fsm.Target{Account: account}) {
		switch {
		case !b.Kind.CutsOff():
		case b.Direction == fsm.Out:
			c.Silenced[account] = b
		case c.Stopped[account] == nil || b.Kind != fsm.Redirect: // as for VMs, a page is shown only if no other block drops
			c.Stopped[account] = b
		}
	}
}
