package state

import (
	"net/netip"

	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/fsm"
)

// The limits of links.
const (
	MaxLinks     = 8   // of an app
	MaxLinkPorts = 16  // of a link
	FirstLinkAt  = 240 // in the app's network
)

// VMLink lets an app reach TCP ports of a VM of its account.
type VMLink struct {
	Name    string     `json:"name"` // the host name in the app's containers
	VM      string     `json:"vm"`
	Address netip.Addr `json:"address"` // of the VM
	Ports   []uint16   `json:"ports"`
	Slot    int        `json:"slot"` // unique in the app; see App.Alias
}

// LinkKey is the public key of a link's tunnel on the VM's node.
type LinkKey struct {
	Key hostapi.Key `json:"key"`
}

// LinkID identifies a link in the whole fleet.
func LinkID(a *App, l VMLink) string { return a.ID + "." + l.Name }

// Alias returns the address at which the app's containers reach a linked VM.
func (a *App) Alias(l VMLink) netip.Addr { return HostIn(a.Network, FirstLinkAt+l.Slot) }

// LinkedVM returns the VM of a link, or nil unless it certainly belongs to the app's account.
func LinkedVM(v *fsm.View, a *App, l VMLink) *fsm.VM {
	if vm, known := v.VM(l.VM); known && a.Account != "" && vm.ConfirmedOwner() == a.Account {
		return vm
	}
	return nil
}

// readLinks reads the keys of links, and finds the links that have ended.
func (c *Catalog) readLinks(v *fsm.View) {
	c.LinkKeys, c.LinkedVMs, c.EndedLinks = map[string]hostapi.Key{}, map[string]bool{}, map[string]bool{}
	for o, k := range LinkKeys.All(v) {
		c.LinkKeys[o.ID], c.Holder[k.Key] = k.Key, o.ID
	}
	for _, a := range c.AppsWithTunnels() {
		for _, l := range a.Links {
			vm, known := v.VM(l.VM)
			c.LinkedVMs[l.VM], c.EndedLinks[LinkID(a, l)] = true, !known || a.Account == "" || vm.Owner != a.Account
		}
	}
}
