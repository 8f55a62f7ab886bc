package gate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
)

const (
	// setSize bounds each set that rules fill. With retryTime, it is enough for a flood of 26,000 packets a second; in a larger one, fewer
	// retries are recognized.
	setSize = 131072

	addressTime = time.Hour        // how long a client's address is remembered
	flowTime    = 10 * time.Minute // how long an idle flow is remembered
	briefTime   = 10 * time.Second // so short that a set does not fill up at fsm.MaxGateRate
	retryTime   = 5 * time.Second  // longer than a client waits before it repeats its first packet
	meterTime   = 5 * time.Second  // a meter keeps the rate with which it was created, so it must expire
	floodTime   = time.Second      // how long after a flood the gate stays narrow

	// handshakePackets is how many packets a client may send between its SYN and the VM's first ACK, on average.
	handshakePackets = 4
)

// The sets that count SYNs under the key keyTCP, and UDP packets under keyUDP.
const (
	countRefused   = "refused"   // dropped
	countSampled   = "sampled"   // from unknown clients, and let through without proof
	countServed    = "served"    // those of countSampled that the VM has served
	countCompleted = "completed" // all admitted connections that the VM has served

	keyTCP, keyUDP = "6", "17"
)

// builder adds the sets and chains of one VM to a table. Their names and rules are templates:
//
//	$vm          the VM's suffix
//	$ip, $addr   the IP version and the type of its addresses; the template is used once for each version
//	$in, $out    the key of a flow, for packets to the VM and from it
type builder struct {
	table  *table.Table
	suffix string
}

const flowType = "inet_proto . $addr . inet_service . inet_service"

func (b builder) expand(template string) []string {
	template = strings.ReplaceAll(template, "$in", "meta l4proto . $ip saddr . th sport . th dport")
	template = strings.ReplaceAll(template, "$out", "meta l4proto . $ip daddr . th dport . th sport")
	template = strings.ReplaceAll(template, "$vm", b.suffix)
	version := func(ip, addr string) string {
		return strings.ReplaceAll(strings.ReplaceAll(template, "$ip", ip), "$addr", addr)
	}
	return slices.Compact([]string{version("ip", "ipv4_addr"), version("ip6", "ipv6_addr")})
}

func (b builder) dynamicSet(name, keyType string, timeout time.Duration) {
	types := b.expand(keyType)
	for i, name := range b.expand(name) {
		b.table.Sets = append(b.table.Sets, table.Set{Name: name, Type: types[i], Dynamic: true, Size: setSize, Timeout: timeout})
	}
}

func (b builder) chain(name string, templates ...string) {
	c := table.Chain{Name: b.expand(name)[0]}
	for _, t := range templates {
		c.Rules = append(c.Rules, b.expand(t)...)
	}
	b.table.Chains = append(b.table.Chains, c)
}

// limit returns an nftables match for packets up to a rate. It also limits their bytes: with offloads (GSO), the kernel merges many packets
// into a large one, which counts only once.
func limit(rate uint64) string {
	return "limit rate " + restrict.PacketLimit(rate) + " limit rate " + restrict.ByteLimit(enforce.BytesFor(rate))
}

// count returns a statement that counts TCP and UDP packets.
func count(set string) string { return "meta l4proto @" + set + "$vm" }

// learning adds the chain learn, which records the flows, clients and tunnel peers of a VM from what it sends. Only a client that has
// completed the handshake gets data or a FIN, so its address is not forged. Other protocols have no such proof: any reply counts.
func (b builder) learning(gated bool) {
	b.dynamicSet("answered_$ip$vm", flowType, flowTime)
	b.dynamicSet("overflow_$ip$vm", flowType, briefTime)
	b.dynamicSet("proven_$ip$vm", "$addr", addressTime)
	b.dynamicSet("peers_$ip$vm", "inet_proto . $addr", flowTime)
	serves := []string{"meta l4proto tcp update @proven_$ip$vm { $ip daddr }"}
	if gated {
		serves = append(serves,
			"$out @opening_$ip$vm delete @opening_$ip$vm { $out } "+count(countCompleted),
			"$out @sample_$ip$vm delete @sample_$ip$vm { $out } "+count(countServed))
	}
	b.chain("learn$vm",
		"tcp flags & (syn|rst|ack) == ack tcp flags & (fin|psh) != 0 goto serves$vm",
		"tcp flags & (syn|rst|ack) == ack goto flow$vm",
		"tcp flags & (syn|rst|ack) == syn goto flow$vm",
		"meta l4proto udp goto serves$vm",
		"meta l4proto != tcp meta l4proto != icmp meta l4proto != icmpv6 update @peers_$ip$vm { meta l4proto . $ip daddr }")
	b.chain("serves$vm", append(serves, "goto flow$vm")...)
	// An update of a full set ends its rule. A busy server fills the first set with closed connections within minutes.
	b.chain("flow$vm", "update @answered_$ip$vm { $out } accept", "update @overflow_$ip$vm { $out }")
}

