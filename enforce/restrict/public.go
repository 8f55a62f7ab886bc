package restrict

import (
	"fmt"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/addrscope"
)

// PublicChains returns chains that apply rules to the public traffic from VMs (fsm.Out) or to them (fsm.In), and accept all other packets.
// They decide as addrscope.Table.Public does. Packets enter by the verdict GotoPublic.
func PublicChains(networks []fsm.Network, d fsm.Direction, rules []string) []table.Chain {
	own, peer := "saddr", "daddr"
	if d == fsm.In {
		own, peer = peer, own
	}
	public := table.Chain{Name: string(d) + "_public", Rules: rules}
	chains, scopes := []table.Chain{{Name: string(d)}}, addrscope.New(networks)
	for _, family := range []string{"ip", "ip6"} {
		first := table.Chain{Name: string(d) + "_" + family}
		ownIsPrivate := table.Chain{Name: first.Name + "_private"}
		for _, r := range scopes {
			if r.Prefix.Addr().Is4() != (family == "ip") {
				continue
			}
			add := func(c *table.Chain, field, verdict string) {
				c.Rules = append(c.Rules, fmt.Sprintf("%s %s %s %s", family, field, r.Prefix, verdict))
			}
			switch r.Scope {
			case addrscope.Multicast:
				add(&first, "daddr", "accept")
			case addrscope.LinkLocal:
				add(&first, peer, "accept")
			case addrscope.Private:
				add(&first, own, "goto "+ownIsPrivate.Name)
				add(&ownIsPrivate, peer, "accept")
			case addrscope.Global:
				add(&first, own, "goto "+public.Name)
				add(&ownIsPrivate, peer, "goto "+public.Name)
			}
		}
		first.Rules, ownIsPrivate.Rules = append(first.Rules, "goto "+public.Name), append(ownIsPrivate.Rules, "goto "+public.Name)
		chains[0].Rules = append(chains[0].Rules, fmt.Sprintf("meta protocol %s goto %s", family, first.Name))
		chains = append(chains, first, ownIsPrivate)
	}
	return append(chains, public)
}

// GotoPublic returns the verdict that sends a packet to PublicChains. The packet does not come back.
func GotoPublic(d fsm.Direction) string { return "goto " + string(d) }
