// Package live tracks what hosts report, which stays in the memory of nodes, and combines it with the replicated state.
package live

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/fanout"
	"github.com/palisade/palisade/internal/node/nodereport"
)

// Contact is what a node knows of a host that calls it. It stays in memory: the load, health and home addresses of hosts are not in the
// replicated state.
type Contact struct {
	Heard time.Time  `json:"heard"` // by the voters' clocks
	From  netip.Addr `json:"from"`  // the address that the host called from: its owner's router, or the host itself
	// Places has the last report about each place of the host, without log lines. It can be wrong or forged, because the host is somebody
	// else's machine.
	Places map[string]hostapi.Place `json:"places,omitempty"`
	Level  int                      `json:"level,omitempty"` // see hostapi.Report
	Terms  hostapi.Terms            `json:"terms,omitzero"`
	// Reported is when the host sent Places. Heard can be later, because not every call has a report.
	Reported time.Time `json:"reported,omitzero"`
	// Since has, for each running place, the time since when it has been healthy without a break.
	Since map[string]time.Time `json:"since,omitempty"`
	// Started has, for each place, the time since when it has reported its present version, and has neither fetched an image
	// nor been paused.
	Started map[string]time.Time `json:"started,omitempty"`
}

// TooOld reports whether the host is known to need an upgrade. Such a host gets nothing new, but can hand over what it has.
func (c Contact) TooOld() bool { return !c.Reported.IsZero() && c.Level < hostapi.MinLevel }

// Next returns the contact after another call of the host. places is nil if the host did not report in this call.
func (c Contact) Next(from netip.Addr, now time.Time, places map[string]hostapi.Place) Contact {
	if places == nil {
		c.Heard, c.From = now, from
		return c
	}
	next := Contact{Heard: now, From: from, Places: places, Level: c.Level, Terms: c.Terms, Reported: now, Since: map[string]time.Time{}}
	next.Started = map[string]time.Time{}
	for id, p := range places {
		if p.State != hostapi.Fetching && p.State != hostapi.Paused {
			next.Started[id] = now
			if started, known := c.Started[id]; known && p.Version == c.Places[id].Version {
				next.Started[id] = started
			}
		}
		if p.State != hostapi.Running || p.Sick {
			continue
		}
		next.Since[id] = now
		since, ran := c.Since[id]
		if ran && p.Version == c.Places[id].Version && p.Crashes <= c.Places[id].Crashes && now.Sub(c.Reported) < SilentAfter {
			next.Since[id] = since // after a silence, another node may have heard of a failure
		}
	}
	return next
}

// SilentAfter is how long a host can be quiet and still get new places.
const SilentAfter = 3 * hostapi.ReportEvery

// Tracker holds the contacts of this node, by host.
type Tracker struct {
	node feature.Node

	lock sync.Mutex
	all  map[string]Contact
}

// NewTracker returns a tracker that has heard from no host yet.
func NewTracker(n feature.Node) *Tracker { return &Tracker{node: n, all: map[string]Contact{}} }

// NoteCall records a call of a host, and tells the leader. places is nil if the host did not report in this call.
func (c *Tracker) NoteCall(host string, from netip.Addr, places map[string]hostapi.Place) {
	c.lock.Lock()
	c.all[host] = c.all[host].Next(from, c.node.Now(), places)
	c.lock.Unlock()
	c.node.Reports.Changed(string(AskContacts))
}

// NoteHost records what a report says about the host itself.
func (c *Tracker) NoteHost(host string, level int, terms hostapi.Terms) {
	c.lock.Lock()
	defer c.lock.Unlock()
	known := c.all[host]
	known.Level, known.Terms = level, terms
	c.all[host] = known
}

// Forget removes hosts that were deleted.
func (c *Tracker) Forget(keep map[string]*state.Host) {
	c.lock.Lock()
	defer c.lock.Unlock()
	maps.DeleteFunc(c.all, func(id string, _ Contact) bool { return keep[id] == nil })
}

// Answer answers AskContacts.
func (c *Tracker) Answer(_ context.Context, q Query) *map[string]Contact {
	c.lock.Lock()
	defer c.lock.Unlock()
	if q.Places == nil {
		return new(maps.Clone(c.all))
	}
	all := map[string]Contact{}
	for host, places := range q.Places {
		if contact, known := c.all[host]; known {
			all[host] = contact.only(places)
		}
	}
	return &all
}

// OtherNodes returns the other members of the fleet, any of which a host may have reported to.
func OtherNodes(n *feature.Node) fanout.Nodes {
	const timeout = 2 * time.Second
	nodes := fanout.Members(n.View(), n.Ask, n.Distance.Call(timeout))
	nodes.IDs = slices.DeleteFunc(nodes.IDs, func(id string) bool { return id == n.ID })
	return nodes
}

// Snapshot asks all nodes what the hosts of a catalog have reported about its places. It is for routes.
func (c *Tracker) Snapshot(ctx context.Context, catalog *state.Catalog) *Snapshot {
	q := queryFor(catalog)
	all := *c.Answer(ctx, q)
	if len(catalog.Hosts) > 0 {
		// The hosts of a silent node soon call another one. Until they do, they are shown as silent themselves.
		answers, _ := fanout.Ask(ctx, OtherNodes(&c.node), AskContacts, q)
		for _, a := range answers {
			newer(all, *a.Answer)
		}
	}
	return &Snapshot{Catalog: catalog, Contacts: all, Now: c.node.Now()}
}

// AnyHost reports whether the fleet has a host.
func AnyHost(view *fsm.View) bool { return state.Hosts.Count(view) > 0 }

// Section returns the part of a node's report to the leader that has its contacts.
func Section() nodereport.Section {
	return nodereport.While(AnyHost, AskContacts.Ask(Query{}))
}

// Reported returns the newest contact of each host from the nodes' reports. It is for the leader's loops.
func (c *Tracker) Reported(ctx context.Context) map[string]Contact {
	entries := c.node.Reports.Latest(ctx, Section())
	all := *c.Answer(ctx, Query{})
	for _, e := range entries {
		if e.Report == nil {
			continue
		}
		if more := AskContacts.Answer(e.Report); more != nil { // also of a silent node, because each contact has its own time
			newer(all, *more)
		}
	}
	return all
}

// newer merges more into all. For each host, it keeps the last call and the last report, which may have gone to different nodes.
func newer(all, more map[string]Contact) {
	for host, c := range more {
		last := all[host]
		if c.Heard.After(last.Heard) {
			last.Heard, last.From = c.Heard, c.From
		}
		if c.Reported.After(last.Reported) {
			last.Reported, last.Places, last.Since, last.Level = c.Reported, c.Places, c.Since, c.Level
			last.Started, last.Terms = c.Started, c.Terms
		}
		all[host] = last
	}
}
