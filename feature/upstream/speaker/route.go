package speaker

import (
	"fmt"
	"net/netip"
	"strconv"

	"github.com/osrg/gobgp/v4/pkg/packet/bgp"
)

// Route is traffic that the peer is to discard: all packets to an address, or only some of them.
type Route struct {
	To netip.Addr
	// Protocol is 0 for all packets: then the peer gets an ordinary route with the blackhole community. Else it gets a FlowSpec rule for
	// this IP protocol and, unless First and Last are 0, these destination ports.
	Protocol    uint8
	First, Last uint16
}

// String returns the route for people: "203.0.113.7/32", or "203.0.113.7/32 udp/53".
func (r Route) String() string {
	to := netip.PrefixFrom(r.To, r.To.BitLen()).String()
	if r.Protocol == 0 {
		return to
	}
	name, known := map[uint8]string{1: "icmp", 6: "tcp", 17: "udp", 58: "icmpv6", 132: "sctp"}[r.Protocol]
	if !known {
		name = strconv.Itoa(int(r.Protocol))
	}
	switch {
	case r.First == 0 && r.Last == 0:
		return to + " " + name
	case r.First == r.Last:
		return fmt.Sprintf("%s %s/%d", to, name, r.First)
	}
	return fmt.Sprintf("%s %s/%d-%d", to, name, r.First, r.Last)
}

func (r Route) family() bgp.Family {
	switch {
	case r.Protocol == 0 && r.To.Is4():
		return bgp.RF_IPv4_UC
	case r.Protocol == 0:
		return bgp.RF_IPv6_UC
	case r.To.Is4():
		return bgp.RF_FS_IPv4_UC
	}
	return bgp.RF_FS_IPv6_UC
}

// nlri returns the NLRI of the route, by which BGP identifies it.
func (r Route) nlri() (bgp.NLRI, error) {
	prefix, err := bgp.NewIPAddrPrefix(netip.PrefixFrom(r.To, r.To.BitLen()))
	if err != nil || r.Protocol == 0 {
		return prefix, err
	}
	// The operators of RFC 8955, 4.2.1.1: == for a protocol or a single port, and >= with <= for a range.
	const equal, atLeast, atMost = bgp.DEC_NUM_OP_EQ, bgp.DEC_NUM_OP_GT_EQ, bgp.DEC_NUM_OP_AND | bgp.DEC_NUM_OP_LT_EQ
	item := func(op bgp.DECNumOp, value uint64) *bgp.FlowSpecComponentItem {
		return bgp.NewFlowSpecComponentItem(uint8(op), value)
	}
	rule := []bgp.FlowSpecComponentInterface{bgp.NewFlowSpecDestinationPrefix(prefix)}
	if r.To.Is6() {
		rule[0] = bgp.NewFlowSpecDestinationPrefix6(prefix, 0)
	}
	rule = append(rule, bgp.NewFlowSpecComponent(bgp.FLOW_SPEC_TYPE_IP_PROTO, []*bgp.FlowSpecComponentItem{item(equal, uint64(r.Protocol))}))
	if r.First != 0 || r.Last != 0 {
		ports := []*bgp.FlowSpecComponentItem{item(equal, uint64(r.First))}
		if r.First != r.Last {
			ports = []*bgp.FlowSpecComponentItem{item(atLeast, uint64(r.First)), item(atMost, uint64(r.Last))}
		}
		rule = append(rule, bgp.NewFlowSpecComponent(bgp.FLOW_SPEC_TYPE_DST_PORT, ports))
	}
	return bgp.NewFlowSpecUnicast(r.family(), rule)
}

