package sense

import (
	"iter"
	"maps"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
)

// layout says where the packets of all VMs on this node pass. It does not change once it is made.
type layout struct {
	spots map[string]detect.Spot // by key
	of    map[string][]string    // keys by VM
	blind map[string]string      // VMs with an interface whose packets can't be counted, with the reason
	// parts has the keys of VMs with splits by remote prefix. The other keys of such a VM are under the zero prefix.
	parts map[string]map[netip.Prefix][]string
}

// same reports whether two layouts are equal.
func (l *layout) same(as *layout) bool {
	sameSpot := func(a, b detect.Spot) bool {
		return a.On == b.On && a.MAC == b.MAC && slices.Equal(a.Addresses, b.Addresses)
	}
	return maps.EqualFunc(l.spots, as.spots, sameSpot) && maps.EqualFunc(l.of, as.of, slices.Equal) && maps.Equal(l.blind, as.blind)
}

// venet is the interface behind which OpenVZ has all containers that have no interface of their own.
const venet = "venet0"

// layoutOf returns the layout of the given VMs. Keys of spots are names of interfaces, or a VM's id and the name of an interface.
func layoutOf(guests iter.Seq2[string, []fsm.NIC]) *layout {
	out := &layout{spots: map[string]detect.Spot{}, of: map[string][]string{}, blind: map[string]string{}}
	shared := restrict.SharedTaps(guests)
	shared[venet] = true
	for id, nics := range guests {
		for _, n := range nics {
			on := n.Tap
			if on == "" && n.MAC == (fsm.MAC{}) && n.Network == "" && len(n.Addresses) > 0 {
				on = venet
			}
			switch {
			case n.Hinted():
			case on == "":
				if why := unseen(n.Network); why != "" {
					out.blind[id] = why
				}
			case !shared[on] && n.Network == fsm.NetworkRouted: // no switch floods frames there
				out.put(id, on, detect.Spot{On: on})
			case !shared[on]:
				out.put(id, on, detect.Spot{On: on, MAC: n.MAC})
			case len(n.Addresses) == 0:
				out.blind[id] = "it shares the interface " + on + " with other VMs, and no address of it is known"
			default:
				key := id + " " + on
				out.put(id, key, detect.Spot{On: on, Addresses: append(slices.Clip(out.spots[key].Addresses), n.Addresses...)})
			}
		}
	}
	return out
}

func (l *layout) put(vm, key string, s detect.Spot) {
	if _, known := l.spots[key]; !known {
		l.of[vm] = append(l.of[vm], key)
	}
	l.spots[key] = s
}

// unseen says why the packets of a VM's interface can't be counted if the host has no interface for it. It returns "" as long as the
// agent does not know the network.
func unseen(network string) string {
	switch network {
	case "":
		return ""
	case fsm.NetworkHostdev:
		return "it has a NIC to itself (SR-IOV), whose packets do not pass the node's kernel"
	case fsm.NetworkVhostUser, fsm.NetworkVDPA:
		return "its packets do not pass the node's kernel (" + network + ")"
	case fsm.NetworkUser:
		return "QEMU makes its connections (a network of the type user)"
	}
	return "no interface of the node is known to belong to it"
}
