package gate

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// learnTime is how long a VM's connections are learned before its gate closes. Connections that are busy during that time lose no packet.
const learnTime = 500 * time.Millisecond

// place is a way from this node to a VM: the VM's own NIC, or the link to a VM in another subnet.
type place struct {
	restrict.NICMatch
	vm     string
	gate   *settings // nil if connections are only learned
	closed bool      // the gate discards what exceeds the rate
}

// suffix distinguishes the sets and chains of a VM from those of others. It depends on nothing but the VM, so that what was learned stays
// when the VM gets another interface or the agent starts again.
func suffix(vm string) string {
	h := fnv.New64a()
	_, _ = h.Write([]byte(vm))
	return fmt.Sprintf("_%016x", h.Sum64())
}

const (
	// priority makes the gate run after all blocks, so that it counts no packet that is dropped anyway.
	priority = -400

	setClosed = "closed" // interfaces with a closed gate
)

func render(p *plan) (rules restrict.Rules) {
	places := placesOf(p, &rules)
	for _, family := range []table.Family{table.Bridge, table.Inet, table.Netdev} {
		switch of := slices.DeleteFunc(slices.Clone(places), func(p place) bool { return p.Family() != family }); {
		case len(of) == 0:
		case family == table.Netdev:
			var nics []restrict.NICMatch
			for _, at := range of {
				nics = append(nics, at.NICMatch)
			}
			rules.Tables = append(rules.Tables, restrict.OnDevices(tableOf(family, of), nics)...)
		default:
			rules.Tables = append(rules.Tables, tableOf(family, of))
		}
	}
	return rules
}

// placesOf returns the places that need a gate or connection learning. It notes in rules which gates close later, and when.
func placesOf(p *plan, rules *restrict.Rules) (places []place) {
	learned, termsOf, gateOf := map[string]time.Time{}, map[string]terms{}, map[string]*settings{} // by VM
	for _, m := range p.Measures {
		if gateOf[m.VM] == nil {
			termsOf[m.VM] = m.Terms
		}
		if m.Terms.Rate == 0 {
			learned[m.VM] = m.Since.Add(learnTime)
		} else {
			gateOf[m.VM] = strictest(gateOf[m.VM], m.Terms.settings())
		}
	}
	rules.Open = map[string]string{}
	for _, m := range p.Measures {
		switch {
		case m.Terms.Rate == 0:
		case p.Now.Before(learned[m.VM]):
			rules.Open[m.Block], rules.Delayed = fmt.Sprintf("VM %s: its connections are learned first", m.VM), true
			rules.ExpireAt(learned[m.VM])
		case m.Terms.Arriving:
			rules.Open[m.Block] = fmt.Sprintf("VM %s: the gate closes when its migration to this node has ended", m.VM)
		}
	}
	for _, vm := range slices.Sorted(maps.Keys(termsOf)) {
		gate := termsOf[vm]
		closed := gate.Rate > 0 && !p.Now.Before(learned[vm])
		nics := p.MatchesOrMACs(vm)
		if len(gate.Links) > 0 { // by its MAC address, a packet would meet the gate at each bridge before the link
			nics = p.MatchesOf(vm)
		}
		for _, c := range nics {
			places = append(places, place{c, vm, gateOf[vm], closed && !gate.Arriving})
		}
		for _, c := range gate.Links {
			places = append(places, place{c, vm, gateOf[vm], closed})
		}
	}
	return places
}

func tableOf(family table.Family, places []place) table.Table {
	learn := table.Chain{Name: "from_vms", Hook: "prerouting", Priority: priority}
	gate := table.Chain{Name: "to_vms", Hook: "postrouting", Priority: priority}
	if !slices.ContainsFunc(places, func(p place) bool { return p.Interface() == "" }) {
		gate.Rules = []string{"oifname != @" + setClosed + " return"}
	}
	t := table.Table{Family: family}
	var closed []string
	declared := map[string]bool{}
	for _, p := range places {
		name := suffix(p.vm)
		learn.Rules = append(learn.Rules, p.Match(fsm.Out)+" goto learn"+name)
		if p.closed {
			gate.Rules = append(gate.Rules, p.Match(fsm.In)+" goto gate"+name)
		}
		if p.closed && p.Interface() != "" {
			closed = append(closed, p.Interface())
		}
		if declared[name] {
			continue
		}
		declared[name] = true
		b := builder{table: &t, suffix: name}
		b.learning(p.gate != nil)
		if p.gate != nil {
			b.gate(p.gate)
		}
	}
	t.Sets = append(t.Sets, table.Set{Name: setClosed, Type: "ifname", Elements: table.ElementsOf(closed...)})
	t.Chains = append(t.Chains, learn, gate)
	return t
}
