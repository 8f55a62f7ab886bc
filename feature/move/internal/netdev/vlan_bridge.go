package netdev

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
)

// vlanBridgeForm matches the name of the bridge that Proxmox VE creates when the first guest of a VLAN starts on a node.
var vlanBridgeForm = regexp.MustCompile(`^(.+)v([1-9][0-9]{0,3})$`)

// VLANBridge is such a bridge. A reboot removes it, and Proxmox VE does not create it again for a VM that runs on another node.
type VLANBridge struct {
	Name   string // vmbr0v100
	parent string // vmbr0
	trunk  string // eth0, a port of parent
	uplink string // eth0.100
	vlan   int
}

// MissingVLANBridge returns the bridge of a home if it is missing, and if its recorded uplink proves how it was connected. Bridges with
// several uplinks are left out, because they would form a loop without spanning tree.
func MissingVLANBridge(home state.Home, existing topology.Interfaces) (_ VLANBridge, missing bool) {
	match := vlanBridgeForm.FindStringSubmatch(home.Bridge)
	if match == nil || existing.Has(home.Bridge) {
		return VLANBridge{}, false
	}
	vlan, _ := strconv.Atoi(match[2]) // only digits match
	trunk, tagged := strings.CutSuffix(home.Wiring, "."+match[2])
	b := VLANBridge{Name: home.Bridge, parent: match[1], trunk: trunk, uplink: home.Wiring, vlan: vlan}
	return b, tagged && existing.HasPlace(b.parent) && existing.Master(trunk) == b.parent && existing.Named[b.uplink].Master == 0
}

// MakeVLANBridge creates the bridge and its uplink. They are never removed, because Proxmox VE uses them for its next guest of the VLAN.
func (k Kernel) MakeVLANBridge(b VLANBridge) error {
	uplink, err := k.vlanUplink(b)
	if err != nil {
		return fmt.Errorf("uplink %s of %s: %w", b.uplink, b.Name, err)
	}
	bridge := &netlink.Bridge{LinkAttrs: netlink.NewLinkAttrs(), MulticastSnooping: new(false)}
	bridge.Name = b.Name
	if err := k.LinkAdd(bridge); errors.Is(err, unix.EEXIST) {
		return nil // made a moment ago, for another link or by Proxmox VE
	} else if err != nil {
		return fmt.Errorf("make %s: %w", b.Name, err)
	}
	// The low MTU turns IPv6 off. Before Proxmox VE connects a guest, it sets the MTU and turns IPv6 off by a sysctl.
	err = errors.Join(k.LinkSetMTU(bridge, bridgeMTU), k.LinkSetMaster(uplink, bridge))
	if err == nil {
		err = errors.Join(k.LinkSetUp(uplink), k.LinkSetUp(bridge))
	}
	if err != nil {
		return fmt.Errorf("connect %s: %w", b.Name, errors.Join(err, k.LinkDel(bridge))) // the next round starts anew
	}
	return nil
}

// vlanUplink returns the VLAN interface of a bridge, and creates it if it is missing.
func (k Kernel) vlanUplink(b VLANBridge) (netlink.Link, error) {
	if uplink, err := k.LinkByName(b.uplink); err == nil {
		addresses, err := k.Addresses(b.uplink)
		if err == nil && len(addresses) > 0 {
			err = errors.New("the node has an address on it, which a bridge would cut off")
		}
		return uplink, err
	}
	trunk, err := k.LinkByName(b.trunk)
	if err != nil {
		return nil, err
	}
	uplink := &netlink.Vlan{LinkAttrs: netlink.NewLinkAttrs(), VlanId: b.vlan}
	uplink.Name, uplink.ParentIndex = b.uplink, trunk.Attrs().Index
	if err := k.LinkAdd(uplink); err != nil {
		return nil, err
	}
	return uplink, k.disableAutoconf(uplink)
}