// gate adds the chain gate, which filters the packets to a VM.
func (b builder) gate(g *settings) {
	b.dynamicSet("opening_$ip$vm", flowType, briefTime)
	b.dynamicSet("sample_$ip$vm", flowType, briefTime)
	b.dynamicSet("tried_$ip$vm", flowType, retryTime)
	b.dynamicSet("tried_from_$ip$vm", "$addr", retryTime)
	b.dynamicSet("senders_$ip$vm", "$addr", addressTime)
	b.dynamicSet("probation_$ip$vm", "$addr", retryTime)
	b.dynamicSet("meters_$ip$vm", "inet_proto . $addr", meterTime)
	b.table.Sets = append(b.table.Sets, restrict.DropCounters("gate"+b.suffix))
	for _, name := range []string{countRefused, countSampled, countServed, countCompleted} {
		counters := table.Set{Name: name + b.suffix, Type: "inet_proto", Counter: true, Elements: table.ElementsOf(keyTCP, keyUDP)}
		b.table.Sets = append(b.table.Sets, counters)
	}
	flows := []string{"$in @answered_$ip$vm accept", "$in @overflow_$ip$vm accept"}
	b.chain("gate$vm", slices.Concat(flows, b.allow(g.allowed), restrict.AcceptTooBig(), []string{
		// Neighbour discovery: a router would have lowered the hop limit of 255.
		"meta protocol ip6 meta l4proto icmpv6 @nh,56,8 255 accept",
		// DHCP
		"udp sport 67 udp dport 68 limit rate 10/second accept",
		"udp sport 547 udp dport 546 limit rate 10/second accept",
		"tcp flags & (syn|ack) == syn goto syn$vm",
		"$in @opening_$ip$vm " + limit(handshakePackets*g.tcp.known) + " accept",
		"meta l4proto tcp goto segment$vm",
		"meta l4proto . $ip saddr @peers_$ip$vm " + limit(g.tunnels) + " accept",
		"meta l4proto != tcp goto datagram$vm",
		restrict.Drop("gate$vm"),
	})...)

	sample := "add @sample_$ip$vm { $in } " + count(countSampled)
	b.class(class{
		name: "syn", rates: g.tcp, known: "proven",
		onSample: []string{sample}, onAdmit: []string{"add @opening_$ip$vm { $in }"}, onRefuse: []string{count(countRefused)},
	})
	b.class(class{name: "segment", rates: g.tcp, known: "proven"})
	b.class(class{
		name: "datagram", rates: g.datagrams, known: "senders",
		onSample: []string{sample}, onRefuse: []string{count(countRefused)},
		// Nothing proves the sender of a datagram, so no new one is remembered during a flood. Nor is one from just before it: the first
		// sources of a flood would use up the limit of returning clients.
		onAdmit: []string{
			"meta protocol @datagram_flood$vm $ip saddr @probation_$ip$vm delete @senders_$ip$vm { $ip saddr } accept",
			"$ip saddr @senders_$ip$vm update @senders_$ip$vm { $ip saddr } accept",
			"meta protocol != @datagram_flood$vm add @senders_$ip$vm { $ip saddr } add @probation_$ip$vm { $ip saddr }",
		},
		// A resolver retries from another port, and fragments have no ports. A flood from a small network repeats addresses, too, so this
		// rate has less headroom.
		lastChance: []string{
			"$ip saddr @tried_from_$ip$vm " + limit(max(g.datagrams.flooded, g.datagrams.normal*3/4)) + " goto datagram_admit$vm",
			"add @tried_from_$ip$vm { $ip saddr }",
		},
	})
}

// class is a class of packets with its own limits, so that a flood of one class leaves room for the others.
type class struct {
	name  string
	rates rates
	known string // the set with the addresses of returning clients

	onSample, onAdmit, onRefuse, lastChance []string // further rules
}

// class adds the chains of a class. A packet above one limit goes on to the next rule, so that a client whose address is forged by a
// flood still gets through by retrying.
func (b builder) class(c class) {
	named := func(part string) string { return c.name + "_" + part + "$vm" }
	flood, sample, retry, admit, refuse := named("flood"), named("sample"), named("retry"), named("admit"), named("refuse")
	normal := limit(c.rates.normal)
	b.dynamicSet(flood, "ether_type", floodTime)
	b.chain(c.name+"$vm", slices.Concat([]string{
		fmt.Sprintf("$ip saddr @%s_$ip$vm add @meters_$ip$vm { meta l4proto . $ip saddr limit rate %s } %s goto %s",
			c.known, restrict.PacketLimit(c.rates.normal), limit(c.rates.known), admit),
		fmt.Sprintf("limit rate over %d/second burst %d packets update @%s { meta protocol }", c.rates.known, c.rates.known/2, flood),
		fmt.Sprintf("meta protocol != @%s %s goto %s", flood, normal, sample),
		fmt.Sprintf("meta protocol @%s %s goto %s", flood, limit(c.rates.flooded), sample),
		"$in @tried_$ip$vm goto " + retry,
		"add @tried_$ip$vm { $in }",
	}, c.lastChance, []string{"goto " + refuse})...)
	b.chain(sample, append(c.onSample, "goto "+admit)...)
	b.chain(retry, normal+" goto "+admit, "goto "+refuse)
	b.chain(admit, append(c.onAdmit, "accept")...)
	b.chain(refuse, append(c.onRefuse, restrict.Drop("gate$vm"))...)
}
