// Package table declares nftables tables as plain data. A feature says which tables it wants, and the driver of the node makes the kernel
// hold them; see feature.Table.
//
// Rules, types and elements are written in the syntax of nft and mean the same. Supported are, in rules:
//
//   - fields: iifname, oifname, iiftype, meta iifkind, oifkind, mark, protocol, nfproto and l4proto; ether saddr, daddr and type; arp
//     operation, saddr ether, saddr ip, daddr ether and daddr ip; ip saddr, daddr, protocol and frag-off; ip6 saddr and daddr; frag
//     frag-off; icmp type; icmpv6 type and taddr; tcp and udp sport and dport, th sport and dport; tcp flags; tcp option maxseg size; ct
//     state, status and mark; any other as raw payload (base, offset and length in bits), as in @nh,48,16
//   - tests: FIELD VALUE, with == != < <= > >= in between; a mask, as in "tcp flags & (syn|ack) == syn" or "tcp flags syn / syn,ack";
//     prefixes (10.0.0.0/8), ranges of ports (80-90), beginnings of names ("pv*")
//   - sets: FIELD @SET, FIELD != @SET, FIELD . FIELD @SET; "add", "update" or "delete" @SET { FIELD . FIELD limit rate over 5/second }
//   - verdict maps: FIELD vmap @SET
//   - changes: ip saddr and daddr, ip6 saddr, udp sport and dport, addresses in arp, ether saddr and daddr, meta mark and tcp option
//     maxseg size, as in "meta mark set 1"
//   - the rest: counter, limit rate, synproxy, accept, drop, return, jump, goto
//
// Sets in rules ({ 80, 443 }) are not supported: declare them. To support more of nft's syntax, extend package enforce/nft/syntax.
package table

import (
	"errors"
	"strings"
	"time"

	"github.com/palisade/palisade/enforce"
)

// ErrUnsupported means that the kernel lacks what a table needs.
var ErrUnsupported = errors.New("the kernel does not support these nftables rules")

// Table is a table of one family. All tables of a feature have the same name in the kernel, which is not part of the declaration.
type Table struct {
	Family Family
	// Sets are filled in this order, before rules use them, and emptied in the reverse order.
	Sets   []Set
	Chains []Chain
	// Devices are the interfaces whose packets a table of the family netdev sees, by name. Its chains have no Hook.
	Devices  map[string]Device
	Priority int32 // of the hooks of Devices; see Chain
}

// Device is a network interface with base chains of its own.
type Device struct {
	Index int
	// Ingress and Egress are the chains for packets that come in and go out. They must exist as long as the table does.
	Ingress, Egress string
}

// Family says which packets a table sees.
type Family string

// The families of tables.
const (
	Bridge Family = "bridge" // frames that pass a bridge of this node, also those to and from the node itself
	ARP    Family = "arp"    // ARP from and to this node, on interfaces that are not ports of a bridge. Some kernels lack it.
	Inet   Family = "inet"   // IPv4 and IPv6 packets that this node receives, sends or routes
	Netdev Family = "netdev" // frames that pass the interfaces in Table.Devices
)

// Set is a set that rules look into, or write to.
type Set struct {
	Name string
	Type string // of the elements: "ipv4_addr", or "ifname . ether_addr"
	// Elements are what the set contains, each once. They can't be prefixes: declare a set for each length, and look it up in rules with a
	// mask.
	Elements Elements
	Counter  bool // each element counts the packets that match it
	// Raw says that rules look up raw payload in the second part of the type, as in "iifname . @th,64,128". The first part must be ifname or
	// ether_addr. nft then prints the second as an integer, because it could not load its own output otherwise.
	Raw bool
	// Verdicts makes the set a verdict map. Its elements come from Jump.
	Verdicts bool
	// Gradual is for large sets. Their elements are changed in small transactions, so that other changes need not wait: first all that are
	// added, in the order of the sets, then those that are removed. Rules must be right with each of these states. See UnfinishedError.
	Gradual bool

	// Dynamic is true for a set that rules fill, by "add @NAME { … }" or "update @NAME { … }". The driver leaves its elements alone.
	Dynamic bool
	Size    uint32        // most elements; 0: no limit, which is not possible for a dynamic set
	Timeout time.Duration // elements are forgotten after it; 0: never
}

// Elements are the elements of a set as nft shows them: "10.7.0.2", or "vnet1 . 52:54:00:00:00:02", in lower case, and addresses in their
// short form. Copies share memory, so it is cheap to change a copy of a large set, and to compare it with the original.
type Elements = enforce.Map[struct{}]

// ElementsOf returns Elements with this content.
func ElementsOf(list ...string) Elements {
	all := make(map[string]struct{}, len(list))
	for _, e := range list {
		all[e] = struct{}{}
	}
	return enforce.MapOf(all)
}

const jumpsTo = " : jump "

// Jump returns the element of a verdict map by which packets with a key jump to a chain.
func Jump(key, chain string) string { return key + jumpsTo + chain }

// CutJump is the inverse of Jump. For an element of a plain set, chain is "".
func CutJump(element string) (key, chain string) {
	key, chain, _ = strings.Cut(element, jumpsTo)
	return key, chain
}

// UnfinishedError says that the kernel has the tables, except for some elements of gradual sets. The next call goes on with these.
type UnfinishedError struct {
	Sets []string // their names
}

func (e *UnfinishedError) Error() string {
	return "these sets are still being loaded: " + strings.Join(e.Sets, ", ")
}

// Chain is a list of rules.
type Chain struct {
	Name string
	// Hook is where packets enter the chain: "prerouting", "input", "forward", "output" or "postrouting". It is empty for a chain that
	// others jump to. The family arp has "input" and "output".
	Hook     string
	Priority int32    // of the hook: chains with lower numbers come first. Blocks have -500.
	Rules    []string // in order: `iifname "pv*" tcp flags syn tcp option maxseg size set 1390`. A packet that no rule decides about passes.
	// Reroute gives a chain at the hook "output" of the family inet the type "route": if its rules change the addresses of a packet, the
	// kernel looks up the route again.
	Reroute bool
}
