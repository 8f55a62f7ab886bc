package state

import (
	"net/netip"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/fsm"
)

// The limits of links.
const (
	MaxLinks     = 8   // of an app
	MaxLinkPorts = 16  // of a link
	FirstLinkAt  = 240 // in the app's network
)

// Connection lets an app reach TCP ports of a VM or a worker of its account.
type Connection struct {
	Name    string     `json:"name"` // the host name in the app's containers
	VM      string     `json:"vm"`
	Address netip.Addr `json:"address"` // of the VM
	Ports   []uint16   `json:"ports"`
	Slot    int        `json:"slot"` // unique in the app; see App.Alias
	// Worker is the name of an app, in place of VM and Address.
	Worker string `json:"worker,omitempty"`
}

// ConnectionKey is the public key of a link's tunnel on the VM's node.
type ConnectionKey struct {
	Key hostapi.Key `json:"key"`
}

// ConnectionID identifies a link in the whole fleet.
func ConnectionID(a *App, l Connection) string { return a.ID + "." + l.Name }

// Alias returns the address at which the app's containers reach a linked VM or worker.
func (a *App) Alias(l Connection) netip.Addr { return HostIn(a.Network, FirstLinkAt+l.Slot) }

// LinkedVM returns the VM of a link, or nil unless it certainly belongs to the app's account.
func LinkedVM(v *fsm.View, a *App, l Connection) *fsm.VM {
	if vm, known := v.VM(l.VM); known && l.Worker == "" && a.Account != "" && vm.ConfirmedOwner() == a.Account {
		return vm
	}
	return nil
}

// LinkedWorkers returns the names of the workers to which an app is linked.
func (a *App) LinkedWorkers() (names []string) {
	for _, l := range a.Links {
		if l.Worker != "" {
			names = append(names, l.Worker)
		}
	}
	return names
}

// LinkedWorker returns the worker of a link, or nil unless the app's account has a worker with that name now.
func (c *Catalog) LinkedWorker(a *App, l Connection) *App {
	if worker := c.Apps[l.Worker]; worker != nil && worker.Worker && a.Account != "" && worker.Account == a.Account {
		return worker
	}
	return nil
}

// WorkerPolicy returns what the blocks on an app's account let pass its link to a worker.
func (c *Catalog) WorkerPolicy(a *App, l Connection) ConnectionPolicy {
	policy := NewConnectionPolicy(l.Ports)
	for _, b := range c.blocks[a.Account] {
		policy.Apply(b)
	}
	return policy
}

// FrontOn returns an app's front on a host, or nil.
func (c *Catalog) FrontOn(a *App, host string) *Placement {
	for _, p := range c.OfApp[a.ID] {
		if p.Front && p.Host == host && !a.Disowns(p) {
			return p
		}
	}
	return nil
}

// readLinks reads the keys of links, and finds the links that have ended.
func (c *Catalog) readLinks(v *fsm.View) {
	c.LinkKeys, c.LinkedVMs, c.EndedLinks = map[string]hostapi.Key{}, map[string]bool{}, map[string]bool{}
	for o, k := range ConnectionKeys.All(v) {
		c.LinkKeys[o.ID], c.Holder[k.Key] = k.Key, o.ID
	}
	for _, a := range c.AppsWithTunnels() {
		for _, l := range a.Links {
			if l.Worker != "" { // it waits for a worker that was stopped, which may come back with its volume
				continue
			}
			vm, known := v.VM(l.VM)
			c.LinkedVMs[l.VM], c.EndedLinks[ConnectionID(a, l)] = true, !known || a.Account == "" || vm.Owner != a.Account
		}
	}
}
