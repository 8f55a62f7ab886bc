package response

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/palisade/palisade/enforce/table"
)

// service is what the SYN proxy answers for: a range of TCP ports at an address, or at all addresses of a prefix.
type service struct {
	Prefix      netip.Prefix
	First, Last uint16 // ports, both included
}

// compare orders services by prefix, then by port.
func (s service) compare(o service) int {
	return cmp.Or(s.Prefix.Compare(o.Prefix), cmp.Compare(s.First, o.First), cmp.Compare(s.Last, o.Last))
}

// family has the parts of the rules that differ between IPv4 and IPv6.
type family struct {
	ip, address string // the names of the protocol and of its addresses in nftables
	proxy       string // statement that answers a request with a cookie, or checks the cookie in an acknowledgement
}

// families returns the families for IPv4 and IPv6. Their SYN proxy announces no window scaling, because the kernel only learns the VM's
// scale factor when it connects to the VM, which is after it has answered the client.
func families() []family {
	return []family{
		{"ip", "ipv4_addr", "synproxy mss 1460 timestamp sack-perm"},
		{"ip6", "ipv6_addr", "synproxy mss 1440 timestamp sack-perm"},
	}
}

func (s service) family() family {
	if s.Prefix.Addr().Is4() {
		return families()[0]
	}
	return families()[1]
}

const (
	// priorityHandshake is the priority of the chain that checks cookies. It comes before the filters of other programs, because many of
	// them drop packets of unknown connections. Clients do not bypass these filters: the chain that sends cookies comes after them
	// (priorityRequest), so a client gets a cookie only if its SYN has passed them.
	priorityHandshake = -10
	priorityRequest   = 10

	// triedSize and triedTimeout limit the set of connections whose first acknowledgement was already checked for a cookie.
	triedSize    = 65536
	triedTimeout = 30 * time.Second
)

// rules returns the table of the SYN proxy. It answers SYNs to services with cookies, and checks the cookies that come back. ended are
// services that it does not answer any more: clients may still return cookies for them. DESIGN.md explains the rules.
func rules(services, ended []service) table.Table {
	request := table.Chain{Name: "request", Hook: "forward", Priority: priorityRequest, Rules: []string{skipBridged}}
	for _, s := range services {
		// With br_netfilter, conntrack sees a SYN twice if it comes from a bridged VM here and an outside router sends it back to be
		// routed. The second time, the connection is already confirmed. The kernel would translate the packets of such a connection twice,
		// so the SYN goes to the VM without the proxy.
		isNew := " tcp flags & (fin|syn|rst|ack) == syn ct state new ct status & confirmed == 0 "
		request.Rules = append(request.Rules, s.match()+isNew+s.family().proxy)
	}
	handshake := table.Chain{Name: "handshake", Hook: "forward", Priority: priorityHandshake, Rules: []string{skipBridged}}
	for _, s := range slices.Concat(services, ended) {
		handshake.Rules = append(handshake.Rules, s.match()+" tcp flags & (fin|syn|rst|ack) == ack goto finish_"+s.family().ip)
	}
	t := table.Table{Family: table.Inet, Chains: []table.Chain{request, handshake}}
	for _, f := range families() {
		t.Sets = append(t.Sets, table.Set{
			Name: "tried_" + f.ip, Type: f.address + " . inet_service . " + f.address + " . inet_service",
			Dynamic: true, Size: triedSize, Timeout: triedTimeout,
		})
		t.Chains = append(t.Chains, table.Chain{Name: "finish_" + f.ip, Rules: f.finish()})
	}
	return t
}

// skipBridged excludes packets that only pass a bridge, which br_netfilter shows to the chains as well. It is a rule of its own because
// `oifkind != bridge` does not match a device without a kind, such as a physical NIC.
const skipBridged = "meta oifkind bridge return"

// match returns a test for packets to a service.
func (s service) match() string {
	ports := strconv.FormatUint(uint64(s.First), 10)
	if s.Last != s.First {
		ports += fmt.Sprintf("-%d", s.Last)
	}
	return fmt.Sprintf("%s daddr %s tcp dport %s", s.family().ip, s.Prefix.Masked(), ports)
}

// finish returns the rules for an acknowledgement of an unknown connection. Either the client returns a cookie, or the connection is older
// than the rules. The kernel checks the first such packet of a connection, and drops it if it has no valid cookie. The next one passes, so
// an old connection loses one packet, which its client sends again. The kernel then tracks the connection, which needs
// nf_conntrack_tcp_loose=1.
func (f family) finish() []string {
	connection := fmt.Sprintf("%[1]s saddr . tcp sport . %[1]s daddr . tcp dport", f.ip)
	return []string{
		"ct state invalid " + f.proxy, // the client sent its cookie again, before the VM answered the kernel's SYN
		"ct state untracked return",
		"ct status confirmed return",
		connection + " @tried_" + f.ip + " return",
		"add @tried_" + f.ip + " { " + connection + " } " + f.proxy,
		f.proxy, // reached only if the set is full
	}
}
