// Package links watches this node's network interfaces for what the enforcement of blocks needs to know about them.
package links

import (
	"context"
	"maps"
	"strings"
	"time"

	"github.com/palisade/palisade/enforce/canary"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/util/loop"
)

// Bridges keeps track of the ports of this node's bridges. The kernel needs them to answer in the name of a blocked guest.
type Bridges struct {
	links *links.Monitor
	set   func(map[string]fsm.MAC)
	news  chan struct{}
}

// gatherTime is how long changes are gathered before they are processed together. A guest that starts causes several.
const gatherTime = 20 * time.Millisecond

// NewBridges returns a Bridges that is not running yet. set receives the result of bridgePorts.
func NewBridges(monitor *links.Monitor, set func(map[string]fsm.MAC)) *Bridges {
	b := &Bridges{links: monitor, set: set, news: make(chan struct{}, 1)}
	monitor.Subscribe(func(changes []links.Change) {
		for _, c := range changes {
			if c.Before.MasterKind == "bridge" || c.Now.MasterKind == "bridge" || c.Now.Kind == "bridge" {
				loop.Wake(b.news)
				return
			}
		}
	})
	return b
}

// Run calls set once the interfaces are known, and again whenever the ports have changed, until ctx ends.
func (b *Bridges) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-b.links.Listed():
	}
	var known map[string]fsm.MAC
	for {
		if ports := bridgePorts(b.links.All()); known == nil || !maps.Equal(ports, known) {
			known = ports
			b.set(ports)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-b.news:
		}
		if !loop.Sleep(ctx, gatherTime) {
			return nil
		}
	}
}

// bridgePorts returns the ports of all bridges by name, each with the MAC address at which the guests on it reach this node. That is the
// address of the port's bridge. The firewall bridge that Proxmox VE creates for a guest has none, so its ports get the address of the
// bridge behind it.
func bridgePorts(all []links.Link) map[string]fsm.MAC {
	macs, masters := make(map[int]fsm.MAC), make(map[string]int)
	for _, l := range all {
		masters[l.Name] = l.Master
		if l.Kind == "bridge" && l.MAC != (fsm.MAC{}) {
			macs[l.Index] = l.MAC
		}
	}
	for _, l := range all {
		guest, found := strings.CutPrefix(l.Name, "fwbr") // fwbr100i0 has fwln100i0, whose other end is fwpr100p0
		if behind, ok := macs[masters["fwpr"+strings.Replace(guest, "i", "p", 1)]]; found && ok {
			macs[l.Index] = behind
		}
	}
	ports := make(map[string]fsm.MAC)
	for _, l := range all {
		if mac, ok := macs[l.Master]; ok && !canary.Ours(l.Name) {
			ports[l.Name] = mac
		}
	}
	return ports
}
