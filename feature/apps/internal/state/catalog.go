package state

import (
	"net/netip"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/fsm"
)

// Catalog is what the replicated state says about apps at one log index, joined and indexed. It has either the whole fleet (ReadAll)
// or some apps (ReadApps). Whoever has read a catalog may change it, but the one from a Cache is shared.
type Catalog struct {
	Hosts  map[string]*Host
	Apps   map[string]*App
	Places map[string]*Placement
	OnHost map[string][]*Placement
	OfApp  map[string][]*Placement // without those of tasks and kept volumes
	Holder map[hostapi.Key]string  // id of the place by the public key of its tunnel
	// Stopped has the accounts whose apps must not run, with the block. Silenced has those whose containers may answer requests but reach
	// nothing themselves.
	Stopped, Silenced map[string]*fsm.Block
	Pages             map[string]hostapi.Suspension // by account, if its block is a redirect
	OfAccount         map[string][]*App             // sorted by name

	Releases     map[string]*Release   // by app
	Versions     map[string][]*Release // earlier releases by app, the newest first
	Web          Web
	Domains      map[string]*Domain   // by name
	DomainsOf    map[string][]*Domain // by app, sorted by name
	Certificates map[string]*Certificate

	Tasks      map[string][]*AppTask   // by app, oldest first
	Volumes    map[string]*Volume      // by app
	Execs      map[string][]*Exec      // by place; only from ReadAll
	TaskPlaces map[string][]*Placement // by app
	FileParts  map[string][]byte       // by id; only from ReadAll

	Ended     map[string]*App    // stopped apps, by name
	Kept      map[string]*Volume // by place
	LegalHold map[string]bool    // by the account of a kept volume

	LinkKeys   map[string]hostapi.Key // by ConnectionID
	LinkedVMs  map[string]bool        // by id
	EndedLinks map[string]bool        // has every link to a VM by ConnectionID; true if the VM was sold or deleted

	blocks map[string][]*fsm.Block // the active ones, by account

	Nodes     []string       // host:port that hosts can call
	Pins      []hostapi.Hash // of the fleet's authorities, by which hosts recognize nodes
	Forbidden []netip.Prefix // the nodes' own public addresses, which containers must not reach

	Next chan struct{} // closed once there is a newer catalog
}

// Add adds a place to the catalog and its indexes.
func (c *Catalog) Add(p *Placement) {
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