// announce returns the message that gives a route to the peer.
func (s *session) announce(r Route) (*bgp.BGPMessage, error) {
	nlri, err := r.nlri()
	if err != nil {
		return nil, err
	}
	attributes := []bgp.PathAttributeInterface{bgp.NewPathAttributeOrigin(bgp.BGP_ORIGIN_ATTR_TYPE_IGP), bgp.NewPathAttributeAsPath(s.path())}
	if s.LocalAS == s.PeerAS {
		attributes = append(attributes, bgp.NewPathAttributeLocalPref(localPreference))
	}
	routes := []bgp.PathNLRI{{NLRI: nlri}}
	if r.Protocol != 0 {
		reach, err := bgp.NewPathAttributeMpReachNLRI(r.family(), routes)
		drop := bgp.NewPathAttributeExtendedCommunities([]bgp.ExtendedCommunityInterface{bgp.NewTrafficRateExtended(0, 0)})
		return bgp.NewBGPUpdateMessage(nil, append(attributes, drop, reach), nil), err
	}
	if len(s.Communities) > 0 {
		attributes = append(attributes, bgp.NewPathAttributeCommunities(s.Communities))
	}
	var large []*bgp.LargeCommunity
	for _, c := range s.LargeCommunities {
		large = append(large, bgp.NewLargeCommunity(c[0], c[1], c[2]))
	}
	if len(large) > 0 {
		attributes = append(attributes, bgp.NewPathAttributeLargeCommunities(large))
	}
	if r.To.Is4() {
		next, err := bgp.NewPathAttributeNextHop(s.nextHop(r))
		return bgp.NewBGPUpdateMessage(nil, append(attributes, next), routes), err
	}
	reach, err := bgp.NewPathAttributeMpReachNLRI(r.family(), routes, s.nextHop(r))
	return bgp.NewBGPUpdateMessage(nil, append(attributes, reach), nil), err
}

// localPreference is the LOCAL_PREF of routes for a peer in the same AS. It is above the default of 100, so that these routes win over the
// ordinary ones.
const localPreference = 200

// path returns the AS path: only this AS, or nothing for a peer in the same one.
func (s *session) path() []bgp.AsPathParamInterface {
	switch {
	case s.LocalAS == s.PeerAS:
		return nil
	case s.wideAS:
		return []bgp.AsPathParamInterface{bgp.NewAs4PathParam(bgp.BGP_ASPATH_ATTR_TYPE_SEQ, []uint32{s.LocalAS})}
	}
	return []bgp.AsPathParamInterface{bgp.NewAsPathParam(bgp.BGP_ASPATH_ATTR_TYPE_SEQ, []uint16{shortAS(s.LocalAS)})}
}

// withdraw returns the message that takes a route back.
func (s *session) withdraw(r Route) (*bgp.BGPMessage, error) {
	nlri, err := r.nlri()
	if err != nil {
		return nil, err
	}
	routes := []bgp.PathNLRI{{NLRI: nlri}}
	if r.family() == bgp.RF_IPv4_UC {
		return bgp.NewBGPUpdateMessage(routes, nil, nil), nil
	}
	unreach, err := bgp.NewPathAttributeMpUnreachNLRI(r.family(), routes)
	return bgp.NewBGPUpdateMessage(nil, []bgp.PathAttributeInterface{unreach}, nil), err
}

// impossible returns why the peer can't be given a route, or "".
func (s *session) impossible(r Route) string {
	switch {
	case !s.families[r.family()] && r.Protocol != 0:
		return "the peer has not negotiated FlowSpec for " + version(r.To)
	case !s.families[r.family()]:
		return "the peer has not negotiated routes for " + version(r.To)
	case r.Protocol == 0 && !s.nextHop(r).IsValid():
		return "there is no next hop for " + version(r.To)
	}
	return ""
}

func version(a netip.Addr) string {
	if a.Is4() {
		return "IPv4"
	}
	return "IPv6"
}

// nextHop returns the next hop of a route: that of the options, or else this end of the session.
func (s *session) nextHop(r Route) netip.Addr {
	hop := s.NextHop6
	if r.To.Is4() {
		hop = s.NextHop4
	}
	if !hop.IsValid() && s.local.Is4() == r.To.Is4() {
		hop = s.local
	}
	return hop
}
