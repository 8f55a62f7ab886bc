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
	b := e.Block
	out := wire.Effect{Kind: string(b.Kind), Direction: string(b.Direction), Ports: Each(b.Ports, wirePort), PublicOnly: b.PublicOnly}
	out.Shape, out.Protects = wire.Shape(b.Shape()), b.Protects()
	out.NewOnly, out.From, out.ExceptFrom = b.NewOnly, wireSenders(b.From), wireSenders(b.ExceptFrom)
	if b.Kind == fsm.Limit || b.Kind == fsm.Gate && b.Rate.Packets > 0 {
		out.Rate = &wire.Rate{BitsPerSecond: b.Rate.Bits, PacketsPerSecond: b.Rate.Packets}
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
	if b.IsFilter() {
		return filterText(e)
	}
	var text string
	switch b.Kind {
	case fsm.Limit:
		text = rateText(b.Rate)
		if b.PublicOnly {
			text += " of public traffic"
		}
	case fsm.Gate:
		text = "new connections limited"
	case fsm.Ports:
		text = portsText(b.Ports) + way(b.Direction) + " closed"
		if b.PublicOnly {
			text += " for public traffic"
		}
	default:
		text = map[fsm.Direction]string{fsm.In: "incoming closed", fsm.Out: "outgoing closed"}[b.Direction]
		if text == "" {
			text = "closed"
		}
		if b.NewOnly {
			text = "new outgoing connections closed"
		}
	}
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

func way(d fsm.Direction) string {
	if d == fsm.Both {
		return ""
	}
	return " " + string(d)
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

// portsText lists ports. If all of them are for sending mail, it returns "mail".
func portsText(ports []fsm.PortRange) string {
	mail := func(p fsm.PortRange) bool {
		return p.Protocol == 6 && p.First == p.Last && (p.First == 25 || p.First == 465 || p.First == 587)
	}
	if !slices.ContainsFunc(ports, func(p fsm.PortRange) bool { return !mail(p) }) {
		return "mail"
	}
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
