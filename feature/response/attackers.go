package response

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
)

// attackers drops packets from the sources of an attack at the interface of the attacked VM, on the VM's node. The sources still reach
// other VMs, because a source can be a proxy or CDN with the visitors of all VMs behind one address.
type attackers struct {
	*restrict.Restriction[netip.Prefix]
}

func newAttackers() attackers {
	return attackers{restrict.New(restrict.Definition[netip.Prefix]{
		Names:  restrict.Names{Table: "attackers", Label: "attackers", Title: "sources of attacks"},
		Decide: decideAttackers, Render: renderAttackers,
		Reads: func(_ *restrict.State, o *fsm.Object) bool { return o.Kind == kindResponse.Name() },
	})}
}

// decideAttackers returns a measure for each source that is dropped for a VM of this node.
func decideAttackers(s *restrict.State) (measures []restrict.Measure[netip.Prefix]) {
	for vm, parameter := range feature.StepsInForce(s.View, kindSources) {
		_, here := s.Local.NICs.Lookup(vm)
		if from, valid := incident.Source(parameter); valid && here {
			measures = append(measures, restrict.Measure[netip.Prefix]{VM: vm, What: "no packets from " + parameter, Terms: from})
		}
	}
	return measures
}

// attackerSets returns the sets for IPv4 addresses, IPv6 addresses, and IPv6 networks of the length incident.SourceBits6.
func attackerSets() []table.Set {
	return []table.Set{
		{Name: "from4", Type: "ifname . ipv4_addr", Counter: true},
		{Name: "from6", Type: "ifname . ipv6_addr", Counter: true},
		{Name: "from6_64", Type: "ifname . ipv6_addr", Counter: true},
	}
}

// keysOf returns the set for a source, and the addresses that stand for it there.
func keysOf(source netip.Prefix) (set string, keys []netip.Addr) {
	switch {
	case source.Addr().Is4():
		for a := source.Masked().Addr(); source.Contains(a); a = a.Next() {
			keys = append(keys, a)
		}
		return "from4", keys
	case source.IsSingleIP():
		return "from6", []netip.Addr{source.Addr()}
	}
	return "from6_64", []netip.Addr{source.Masked().Addr()}
}

// ownCards returns the cards of a VM that have an interface of their own.
func ownCards(p *restrict.Plan[netip.Prefix], vm string) []restrict.Card {
	return slices.DeleteFunc(p.CardsOf(vm), func(c restrict.Card) bool { return c.Key != restrict.ByInterface })
}

// renderAttackers returns the tables that drop a packet if its interface and source address are in a set.
func renderAttackers(p *restrict.Plan[netip.Prefix]) restrict.Rules {
	var cards []restrict.Card
	elements := map[string][]string{}
	for _, m := range p.Measures {
		set, keys := keysOf(m.Terms)
		for _, c := range ownCards(p, m.VM) {
			cards = append(cards, c)
			for _, a := range keys {
				elements[set] = append(elements[set], c.Element+" . "+a.String())
			}
		}
	}
	t := table.Table{Chains: []table.Chain{{Name: "to_guests", Hook: restrict.Hook(fsm.In), Priority: -500, Rules: []string{
		"oifname . ip saddr @from4 drop", "oifname . ip6 saddr @from6 drop", "oifname . ip6 saddr & ffff:ffff:ffff:ffff:: @from6_64 drop",
	}}}}
	for _, s := range attackerSets() {
		s.Elements = table.ElementsOf(elements[s.Name]...)
		t.Sets = append(t.Sets, s)
	}
	return restrict.Rules{Tables: restrict.Everywhere(t, cards)}
}

// problem names VMs whose attackers this node should drop but can't, with the reason. It returns "" if there are none.
func (a attackers) problem(now time.Time) string {
	p := a.Plan()
	for _, m := range p.Measures {
		if !p.Booting && len(ownCards(p, m.VM)) < len(p.CardsOf(m.VM)) {
			return fmt.Sprintf("VM %s: its interface on this node is not known, or other VMs have it, too", m.VM)
		}
	}
	return a.Problem(now)
}

// Discarded returns how many packets to a VM were dropped; see feature.Parts.
func (a attackers) Discarded(ctx context.Context, vm string) (list []feature.Discarded, err error) {
	p := a.Plan()
	if !slices.ContainsFunc(p.Measures, func(m restrict.Measure[netip.Prefix]) bool { return m.VM == vm }) {
		return nil, nil
	}
	taps := map[string]bool{}
	for _, c := range ownCards(p, vm) {
		taps[c.Element] = true
	}
	sum := feature.Discarded{Kind: fsm.Drop, Direction: fsm.In}
	for _, set := range attackerSets() {
		counters, err := a.Counters(ctx, set.Name)
		if err != nil {
			return nil, err
		}
		for element, c := range counters {
			if tap, _, _ := strings.Cut(element, " . "); taps[tap] {
				sum.Packets, sum.Bytes = sum.Packets+c.Packets, sum.Bytes+c.Bytes
			}
		}
	}
	return []feature.Discarded{sum}, nil
}
