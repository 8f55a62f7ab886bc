package blocklayout

import (
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/internal/testpacket"
	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
)

// Nearly all packets concern no block. So each base chain begins with a fast path, the "first look", which accepts a packet if none of its
// fields is in any set. It reads the sets of class nftset.AnyClass, which contain the union of the keys of all treatments. The driver
// derives them from the other sets; its callers never see them.

// mostLookups limits the lookups of one first look, because the kernel stores at most 4 KiB of a rule. With more prefix lengths in use,
// all packets of that IP version go through all rules.
const mostLookups = 32

// firstLook returns the rules that accept packets which no block concerns. Frames that are not IP, or have several VLAN tags, go on to all
// rules.
func (c chain) firstLook(s setList) (rules [][]expr.Any) {
	if c.sort == "" || c.unless != nil {
		return nil
	}
	accept := nftrule.Verdict(expr.VerdictAccept, "")
	links, n := c.absent(s, inFirstLook, nftset.Tap, nftset.MAC)
	if !slices.Contains(c.matches, nftrule.Dest) {
		if n == 0 {
			return nil
		}
		return [][]expr.Any{nftrule.Join(links, accept)}
	}
	if c.family == ruleset.Inet && c.hook == unix.NF_INET_PRE_ROUTING {
		if s.has(fsm.Reject, enforce.Page) { // a bridge marks frames to reject, and may have matched them by MAC address
			accept = nftrule.Join(nftrule.LacksMark(nftrule.MarkReject), accept)
		}
		rules = append(rules, alreadyFiltered(s))
	}
	for _, k := range []nftset.Kind{nftset.IPv4, nftset.IPv6} {
		if addresses, n := c.absent(s, inFirstLook, k); n <= mostLookups {
			rules = append(rules, nftrule.Join(nftrule.IsProtocol(c.family, k), addresses, links, c.notCanary(k), accept))
		}
	}
	return rules
}

// alreadyFiltered returns the rule by which inet prerouting accepts packets from a bridge, also those that br_netfilter shows here. They
// have passed the bridge's rules, and go on only if the node may have to answer them: the bridge has marked them, or they go to port 80.
func alreadyFiltered(s setList) []expr.Any {
	rule := nftrule.IsBridge(nftrule.MetaIIFKind)
	if s.answers() {
		rule = nftrule.Join(rule, nftrule.LacksMark(nftrule.MarkReject, nftrule.MarkVisitor), nftrule.NotToHTTP())
	}
	return nftrule.Join(rule, nftrule.Verdict(expr.VerdictAccept, ""))
}

func inFirstLook(n namedSet) bool { return n.inFirstLook }

// inUse reports whether a base chain can drop or answer any packet. Otherwise it does not exist, since even an empty hook takes time.
func (c chain) inUse(s setList) bool {
	_, lookups := c.absent(s, inFirstLook, nftset.Tap, nftset.MAC, nftset.IPv4, nftset.IPv6)
	getsMarkedFrames := c.family == ruleset.Inet && c.hook == unix.NF_INET_PRE_ROUTING && s.answers()
	return lookups > 0 || getsMarkedFrames || c.notCanary(nftset.IPv4) != nil
}

// notCanary returns a test that fails for the canary's packets, nil if the chain need not drop them. The kernel makes such short
// comparisons without a function call.
func (c chain) notCanary(k nftset.Kind) []expr.Any {
	const protocolAt, nextHeaderAt = 9, 6 // offsets in the headers of IPv4 and IPv6
	switch inBridge := c.family == ruleset.Bridge && c.hook == unix.NF_INET_PRE_ROUTING; {
	case inBridge && k == nftset.IPv4:
		return []expr.Any{nftrule.Load(expr.PayloadBaseNetworkHeader, protocolAt, 1), nftrule.Compare(expr.CmpOpNeq, testpacket.Protocol)}
	case inBridge:
		return []expr.Any{nftrule.Load(expr.PayloadBaseNetworkHeader, nextHeaderAt, 1), nftrule.Compare(expr.CmpOpNeq, testpacket.Protocol)}
	case c.family == ruleset.Inet && c.hook == unix.NF_INET_LOCAL_OUT && k == nftset.IPv4:
		return append(nftrule.Outer.Address(ruleset.Inet, nftrule.Dest, k), nftrule.Compare(expr.CmpOpNeq, testpacket.IPv4().AsSlice()...))
	}
	return nil
}

// absent returns expressions that match a packet which is in none of the chosen sets of the given kinds, and the number of their lookups.
// Destinations come first, so that a flood leaves the first look early. An address is loaded once, and masked to shorter and shorter
// lengths: s has them in this order. An inverted lookup leaves the counters of elements alone.
func (c chain) absent(s setList, chosen func(namedSet) bool, kinds ...nftset.Kind) (list []expr.Any, lookups int) {
	for _, m := range []nftrule.Match{nftrule.Dest, nftrule.Source, nftrule.DestMAC, nftrule.OutTap, nftrule.InTap, nftrule.SourceMAC} {
		load := c.field
		for _, n := range s {
			b := n.id.Base
			if n.id.Family != c.family || !chosen(n) || !slices.Contains(kinds, b.Kind) || !slices.Contains(c.matches, m) || !m.LooksFor(b.Kind) {
				continue
			}
			list = append(append(list, load(b, m)...), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: n.name, Invert: true})
			load = func(b nftset.Base, _ nftrule.Match) []expr.Any { return nftrule.Shorten(b, unix.NFT_REG_1) }
			lookups++
		}
	}
	return list, lookups
}
