package gate

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"github.com/palisade/palisade/enforce/table"
)

// place is an interface of this node that leads to a VM: the VM's own interface, or the link to a VM in another subnet.
type place struct {
	vm, port string
	routed   bool   // the node routes the VM's packets; else they pass a bridge
	rate     uint64 // how many packets of new connections pass in a second; 0: there is no gate, and the VM's connections are only learned
	closed   bool   // the gate discards what exceeds the rate
	arriving bool   // the VM migrates to this node, and does not run here yet
}

func (p place) compare(o place) int {
	return cmp.Or(cmp.Compare(p.port, o.port), cmp.Compare(p.vm, o.vm))
}

// suffix distinguishes the sets and chains of a VM from those of others. It depends on nothing but the VM, so that what was learned stays
// when the VM gets another interface or the agent starts again.
func (p place) suffix() string {
	h := fnv.New64a()
	_, _ = h.Write([]byte(p.vm))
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

	setClosed    = "closed"    // interfaces with a closed gate
	setDiscarded = "discarded" // the same interfaces; each element counts what its gate has discarded
)

// protocol has the words in which rules for IPv4 and IPv6 differ.
type protocol struct{ ip, address string }

func protocols() []protocol { return []protocol{{"ip", "ipv4_addr"}, {"ip6", "ipv6_addr"}} }

// from returns the key of the connection for packets to the VM, and to returns the same key for packets from the VM.
func (p protocol) from() string { return "meta l4proto . " + p.ip + " saddr . th sport . th dport" }
func (p protocol) to() string   { return "meta l4proto . " + p.ip + " daddr . th dport . th sport" }

// tables returns the tables for all places.
func tables(places []place) (list []table.Table) {
	for _, family := range []table.Family{table.Bridge, table.Inet} {
		of := slices.DeleteFunc(slices.Clone(places), func(p place) bool { return p.routed != (family == table.Inet) })
		if len(of) > 0 {
			list = append(list, tableOf(family, of))
		}
	}
	return list
}

func tableOf(family table.Family, places []place) table.Table {
	learn := table.Chain{Name: "from_vms", Hook: "prerouting", Priority: priority}
	gate := table.Chain{Name: "to_vms", Hook: "postrouting", Priority: priority, Rules: []string{"oifname != @" + setClosed + " return"}}
	t := table.Table{Family: family}
	var closed []string
	declared := map[string]bool{}
	for _, p := range places {
		name := p.suffix()
		learn.Rules = append(learn.Rules, fmt.Sprintf("iifname %q goto learn%s", p.port, name))
		if p.closed {
			closed = append(closed, p.port)
			gate.Rules = append(gate.Rules, fmt.Sprintf("oifname %q goto gate%s", p.port, name))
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
			t.Chains = append(t.Chains, table.Chain{Name: "gate" + name, Rules: gateRules(name, p.rate)},
				table.Chain{Name: "again" + name, Rules: againRules(name, p.rate)})
		}
	}
	t.Sets = append(t.Sets, table.Set{Name: setClosed, Type: "ifname", Elements: table.ElementsOf(closed...)},
		table.Set{Name: setDiscarded, Type: "ifname", Elements: table.ElementsOf(closed...), Counter: true})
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
		"meta protocol ip oifname @"+setDiscarded+" drop",
		"meta protocol ip6 oifname @"+setDiscarded+" drop",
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
		rules = append(rules, fmt.Sprintf("add @tried_%s%s { %s } oifname @%s drop", ip.ip, name, ip.from(), setDiscarded))
	}
	return append(rules, "oifname @"+setDiscarded+" drop") // the set is full
}
