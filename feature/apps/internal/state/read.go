package state

import (
	"iter"
	"maps"
	"slices"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/state/objects"
)

// ReadAll returns the catalog of the whole fleet. It copies every object, so it is only for loops and for lists of everything.
func ReadAll(v *fsm.View) *Catalog {
	c := newCatalog(v)
	c.readApps(v, func(kind *objects.Info, _ *objects.Index) iter.Seq[*fsm.Object] { return kind.Objects(v) })
	c.addHosts(Hosts.Objects(v))
	c.addCertificates(Certificates.Objects(v))
	c.readExecs(v)
	c.readFileParts(v)
	c.readLinks(v)
	return c
}

// ReadApps returns a catalog with all that is stored under the names of some apps, running or stopped, whatever its account. It also has
// their hosts and certificates, and all fronts. It lacks the keys of links, and other apps' places on these hosts, so it can't be used
// for plans or assignments.
func ReadApps(v *fsm.View, names ...string) *Catalog {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	c := newCatalog(v)
	c.readApps(v, func(kind *objects.Info, byApp *objects.Index) iter.Seq[*fsm.Object] {
		if byApp == nil {
			return withIDs(v, kind, names)
		}
		var found []*fsm.Object
		for _, name := range names {
			found = slices.AppendSeq(found, byApp.Objects(v, name))
		}
		return slices.Values(found)
	})
	c.addHosts(withIDs(v, &Hosts.Info, slices.Collect(maps.Keys(c.OnHost))))
	c.addHosts(hostsByRole.Objects(v, EntryHost))
	c.addCertificates(withIDs(v, &Certificates.Info, c.HostNames()))
	return c
}

// ReadAccount is ReadApps for the apps, stopped apps and kept volumes of an account.
func ReadAccount(v *fsm.View, account string) *Catalog {
	var names []string
	for _, kind := range []*objects.Kind[App]{Apps, EndedApps} {
		for o := range kind.OfAccount(v, account) {
			names = append(names, o.ID)
		}
	}
	for _, volume := range Volumes.Each(Volumes.OfAccount(v, account)) {
		names = append(names, volume.Kept.App)
	}
	return ReadApps(v, names...)
}

// ReadHost is ReadApps for the apps that have a place on a host.
func ReadHost(v *fsm.View, host string) *Catalog {
	var names []string
	for _, p := range Placements.Each(placesByHost.Objects(v, host)) {
		names = append(names, p.App)
	}
	return ReadApps(v, names...)
}

func withIDs(v *fsm.View, kind *objects.Info, ids []string) iter.Seq[*fsm.Object] {
	return func(yield func(*fsm.Object) bool) {
		for _, id := range ids {
			if o, exists := kind.Object(v, id); exists && !yield(o) {
				return
			}
		}
	}
}

func newCatalog(v *fsm.View) *Catalog {
	c := &Catalog{
		Hosts: map[string]*Host{}, Apps: map[string]*App{}, Ended: map[string]*App{}, OfAccount: map[string][]*App{},
		Places: map[string]*Placement{}, OnHost: map[string][]*Placement{}, OfApp: map[string][]*Placement{}, Holder: map[hostapi.Key]string{},
		Stopped: map[string]*fsm.Block{}, Silenced: map[string]*fsm.Block{}, blocks: map[string][]*fsm.Block{},
		Releases: map[string]*Release{}, Versions: map[string][]*Release{},
		Domains: map[string]*Domain{}, DomainsOf: map[string][]*Domain{}, Certificates: map[string]*Certificate{},
		Tasks: map[string][]*AppTask{}, TaskPlaces: map[string][]*Placement{},
		Volumes: map[string]*Volume{}, Kept: map[string]*Volume{}, LegalHold: map[string]bool{},
		Pages: map[string]hostapi.Suspension{}, Next: make(chan struct{}),
	}
	c.Web, _ = WebSettings.Get(v, WebID)
	return c
}

// selector returns the objects of a kind that a catalog is to have. byApp is nil if the ids of the kind are the names of apps.
type selector func(kind *objects.Info, byApp *objects.Index) iter.Seq[*fsm.Object]

