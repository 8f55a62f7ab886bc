package sense

import (
	"net"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/internal/linux/netdump"
)

// uplinksEvery is the interval at which a node looks for its uplinks: administrators rarely change them, and to list all interfaces takes
// milliseconds.
const uplinksEvery = time.Minute

// uplinkReading has the counters of an uplink, from the node's point of view.
type uplinkReading struct {
	reading
	lostIn, lostOut uint64 // packets
}

// Uplinks reads the counters of the uplinks. It must be called after Read, with the same spots.
func (m *meter) Uplinks(now time.Time, guests map[string]detect.Spot) (map[string]uplinkReading, error) {
	if since := now.Sub(m.searched); since < 0 || since >= uplinksEvery {
		m.searched = now
		if err := m.findUplinks(guests); err != nil {
			return nil, err
		}
	}
	out := map[string]uplinkReading{}
	for name, index := range m.uplinks {
		on, err := netlink.LinkByIndex(index)
		if err != nil || on.Attrs().Statistics == nil {
			m.searched = time.Time{} // the interface is gone: look for uplinks again in the next step
			continue
		}
		s := on.Attrs().Statistics
		out[name] = uplinkReading{m.readingOf(index, count.Counts{
			In: count.Direction{Packets: s.RxPackets, Bytes: s.RxBytes}, Out: count.Direction{Packets: s.TxPackets, Bytes: s.TxBytes},
		}), s.RxDropped + s.RxErrors + s.RxMissedErrors, s.TxDropped + s.TxErrors}
	}
	return out, nil
}

// findUplinks looks for the uplinks, and attaches the eBPF programs to them where possible.
func (m *meter) findUplinks(guests map[string]detect.Spot) error {
	links, err := netdump.Whole(netlink.LinkList)
	if err != nil {
		return err
	}
	own := map[string]bool{}
	for _, s := range guests {
		own[s.On] = true
	}
	found := map[string]int{}
	for _, l := range uplinksOf(links, own, routed()) {
		found[l.Attrs().Name] = l.Attrs().Index
	}
	for name, index := range m.uplinks {
		if found[name] != index && m.counter != nil {
			_ = m.counter.Detach(index) // usually the interface is gone, and the programs with it
		}
	}
	for name, index := range found {
		if m.uplinks[name] != index && m.counter != nil {
			if err := m.counter.Attach(index, count.Uplink); err != nil {
				m.log.Info("only bytes and packets of an uplink are counted", "interface", name, "err", err)
			}
		}
	}
	m.uplinks = found
	return nil
}

// dropUplink stops counting an interface as an uplink. A node without NICs takes a guest's veth for one until the guest is reported.
func (m *meter) dropUplink(index int) {
	for name, uplink := range m.uplinks {
		if uplink == index {
			_ = m.counter.Detach(index) // it fails if the programs could not be attached
			delete(m.uplinks, name)
		}
	}
}

// routed returns the interfaces to which the default routes lead, by ifindex. It asks the kernel for the route to addresses that only a
// default route covers, because a router can have a million routes to list.
func routed() (indexes []int) {
	for _, reserved := range []string{"240.0.0.1", "2000::1"} {
		routes, err := netlink.RouteGet(net.ParseIP(reserved))
		if err != nil {
			continue // there is none
		}
		for _, r := range routes {
			indexes = append(indexes, r.LinkIndex)
		}
	}
	return indexes
}

// uplinksOf returns the NICs and bonds below the bridges of VMs, below their macvtaps, and below the interfaces of the default
// routes. own has the VMs' interfaces. In a container, where there are no NICs, these are veths whose other end is outside.
func uplinksOf(links []netlink.Link, own map[string]bool, routed []int) []netlink.Link {
	byIndex, ports := map[int]netlink.Link{}, map[int][]int{}
	var switches []int // ports of Open vSwitch belong to one interface, whatever bridge they are on
	todo := routed
	for _, l := range links {
		a := l.Attrs()
		byIndex[a.Index] = l
		ports[a.MasterIndex] = append(ports[a.MasterIndex], a.Index)
		if l.Type() == "openvswitch" {
			switches = append(switches, a.Index)
		}
		if own[a.Name] {
			todo = append(todo, a.MasterIndex)
			if kindOf(l) == count.Macvtap {
				todo = append(todo, a.ParentIndex)
			}
		}
	}
	var nics, cables []netlink.Link
	for seen := map[int]bool{0: true}; len(todo) > 0; {
		index := todo[0]
		todo = todo[1:]
		l, exists := byIndex[index]
		if seen[index] || !exists || own[l.Attrs().Name] {
			continue
		}
		seen[index] = true
		switch a := l.Attrs(); l.Type() {
		case "bridge":
			todo = append(todo, ports[index]...)
		case "openvswitch":
			for _, s := range switches {
				todo = append(todo, ports[s]...)
			}
		case "vlan", "macvlan", "ipvlan":
			todo = append(todo, a.ParentIndex)
		case "bond", "team":
			nics = append(nics, l)
		case "device":
			if a.Flags&net.FlagLoopback == 0 {
				nics = append(nics, l)
			}
		case "veth":
			if peer, here := byIndex[a.ParentIndex]; here && a.NetNsID < 0 && peer.Attrs().ParentIndex == index {
				todo = append(todo, peer.Attrs().MasterIndex) // a veth pair between two bridges, as Proxmox VE's firewall has
			} else {
				cables = append(cables, l)
			}
		}
	}
	if len(nics) == 0 {
		return cables
	}
	return nics
}
