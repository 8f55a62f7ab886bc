package nftrule

import (
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/internal/control"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/enforce/nft/syntax"
	"github.com/palisade/palisade/fsm"
)

const (
	// mostBytes and mostPackets are the highest rates per second for which the kernel's arithmetic stays within 64 bits: it multiplies and
	// divides a second in ns by the rate.
	mostBytes, mostPackets = 18_000_000_000, 1_000_000_000
	// SlackBytes are added to the burst of one second that the kernel allows. A packet that an interface has merged from many has up to 64
	// KiB, and could otherwise never pass a low limit.
	SlackBytes = 128 << 10
)

// TreatmentRules returns the rules of a treatment's chain.
func TreatmentRules(f nfnetlink.Family, t enforce.Terms) [][]expr.Any {
	discard := append([]expr.Any{&expr.Counter{}}, DropIn(f)...)
	rules := spareControl(f, t)
	if t.Kind == fsm.Limit {
		for _, l := range limits(t.Rate) {
			rules = append(rules, append([]expr.Any{l}, discard...))
		}
		return rules
	}
	var byPort, unread [][]expr.Any
	for _, r := range t.Ports {
		rule := slices.Concat(L4(r.Protocol), inRange(r), discard)
		if r.First == 0 && r.Last == 0 {
			rules = append(rules, rule)
			continue
		}
		byPort = append(byPort, rule)
		unread = append(unread, append(L4(r.Protocol), discard...))
	}
	back := Verdict(expr.VerdictReturn, "")
	if len(byPort) > 0 {
		// Later fragments have no ports, and are useless without the first one.
		rules = append(rules, append(laterFragment4(f), back...), append(laterFragment6(f), back...))
		rules = append(rules, byPort...)
		anyPort := []expr.Any{Load(expr.PayloadBaseTransportHeader, 2, 2), Compare(expr.CmpOpGte, 0, 0)}
		rules = append(rules, append(anyPort, back...))
		rules = append(rules, unread...)
	}
	// Remaining packets have other protocols, or headers that can't be read: behind several VLAN tags, or cut short.
	rules = append(rules, slices.Concat([]expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: unix.NFT_REG_1}, Compare(expr.CmpOpGte, 0),
	}, back))
	if f == ruleset.Inet {
		return append(rules, discard)
	}
	for _, protocol := range [][]byte{{0x08, 0x00}, {0x86, 0xdd}, {0x81, 0x00}, {0x88, 0xa8}} {
		rules = append(rules, append(MetaIs(expr.MetaKeyPROTOCOL, protocol...), discard...))
	}
	if f == ruleset.Netdev {
		return portsOnDevices(rules, discard)
	}
	return rules
}

func laterFragment4(f nfnetlink.Family) []expr.Any {
	return slices.Concat(IsProtocol(f, nftset.IPv4), []expr.Any{Load(expr.PayloadBaseNetworkHeader, 6, 2)}, hasBits(0x1f, 0xff))
}

func laterFragment6(f nfnetlink.Family) []expr.Any {
	offset := &expr.Exthdr{DestRegister: unix.NFT_REG_1, Type: unix.IPPROTO_FRAGMENT, Offset: 2, Len: 2, Op: expr.ExthdrOpIpv6}
	return slices.Concat(IsProtocol(f, nftset.IPv6), []expr.Any{offset}, hasBits(0xff, 0xf8))
}

// hasBits matches if any of these bits is set in the loaded value.
func hasBits(bits ...byte) []expr.Any {
	none := make([]byte, len(bits))
	return []expr.Any{
		&expr.Bitwise{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: uint32(len(bits)), Mask: bits, Xor: none},
		Compare(expr.CmpOpNeq, none...),
	}
}

func inRange(r fsm.PortRange) []expr.Any {
	switch {
	case r.First == 0 && r.Last == 0:
		return nil
	case r.First == r.Last:
		return PortIs(2, r.First)
	default:
		return []expr.Any{
			Load(expr.PayloadBaseTransportHeader, 2, 2),
			Compare(expr.CmpOpGte, byte(r.First>>8), byte(r.First)),
			Compare(expr.CmpOpLte, byte(r.Last>>8), byte(r.Last)),
		}
	}
}

// limits returns tests for packets over the rate. The kernel always allows a burst of one second for bytes, so packets get the same.
func limits(r fsm.Rate) (tests []*expr.Limit) {
	bytes := r.Bits / 8
	if r.Packets > 0 {
		rate := min(r.Packets, mostPackets)
		tests = append(tests, &expr.Limit{Type: expr.LimitTypePkts, Rate: rate, Over: true, Unit: expr.LimitTimeSecond, Burst: uint32(rate)})
		bytes = enforce.BytesFor(rate)
	}
	return append(tests, &expr.Limit{Type: expr.LimitTypePktBytes, Rate: max(1, min(bytes, mostBytes)), Over: true,
		Unit: expr.LimitTimeSecond, Burst: SlackBytes})
}

// spareControl returns the rules by which control packets leave the chain of a treatment.
func spareControl(f nfnetlink.Family, t enforce.Terms) (rules [][]expr.Any) {
	var matches []string
	if t.Kind == fsm.Limit && f != ruleset.Inet {
		matches = append(matches, control.ARP)
	}
	if f != ruleset.ARP {
		for _, class := range control.Classes(t.Direction, t.Ports, 0) {
			matches = append(matches, class.Matches...)
		}
	}
	for _, match := range matches {
		rule, err := syntax.Rule(byte(f), match+" "+control.Limit+" return")
		if err != nil {
			panic(err) //nolint:forbidigo // the texts are constants, and the tests compile each of them
		}
		rules = append(rules, rule)
	}
	return rules
}
