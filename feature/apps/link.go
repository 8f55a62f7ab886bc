package apps

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/vmport"
	"github.com/palisade/palisade/fsm"
)

// kindLinkKey is the kind of the objects with a linkKey, see linkID.
const kindLinkKey = "app_link_key"

const (
	maxLinks     = 8   // of an app
	maxLinkPorts = 16  // of a link
	firstLinkAt  = 240 // in the app's network
	// The rate limits of a link, per second and direction. The agent of the VM's node handles every packet.
	linkBits, linkPackets = 100_000_000, 20_000
)

// vmLink lets an app reach TCP ports of a VM of its account.
type vmLink struct {
	Name    string     `json:"name"` // the host name in the app's containers
	VM      string     `json:"vm"`
	Address netip.Addr `json:"address"` // of the VM
	Ports   []uint16   `json:"ports"`
	Slot    int        `json:"slot"` // unique in the app; see alias
}

// linkKey is the public key of a link's tunnel on the VM's node.
type linkKey struct {
	Key hostapi.Key `json:"key"`
}

func linkID(a *App, l vmLink) string { return a.ID + "." + l.Name }

// alias returns the address at which the app's containers reach a linked VM.
func (a *App) alias(l vmLink) netip.Addr { return hostIn(a.Network, firstLinkAt+l.Slot) }

// linkedVM returns the VM of a link, or nil if it does not belong to the app's account any more.
func linkedVM(v *fsm.View, a *App, l vmLink) *fsm.VM {
	if vm, known := v.VM(l.VM); known && a.Account != "" && vm.Owner == a.Account {
		return vm
	}
	return nil
}

// readLinks reads the keys of links, and finds the links that have ended.
func (c *catalog) readLinks(v *fsm.View) {
	c.linkKeys, c.linkedVMs, c.endedLinks = map[string]hostapi.Key{}, map[string]bool{}, map[string]bool{}
	for o, k := range feature.Objects[linkKey](v, kindLinkKey) {
		c.linkKeys[o.ID], c.holder[k.Key] = k.Key, o.ID
	}
	for _, a := range c.appsWithTunnels() {
		for _, l := range a.Links {
			c.linkedVMs[l.VM], c.endedLinks[linkID(a, l)] = true, linkedVM(v, a, l) == nil
		}
	}
}

// lastingLinks returns the links of an app whose VMs still belong to its account.
func (p *plan) lastingLinks(a *App) []vmLink {
	return slices.DeleteFunc(slices.Clone(a.Links), func(l vmLink) bool { return p.endedLinks[linkID(a, l)] })
}

// forgetLinkKeys deletes the keys of links that were removed.
func (p *plan) forgetLinkKeys() {
	for id := range p.linkKeys {
		if _, exists := p.endedLinks[id]; !exists {
			p.ops[id] = []fsm.Op{fsm.DeleteObject{Kind: kindLinkKey, ID: id}}
		}
	}
}

// linkPeers returns the links of an app as its fronts see them.
func (c *catalog) linkPeers(a *App) (peers []hostapi.LinkPeer) {
	for _, l := range a.Links {
		if key, known := c.linkKeys[linkID(a, l)]; known {
			peers = append(peers, hostapi.LinkPeer{Key: key, Address: a.alias(l), Ports: l.Ports})
		}
	}
	return peers
}

// linkNames returns the host names that an app's containers have for its links.
func (a *App) linkNames() map[string]netip.Addr {
	names := map[string]netip.Addr{}
	for _, l := range a.Links {
		names[l.Name] = a.alias(l)
	}
	return names
}

// linkPolicy returns what may pass a link at the time now, and when a planned block changes that; zero for never. The packets of a link
// bypass the kernel's rules, so blocks are enforced here. As in the kernel, a planned block starts without waiting for the leader.
func linkPolicy(v *fsm.View, a *App, l vmLink, now time.Time) (p vmport.Policy, until time.Time) {
	most := fsm.Rate{Bits: linkBits, Packets: linkPackets}
	p = vmport.Policy{In: most, Out: most}
	vm := linkedVM(v, a, l)
	if vm == nil {
		return p, until
	}
	p.Ports = slices.Clone(l.Ports)
	if v.WatchOnly() {
		return p, until
	}
	for b := range v.ActiveOn(fsm.Target{Account: a.Account}) { // it stops the app even if the VM is protected
		if b.Kind.CutsOff() {
			applyBlock(&p, b)
		}
	}
	for _, e := range v.Restriction(vm).Effects {
		if e.Addresses == nil || slices.ContainsFunc(e.Addresses, func(p netip.Prefix) bool { return p.Contains(l.Address) }) {
			applyBlock(&p, e.Block)
		}
	}
	for _, b := range v.Planned(fsm.Target{VM: vm.ID}, []*fsm.VM{vm}) { // the earliest first
		if b.StartsAt.After(now) {
			return p, b.StartsAt
		}
		if !b.Target.Prefix.IsValid() || b.Target.Prefix.Contains(l.Address) {
			applyBlock(&p, b)
		}
	}
	return p, until
}

// applyBlock applies a block on the VM to the policy of a link.
func applyBlock(p *vmport.Policy, b *fsm.Block) {
	switch {
	case b.Kind.CutsOff(): // TCP needs both directions
		p.Ports = nil
	case b.PublicOnly: // a link is private traffic
	case b.Kind == fsm.Ports && b.Direction != fsm.Out:
		p.Ports = slices.DeleteFunc(p.Ports, func(port uint16) bool {
			return slices.ContainsFunc(b.Ports, func(r fsm.PortRange) bool {
				return r.Protocol == unix.IPPROTO_TCP && (r.Last == 0 || r.First <= port && port <= r.Last)
			})
		})
	case b.Kind == fsm.Limit:
		for spared, r := range map[fsm.Direction]*fsm.Rate{fsm.Out: &p.In, fsm.In: &p.Out} {
			if b.Direction != spared {
				r.Bits, r.Packets = min(r.Bits, cmp.Or(b.Rate.Bits, r.Bits)), min(r.Packets, cmp.Or(b.Rate.Packets, r.Packets))
			}
		}
	}
}
