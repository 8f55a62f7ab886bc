package restrict

import (
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// Hook returns where the tables of features meet packets from VMs (fsm.Out) or to them (fsm.In).
func Hook(d fsm.Direction) string {
	if d == fsm.In {
		return "postrouting"
	}
	return "prerouting"
}

// Everywhere returns a table for bridges, for routing, and for the devices among the NICs. Its base chains must be at Hook.
func Everywhere(t table.Table, matches []NICMatch) []table.Table {
	bridged, routed := t, t
	bridged.Family, routed.Family = table.Bridge, table.Inet
	return append([]table.Table{bridged, routed}, OnDevices(t, matches)...)
}

// VLAN0 names an optional chain for frames with the tag of VLAN 0 that a VM sends through a macvtap. Rules can't read the headers behind a
// tag there. Switches ignore this tag, so it would be a way around the rules.
const VLAN0 = "vlan0"

const (
	fromVM, toVM  = "device_from_vm", "device_to_vm" // the chains that the base chains of devices call
	macvtapSuffix = "_macvtap"
)

// OnDevices translates a table for bridges to the family netdev. It returns none if no NIC is on macvtap or Open vSwitch.
//
// A port of Open vSwitch is like one of a bridge: what the VM sends comes in there. On a macvtap it goes out, so macvtaps get a mirror
// image of each chain. Chains that name no interface can be added to the result, and be called from the others.
func OnDevices(t table.Table, matches []NICMatch) []table.Table {
	if !slices.ContainsFunc(matches, func(c NICMatch) bool { return c.Family() == table.Netdev }) {
		return nil
	}
	out := table.Table{Family: table.Netdev, Sets: t.Sets, Devices: map[string]table.Device{}}
	names := make(map[string]bool, len(t.Chains))
	for _, c := range t.Chains {
		names[c.Name] = true
	}
	mirror := func(c table.Chain) table.Chain { return mirrored(c, names) }
	from, to := table.Chain{Name: fromVM}, table.Chain{Name: toVM}
	for _, c := range t.Chains {
		// A device's NIC is never recognized by its MAC address, and nft could not load such a rule here as it prints it.
		c.Rules = slices.DeleteFunc(slices.Clone(c.Rules), func(rule string) bool {
			return strings.HasPrefix(rule, ByMAC.Field(fsm.Out)) || strings.HasPrefix(rule, ByMAC.Field(fsm.In))
		})
		switch c.Hook {
		case Hook(fsm.Out):
			from.Rules, out.Priority = c.Rules, c.Priority
		case Hook(fsm.In):
			to.Rules, out.Priority = c.Rules, c.Priority
		default:
			out.Chains = append(out.Chains, c, mirror(c))
		}
	}
	sent := mirror(from)
	if slices.ContainsFunc(t.Chains, func(c table.Chain) bool { return c.Name == VLAN0 }) {
		const inVLAN0 = " @ll,112,16 & 0x0fff == 0 goto " + VLAN0 + macvtapSuffix
		sent.Rules = append([]string{"@ll,96,16 0x8100" + inVLAN0, "@ll,96,16 0x88a8" + inVLAN0}, sent.Rules...)
	}
	out.Chains = append(out.Chains, from, to, sent, mirror(to))
	for _, c := range matches {
		switch {
		case c.Device == 0:
		case c.Network == fsm.NetworkMacvtap:
			out.Devices[c.Interface()] = table.Device{Index: c.Device, Ingress: toVM + macvtapSuffix, Egress: fromVM + macvtapSuffix}
		default:
			out.Devices[c.Interface()] = table.Device{Index: c.Device, Ingress: fromVM, Egress: toVM}
		}
	}
	return []table.Table{out}
}

var (
	callOfChain = regexp.MustCompile(`\b(jump|goto) (\w+)$`)
	//nolint:gochecknoglobals // nothing changes it
	otherSide = strings.NewReplacer("iifname ", "oifname ", "oifname ", "iifname ", "iifkind ", "oifkind ", "oifkind ", "iifkind ")
)

// mirrored returns a chain in which the incoming and the outgoing interface have changed places. It calls the images of other chains,
// if they have any.
func mirrored(c table.Chain, hasImage map[string]bool) table.Chain {
	image := table.Chain{Name: c.Name + macvtapSuffix}
	for _, rule := range c.Rules {
		if call := callOfChain.FindStringSubmatch(rule); call != nil && hasImage[call[2]] {
			rule += macvtapSuffix
		}
		image.Rules = append(image.Rules, otherSide.Replace(rule))
	}
	return image
}
