package gate

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/restrict"
)

// learnTime is how long a VM's connections are learned before its gate closes. Connections that are busy during that time lose no packet.
const learnTime = 500 * time.Millisecond

// place is a way from this node to a VM: the VM's own card, or the link to a VM in another subnet.
type place struct {
	restrict.Card
	vm     string
	rate   uint64 // see terms
	closed bool   // the gate discards what exceeds the rate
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

	// answeredTime is how long an idle connection is remembered. answeredSize is enough for all that the default rate lets through in that
	// time, so that an attacker who opens real connections can't use up the set.
	answeredTime, answeredSize = 10 * time.Minute, 131072
	// triedTime is longer than a client waits before it repeats its first packet. triedSize is enough for a flood of 26,000 packets a
	// second; in a larger one, fewer clients are recognized.
	triedTime, triedSize = 5 * time.Second, 131072

	setClosed = "closed" // interfaces with a closed gate
)

// protocol has the words in which rules for IPv4 and IPv6 differ.
type protocol struct{ ip, address string }

func protocols() []protocol { return []protocol{{"ip", "ipv4_addr"}, {"ip6", "ipv6_addr"}} }

// from returns the key of the connection for packets to the VM, and to returns the same key for packets from the VM.
func (p protocol) from() string { return "meta l4proto . " + p.ip + " saddr . th sport . th dport" }
func (p protocol) to() string   { return "meta l4proto . " + p.ip + " daddr . th dport . th sport" }

func render(p *plan) (rules restrict.Rules) {
	places := placesOf(p, &rules)
	for _, family := range []table.Family{table.Bridge, table.Inet, table.Netdev} {
		switch of := slices.DeleteFunc(slices.Clone(places), func(p place) bool { return p.Family() != family }); {
		case len(of) == 0:
		case family == table.Netdev:
			var cards []restrict.Card
			for _, at := range of {
				cards = append(cards, at.Card)
			}
			rules.Tables = append(rules.Tables, restrict.OnDevices(tableOf(family, of), cards)...)
		default:
			rules.Tables = append(rules.Tables, tableOf(family, of))
		}
	}
	return rules
}

// placesOf returns the places that need a gate or connection learning. It notes in rules which gates close later, and when.
func placesOf(p *plan, rules *restrict.Rules) (places []place) {
	learned, strictest := map[string]time.Time{}, map[string]terms{} // by VM
	for _, m := range p.Measures {
		if m.Terms.Rate == 0 {
			learned[m.VM] = m.Since.Add(learnTime)
		}
		if lowest := strictest[m.VM].Rate; lowest == 0 || m.Terms.Rate > 0 && m.Terms.Rate < lowest {
			strictest[m.VM] = m.Terms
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
	for _, vm := range slices.Sorted(maps.Keys(strictest)) {
		gate := strictest[vm]
		closed := gate.Rate > 0 && !p.Now.Before(learned[vm])
		cards := p.CardsOrMACs(vm)
		if len(gate.Links) > 0 { // by its MAC address, a packet would meet the gate at each bridge before the link
			cards = p.CardsOf(vm)
		}
		for _, c := range cards {
			places = append(places, place{c, vm, gate.Rate, closed && !gate.Arriving})
		}
		for _, c := range gate.Links {
			places = append(places, place{c, vm, gate.Rate, closed})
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
		for _, ip := range protocols() {
			connection := "inet_proto . " + ip.address + " . inet_service . inet_service"
			t.Sets = append(t.Sets,
				table.Set{Name: "answered_" + ip.ip + name, Type: connection, Dynamic: true, Size: answeredSize, Timeout: answeredTime},
				table.Set{Name: "tried_" + ip.ip + name, Type: connection, Dynamic: true, Size: triedSize, Timeout: triedTime})
		}
		t.Chains = append(t.Chains, table.Chain{Name: "learn" + name, Rules: learnRules(name)})
		if p.rate > 0 {
			t.Sets = append(t.Sets, restrict.DropCounters("gate"+name))
			t.Chains = append(t.Chains, table.Chain{Name: "gate" + name, Rules: gateRules(name, p.rate)},
				table.Chain{Name: "again" + name, Rules: againRules(name, p.rate)})
		}
	}
	t.Sets = append(t.Sets, table.Set{Name: setClosed, Type: "ifname", Elements: table.ElementsOf(closed...)})
	t.Chains = append(t.Chains, learn, gate)
	return t
}

// learnRules returns rules that record the connections that a VM has answered or begun. A VM answers a forged request with SYN and ACK, and
// other forged packets with RST. It sends a plain ACK only to a client that has sent back a number from the VM's answer, so the client's
// address is not forged. UDP has no such proof: any answer of the VM counts.
func learnRules(name string) (rules []string) {
	for _, ip := range protocols() {
		update := fmt.Sprintf(" update @answered_%s%s { %s }", ip.ip, name, ip.to())
		rules = append(rules, "tcp flags & (syn|rst|ack) == ack"+update,
			"tcp flags & (syn|rst|ack) == syn"+update, "meta l4proto udp"+update)
	}
	return rules
}

// gateRules returns rules that accept packets of connections that the VM has answered, what the VM needs from its own segment, and other
// packets up to the rate. Connection requests, other TCP packets and everything else have this rate separately, so that a flood of one kind
// leaves room for the others.
func gateRules(name string, rate uint64) (rules []string) {
	for _, ip := range protocols() {
		rules = append(rules, fmt.Sprintf("%s @answered_%s%s accept", ip.from(), ip.ip, name))
	}
	limit := fmt.Sprintf(" limit rate %[1]d/second burst %[1]d packets accept", rate)
	return append(rules,
		// Neighbour discovery: a router would have lowered the hop limit of 255.
		"meta protocol ip6 meta l4proto icmpv6 @nh,56,8 255 accept",
		// DHCP
		"udp sport 67 udp dport 68 limit rate 10/second accept",
		"udp sport 547 udp dport 546 limit rate 10/second accept",
		"tcp flags & (syn|ack) == syn"+limit,
		"tcp flags & (syn|ack) != syn"+limit,
		"meta l4proto != tcp"+limit,
		"meta l4proto tcp goto again"+name,
		"meta l4proto udp goto again"+name,
		restrict.Drop("gate"+name),
	)
}

// againRules returns rules that give clients a second chance: they repeat a packet that was lost, and floods with random sources do not. So
// new clients get through while a flood uses up the rate, and so do connections that were idle for long.
func againRules(name string, rate uint64) (rules []string) {
	for _, ip := range protocols() {
		tried := "@tried_" + ip.ip + name
		rules = append(rules, fmt.Sprintf("%s %s limit rate %[3]d/second burst %[3]d packets accept", ip.from(), tried, rate))
	}
	for _, ip := range protocols() {
		rules = append(rules, fmt.Sprintf("add @tried_%s%s { %s }", ip.ip, name, ip.from()))
	}
	return append(rules, restrict.Drop("gate"+name))
}
