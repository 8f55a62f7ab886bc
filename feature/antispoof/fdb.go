package antispoof

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/linux/netdump"
	"github.com/palisade/palisade/internal/node/fanout"
)

// askPorts asks a node on which ports its bridges have learned a MAC address.
const askPorts fsm.Question[fsm.MAC, []string] = "bridge_ports_of_mac"

// portsOf returns the bridge ports on which this node has learned a MAC address, or nil if the forwarding database can't be read.
func (g *antiSpoofer) portsOf(_ context.Context, mac fsm.MAC) *[]string {
	entries, err := netdump.Whole(func() ([]netlink.Neigh, error) { return netlink.NeighList(0, unix.AF_BRIDGE) })
	if err != nil {
		g.log.Warn("can't read the forwarding database of the bridges", "err", err)
		return nil
	}
	ports := []string{}
	for _, e := range entries {
		if !bytes.Equal(e.HardwareAddr, mac[:]) {
			continue
		}
		if link, err := netlink.LinkByIndex(e.LinkIndex); err == nil { // otherwise the port has just been removed
			ports = append(ports, link.Attrs().Name)
		}
	}
	return &ports
}

// foreignUse returns why a MAC address may belong to a machine that the registry does not know, "" if nothing suggests that. An example is
// the VRRP gateway of a VLAN in which no node has a route.
func foreignUse(ctx context.Context, f api.Fleet, vm *fsm.VM, mac fsm.MAC) string {
	view := f.View()
	for range grantees(view, mac) {
		return "" // it was checked for the customer's first VM
	}
	// Only the VM's own node must answer: the others can only show that the customer is the one who uses the address.
	answers, _ := fanout.Ask(ctx, f, askPorts, mac)
	why := ""
	if vm.Node != "" {
		why = fmt.Sprintf("node %s did not say whether another machine uses it", vm.Node)
	}
	for _, a := range answers {
		ports := *a.Answer
		for other := range view.VMsOn(a.Node) {
			if sameCustomer(vm, other) && slices.ContainsFunc(other.NICs, func(n fsm.NIC) bool { return slices.Contains(ports, n.Tap) }) {
				return ""
			}
		}
		switch {
		case len(ports) > 0 && (a.Node == vm.Node || vm.Node == ""):
			why = fmt.Sprintf("another machine, perhaps a gateway, uses it behind port %s of node %s", ports[0], a.Node)
		case a.Node == vm.Node:
			why = ""
		}
	}
	return why
}
