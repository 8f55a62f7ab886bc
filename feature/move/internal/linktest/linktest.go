// Package linktest has the links and interfaces that the tests of several packages start from.
package linktest

import (
	"net/netip"
	"time"

	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
)

// The MAC addresses of two VMs.
//
//nolint:gochecknoglobals // Go has no constant arrays
var (
	Web  = fsm.MAC{0x52, 0x54, 0, 0, 0, 1}
	Mail = fsm.MAC{0x52, 0x54, 0, 0, 0, 2}
)

// LinkTo returns a link of the VM web from node a to another one.
func LinkTo(number uint32, away string, since int64) state.StoredLink {
	return state.StoredLink{Number: number, Link: state.Link{
		VM: "web", MACs: []fsm.MAC{Web}, MTU: 1500, Port: 4789, Since: time.Unix(since, 0),
		Home: state.Home{End: state.End{Node: "a", Address: netip.MustParseAddr("10.0.1.1")}, Bridge: "br0"},
		Away: state.End{Node: away, Address: netip.MustParseAddr("10.0.2.1")},
	}}
}

// Interfaces returns the interfaces of a node that has these bridges. ports has the bridge of each other interface, "" if it is in none.
func Interfaces(bridges []string, ports map[string]string) topology.Interfaces {
	var all []links.Link
	index := map[string]int{"": 0}
	for i, name := range bridges {
		index[name] = i + 1
		all = append(all, links.Link{Index: i + 1, Name: name, Kind: "bridge"})
	}
	for name, in := range ports {
		l := links.Link{Index: len(all) + 1, Name: name, Master: index[in]}
		if in != "" {
			l.MasterKind = "bridge"
		}
		all = append(all, l)
	}
	return topology.New(all)
}
