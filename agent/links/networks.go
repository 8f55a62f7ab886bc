package links

import (
	"slices"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
)

// Networks returns the kind of network (fsm.NetworkBridge and so on) of each interface by name, nil if it is not known yet.
func (d *Devices) Networks() map[string]string {
	list, err := d.list()
	if err != nil {
		return nil // Run reports the error
	}
	return d.networks(list)
}

func (d *Devices) networks(list []nft.Device) map[string]string {
	all := d.links.All()
	if len(all) == 0 {
		return nil
	}
	routed, err := d.routes.lookup(all, d.routed)
	if err != nil {
		d.log.Warn("can't find out which VMs are routed; trying again", "err", err)
		return nil
	}
	return networksOf(all, list, routed)
}

// networksOf returns the kind of network that a guest on each interface uses, by the name of the interface. It is "" for an interface with
// neither a master nor a route: every tap begins and ends like that, also a bridged one.
func networksOf(all []links.Link, list []nft.Device, routed map[int]bool) map[string]string {
	paths := make(map[int]nft.Path, len(list))
	for _, d := range list {
		paths[d.Index] = d.Path
	}
	networks := make(map[string]string, len(all))
	for _, l := range all {
		kind := fsm.NetworkUnknown // the kind of an interface whose master is neither a bridge nor a switch nor a VRF
		switch {
		case paths[l.Index] == nft.Macvtap:
			kind = fsm.NetworkMacvtap
		case l.MasterKind == "openvswitch":
			kind = fsm.NetworkOpenVSwitch
		case paths[l.Index] == nft.Read:
			kind = fsm.NetworkUserspace
		case l.MasterKind == "bridge":
			kind = fsm.NetworkBridge
		case routed[l.Index], l.MasterKind == "vrf":
			kind = fsm.NetworkRouted
		case l.Master == 0:
			kind = ""
		}
		networks[l.Name] = kind
	}
	return networks
}

// list returns the devices, ordered by index.
func (d *Devices) list() ([]nft.Device, error) {
	all := d.links.All()
	read, err := d.read()
	if err != nil {
		return nil, err
	}
	var routed map[int]bool
	if slices.ContainsFunc(all, func(l links.Link) bool { return read[l.Index] && standalone(l) }) {
		if routed, err = d.routed(); err != nil {
			return nil, err
		}
	}
	return deviceList(all, read, routed), nil
}

// standalone reports whether an interface has no master in the kernel, so that a switch in user space may own it.
func standalone(l links.Link) bool {
	return l.Master == 0 && l.Flags&unix.IFF_LOOPBACK == 0 && l.Kind != "macvtap" && l.Kind != "bridge"
}

// deviceList selects the devices. A tap without a master is a port of a switch in user space if a packet socket reads its packets and no
// route leads to it. If there is such a switch, other interfaces with these properties are its ports as well, and any other tap may be the
// host's own port.
func deviceList(all []links.Link, read, routed map[int]bool) []nft.Device {
	inProgram := func(l links.Link) bool { return standalone(l) && read[l.Index] && !routed[l.Index] }
	isTap := func(l links.Link) bool { return l.Kind == "tun" }
	switches := slices.ContainsFunc(all, func(l links.Link) bool { return isTap(l) && inProgram(l) })
	list := []nft.Device{}
	for _, l := range all {
		var path nft.Path
		switch {
		case l.Kind == "macvtap":
			path = nft.Macvtap
		case l.MasterKind == "openvswitch":
			path = nft.Switched
		case switches && inProgram(l):
			path = nft.Read
		case switches && isTap(l) && l.Master == 0:
			path = nft.Switched
		default:
			continue
		}
		list = append(list, nft.Device{Name: l.Name, Index: l.Index, Path: path})
	}
	slices.SortFunc(list, func(a, b nft.Device) int { return a.Index - b.Index })
	return list
}
