package api

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// wireRestriction says what the active blocks do to some VMs, in words and in fields.
func wireRestriction(r *fsm.Restriction, vms []*fsm.VM) wire.Restriction {
	out := wire.Restriction{Level: string(r.Level), What: []string{}, Effects: []wire.Effect{}, OnlyProtects: r.OnlyProtects()}
	if r.Level != fsm.Restricted {
		return out
	}
	var all []netip.Prefix
	for _, vm := range vms {
		all = append(all, vm.AllAddresses()...)
	}
	for _, e := range r.Effects {
		if e.Addresses != nil && len(e.Addresses) == 0 {
			continue // it covers none of the VM's addresses completely
		}
		effect := wireEffect(&e, all)
		if what := effectText(e.Block, &effect); !slices.Contains(out.What, what) {
			out.What, out.Effects = append(out.What, what), append(out.Effects, effect)
		}
	}
	return out
}

// EffectOf returns what a block does to a VM, both as a wire.Effect and as English text, such as "mail out closed".
func EffectOf(b *fsm.Block) (wire.Effect, string) {
	effect := wireEffect(&fsm.Effect{Block: b}, nil)
	return effect, effectText(b, &effect)
}

// wireEffect describes what a block does to a VM that has these addresses.
func wireEffect(e *fsm.Effect, all []netip.Prefix) wire.Effect {
	t := WireTerms(e.Block.Terms)
	out := wire.Effect{
		Shape: wire.Shape(e.Block.Shape()), Protects: e.Block.Protects(), Kind: t.Kind, Direction: t.Direction, Ports: t.Ports, Rate: t.Rate,
		PublicOnly: t.PublicOnly, NewOnly: t.NewOnly, From: t.From, ExceptFrom: t.ExceptFrom, //nolint:forbidigo // a converter
	}
	if e.Addresses == nil {
		return out
	}
	if out.Family = familyOf(e.Addresses, all); out.Family != "" {
		return out
	}
	const limit = 3
	named := min(len(e.Addresses), limit)
	out.Addresses = Each(e.Addresses[:named], PrefixText)
	out.MoreAddresses = len(e.Addresses) - named
	return out
}

// effectText says in English what an effect of the block is, for example "mail out closed".
func effectText(b *fsm.Block, e *wire.Effect) string {
	text := termsText(&b.Terms)
	switch {
	case e.Family != "":
		return map[string]string{ipv4: "IPv4", ipv6: "IPv6"}[e.Family] + " " + text
	case len(e.Addresses) == 0:
		return text
	}
	list := e.Addresses
	if e.MoreAddresses > 0 {
		list = append(slices.Clone(list), strconv.Itoa(e.MoreAddresses)+" more addresses")
	}
	return strings.Join(list, ", ") + " " + text
}

func termsText(t *fsm.Terms) (text string) {
	senders := wireSenders(t.Senders())
	switch t.Shape() {
	case fsm.ShapeDrop, fsm.ShapeReject, fsm.ShapeRedirect:
		text = map[fsm.Direction]string{fsm.In: "incoming ", fsm.Out: "outgoing "}[t.Direction] + "closed"
	case fsm.ShapeNewOnly:
		text = "new outgoing connections closed"
	case fsm.ShapePorts:
		text = closedPortsText(t)
	case fsm.ShapePublicPorts:
		text = closedPortsText(t) + " for public traffic"
	case fsm.ShapeLimit:
		text = rateText(t.Rate)
	case fsm.ShapePublicLimit:
		text = rateText(t.Rate) + " of public traffic"
	case fsm.ShapeGate:
		text = "new connections limited"
	case fsm.ShapeKeepOut:
		text = "no packets from " + senders.String()
	case fsm.ShapeKeepOutNew:
		text = "no incoming connections from " + senders.String()
	case fsm.ShapeKeepOutPorts:
		text = portList(t.Ports) + " closed for " + senders.String()
	case fsm.ShapeAllowOnly:
		text = portList(t.Ports) + " closed except for " + senders.String()
	}
	return text
}

// rateText writes a rate as people say it: 10 Mbit/s, 500 packets/s.
func rateText(r fsm.Rate) string {
	n, unit := r.Bits, "bit/s"
	if n == 0 {
		return strconv.FormatUint(r.Packets, 10) + " packets/s"
	}
	prefix := ""
	for _, p := range []string{"k", "M", "G"} {
		if n%1000 != 0 {
			break
		}
		n, prefix = n/1000, p
	}
	return strconv.FormatUint(n, 10) + " " + prefix + unit
}

// closedPortsText names the closed ports and their direction. If all of them are for sending mail, it calls them "mail".
func closedPortsText(t *fsm.Terms) string {
	notMail := func(p fsm.PortRange) bool {
		return p.Protocol != 6 || p.First != p.Last || !slices.Contains([]uint16{25, 465, 587}, p.First)
	}
	text := "mail"
	if slices.ContainsFunc(t.Ports, notMail) {
		text = portList(t.Ports)
	}
	if t.Direction != fsm.Both {
		text += " " + string(t.Direction)
	}
	return text + " closed"
}

func portList(ports []fsm.PortRange) string {
	return strings.Join(Each(ports, func(p fsm.PortRange) string { return wirePort(p).String() }), ", ")
}

// Families of addresses in the API.
const (
	ipv4 = "ipv4"
	ipv6 = "ipv6"
)

// familyOf compares a selection of a VM's addresses with all that it has. It returns ipv4 or ipv6 if the selection is exactly the VM's
// addresses of this family, and the VM also has addresses of the other family. Otherwise it returns "".
func familyOf(some, all []netip.Prefix) string {
	count := func(list []netip.Prefix, v4 bool) (n int) {
		for _, p := range list {
			if p.Addr().Is4() == v4 {
				n++
			}
		}
		return n
	}
	for _, family := range []struct {
		v4   bool
		name string
	}{{true, ipv4}, {false, ipv6}} {
		if len(some) == count(some, family.v4) && len(some) == count(all, family.v4) && len(some) < len(all) {
			return family.name
		}
	}
	return ""
}