func (c *Catalog) readApps(v *fsm.View, selected selector) {
	for o, a := range Apps.Each(selected(&Apps.Info, nil)) {
		a.ID, a.Stored = o.ID, o
		c.Apps[a.ID], c.OfAccount[a.Account] = &a, append(c.OfAccount[a.Account], &a)
		c.readBlocks(v, a.Account)
	}
	for o, a := range EndedApps.Each(selected(&EndedApps.Info, nil)) {
		a.ID, a.Stored = o.ID, o
		c.Ended[a.ID] = &a
		c.readBlocks(v, a.Account)
	}
	for o, d := range Domains.Each(selected(&Domains.Info, domainsByApp)) {
		d.Name, d.Stored = o.ID, o
		c.Domains[d.Name], c.DomainsOf[d.App] = &d, append(c.DomainsOf[d.App], &d)
	}
	c.readReleases(selected)
	c.readTasks(selected)
	c.readVolumes(v, selected)
	for o, p := range Placements.Each(selected(&Placements.Info, placesByApp)) {
		p.ID, p.Stored, p.Kept = o.ID, o, c.Kept[o.ID] != nil
		c.Add(&p)
	}
}

func (c *Catalog) readReleases(selected selector) {
	for o, r := range Releases.Each(selected(&Releases.Info, nil)) {
		c.Releases[o.ID] = &r
	}
	for o, r := range Versions.Each(selected(&Versions.Info, versionsByApp)) {
		app := appOfVersion(o.ID)
		c.Versions[app] = append(c.Versions[app], &r)
	}
	for _, earlier := range c.Versions {
		slices.SortFunc(earlier, func(a, b *Release) int { return b.Version - a.Version })
	}
}

func (c *Catalog) readTasks(selected selector) {
	for o, t := range Tasks.Each(selected(&Tasks.Info, tasksByApp)) {
		t.Stored = o
		c.Tasks[t.App] = append(c.Tasks[t.App], &t)
	}
	for _, tasks := range c.Tasks {
		slices.SortStableFunc(tasks, func(a, b *AppTask) int { return a.Asked.Compare(b.Asked) })
	}
}

func (c *Catalog) readVolumes(view *fsm.View, selected selector) {
	for o, v := range Volumes.Each(selected(&Volumes.Info, volumesByApp)) {
		v.Stored = o
		if v.isKept() {
			c.Kept[v.Place], c.LegalHold[v.Kept.Account] = &v, UnderLegalHold(view, v.Kept.Account)
		} else {
			c.Volumes[o.ID] = &v
		}
	}
}

func (c *Catalog) addHosts(stored iter.Seq[*fsm.Object]) {
	for o, h := range Hosts.Each(stored) {
		h.ID, h.Stored = o.ID, o
		c.Hosts[h.ID] = &h
	}
}

func (c *Catalog) addCertificates(stored iter.Seq[*fsm.Object]) {
	for o, certificate := range Certificates.Each(stored) {
		certificate.Name, certificate.Stored = o.ID, o
		c.Certificates[certificate.Name] = &certificate
	}
}

// readBlocks finds out what the blocks on an account mean for its apps. Blocks that do not cut off apply only to their links.
func (c *Catalog) readBlocks(v *fsm.View, account string) {
	if account == "" || v.WatchOnly() {
		return
	}
	c.blocks[account] = slices.Collect(v.ActiveOn(fsm.Target{Account: account}))
	for _, b := range c.blocks[account] {
		switch {
		case !b.CutsOff():
		case b.Direction == fsm.Out:
			c.Silenced[account] = b
		case c.Stopped[account] == nil || !b.ShowsPage(): // as for VMs, a page is shown only if no other block drops
			c.Stopped[account] = b
		}
	}
	if b := c.Stopped[account]; b != nil && b.ShowsPage() {
		c.Pages[account] = hostapi.Suspension(language.SuspensionFor(v, account, b.Reason))
	}
}
