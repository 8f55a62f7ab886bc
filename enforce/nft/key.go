package nft

import (
	"fmt"
	"net/netip"
	"regexp"
	"strconv"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
)

// kind is the type of a set's elements. Rules look into the sets in the order of their kinds.
type kind uint8

const (
	kindTap kind = iota + 1
	kindMAC
	kind4
	kind6
	// kindChain stands for the chain of a treatment instead of a set. The class of the base is then the treatment.
	kindChain
)

// base identifies a set, the same in all tables. It is the name of the set without the generation.
type base struct {
	// class is the treatment of the elements. Elements with chains share one verdict map for each kind and direction ("limit_in"), which has
	// the chain of each element.
	class string
	kind  kind
	bits  uint8 // prefix length of addresses
	// slot numbers the verdict maps of a class. A map has one chain for each key, so a key with three treatments is in the first three maps.
	slot uint16
}

// exactBases returns the sets that always exist. Other sets exist only while they have elements, because each costs every packet two
// lookups.
func exactBases() []base {
	return []base{{kind: kindTap}, {kind: kindMAC}, {kind: kind4, bits: 32}, {kind: kind6, bits: 128}}
}

func (b base) String() string {
	s := b.class
	if b.slot > 0 {
		s += fmt.Sprintf("_%d", b.slot+1)
	}
	if s != "" && b.kind != kindChain {
		s += "_"
	}
	switch b.kind {
	case kindTap:
		return s + "taps"
	case kindMAC:
		return s + "macs"
	case kind4:
		return fmt.Sprintf("%sa4_%d", s, b.bits)
	case kind6:
		return fmt.Sprintf("%sa6_%d", s, b.bits)
	default:
		return s
	}
}

// name returns the set's name in the kernel. A set that outgrew its size is replaced by the next generation.
func (b base) name(generation int) string {
	if generation <= 1 {
		return b.String()
	}
	return fmt.Sprintf("%s.%d", b, generation)
}

var (
	setPattern  = regexp.MustCompile(`^(?:(.+)_)?(taps|macs|a4|a6)(?:_(\d+))?(?:\.(\d+))?$`)
	slottedName = regexp.MustCompile(`^(.+)_(\d+)$`)
)

// splitName reads the parts of a set's name, without checks. The generation is 0 if the name has none.
func splitName(s string) (b base, generation int) {
	if m := setPattern.FindStringSubmatch(s); m != nil {
		bits, _ := strconv.ParseUint(m[3], 10, 8)
		b = base{class: m[1], kind: map[string]kind{"taps": kindTap, "macs": kindMAC, "a4": kind4, "a6": kind6}[m[2]], bits: uint8(bits)}
		generation, _ = strconv.Atoi(m[4])
	}
	return b, generation
}

// parseName is the inverse of base.name.
func parseName(s string) (b base, generation int, ok bool) {
	b, generation = splitName(s)
	if slotted := slottedName.FindStringSubmatch(b.class); slotted != nil && isChained(slotted[1]) {
		slot, _ := strconv.ParseUint(slotted[2], 10, 16)
		b.class, b.slot = slotted[1], uint16(max(slot, 1)-1)
	}
	generation = max(generation, 1)
	if !b.known() || b.name(generation) != s {
		return base{}, 0, false
	}
	return b, generation, true
}

// blockSet reports whether a set has elements of blocks or the index marker.
func blockSet(name string) bool {
	_, _, ours := parseName(name)
	return ours || name == ruleset.MarkerSet
}

// known reports whether we ever create such a set.
func (b base) known() bool {
	t, ok := terms(b.class)
	switch b.kind {
	case kindTap:
		ok = ok && b.bits == 0 && t.Kind != enforce.Page
	case kindMAC:
		ok = ok && b.bits == 0 && t.Kind != enforce.Page && t.Kind != enforce.Bridge
	case kind4:
		ok = ok && b.bits >= 1 && b.bits <= 32 && t.Kind != enforce.Here && t.Kind != enforce.Bridge
	case kind6:
		ok = ok && b.bits >= 1 && b.bits <= 128 && t.Kind != enforce.Here && t.Kind != enforce.Bridge
	default:
		return false
	}
	return ok && (b.slot == 0 || t.Chained())
}

// terms returns what a class does with its elements. For a class with chains, only the kind and the direction are set.
func terms(class string) (t enforce.Terms, ok bool) {
	if class == "" {
		return enforce.Treatment("").Terms()
	}
	if class == anyClass {
		return enforce.Terms{Kind: anyKind}, true
	}
	for _, k := range []fsm.Kind{fsm.Ports, fsm.Limit} {
		for _, d := range []fsm.Direction{fsm.In, fsm.Out} {
			if t = (enforce.Terms{Kind: k, Direction: d}); class == t.Class() {
				return t, true
			}
		}
	}
	t, ok = enforce.Treatment(class).Terms()
	return t, ok && !t.Chained()
}

func isChained(class string) bool {
	t, ok := terms(class)
	return ok && t.Chained()
}

// chained reports whether the set is a verdict map, in which each element has a chain.
func (b base) chained() bool { return b.class != "" && b.kind != kindChain && isChained(b.class) }

// transient reports whether the set exists only while it has an element.
func (b base) transient() bool { return (b.class != "" || b.masked()) && !b.keptEmpty() }

func (b base) masked() bool {
	return b.kind == kind4 && b.bits < 32 || b.kind == kind6 && b.bits < 128
}

// in reports whether the table of a family has this set. Hardware addresses and ports of bridges are matched where frames have them: on
// bridges and devices. The table of devices has no sets for answers, because the node can't answer there. ARP packets are matched by
// interface alone.
func (b base) in(f nfnetlink.Family) bool {
	t, _ := terms(b.class)
	if t.Kind == anyKind {
		return f == ruleset.Bridge || f == ruleset.Inet && b.kind != kindMAC
	}
	if f == ruleset.ARP {
		return b.kind == kindTap && ruleset.Treats(f, t.Kind)
	}
	if f == ruleset.Bridge || b.class == "" {
		return f != ruleset.Inet || b.kind != kindMAC
	}
	if f == ruleset.Netdev {
		return t.Kind != enforce.Bridge && t.Kind != enforce.Page && t.Kind != enforce.Here
	}
	return b.kind != kindMAC && t.Kind != enforce.Bridge
}

// flags returns the flags of the set in nf_tables.
func (b base) flags() uint32 {
	if b.chained() {
		return unix.NFT_SET_MAP
	}
	return 0
}

func (b base) keyLen() int { return int(b.kind.dataType().Bytes) }

// dataType returns the nft type of the keys, so that "nft list" shows them in readable form.
func (k kind) dataType() nftables.SetDatatype {
	switch k {
	case kindTap:
		return nftables.TypeIFName
	case kindMAC:
		return nftables.TypeEtherAddr
	case kind4:
		return nftables.TypeIPAddr
	default:
		return nftables.TypeIP6Addr
	}
}

// place is the location of an element in the kernel. For an element with a chain, keyOf returns the first slot.
type place struct {
	base base
	key  nfnetlink.Key
}

// keyOf returns the location of an element, or an error if the kernel can't hold it.
func keyOf(e enforce.Element) (base, nfnetlink.Key, error) {
	var k nfnetlink.Key
	fields := 0
	var b base
	if e.Tap != "" {
		fields++
		if len(e.Tap) >= unix.IFNAMSIZ {
			return b, k, fmt.Errorf("tap %q is longer than an interface name", e.Tap)
		}
		b = base{kind: kindTap}
		copy(k[:], e.Tap)
	}
	if e.MAC != (fsm.MAC{}) {
		fields++
		b = base{kind: kindMAC}
		copy(k[:], e.MAC[:])
	}
	if p := e.Prefix; p != (netip.Prefix{}) {
		fields++
		if !p.IsValid() || p.Bits() == 0 || p != p.Masked() || p.Addr().Is4In6() {
			return b, k, fmt.Errorf("prefix %v can't be an element", p)
		}
		list, address := keyOfList(enforce.ListElement{Prefix: p})
		b, k = list.base, address
	}
	if e.Treatment == "" && fields == 1 {
		return b, k, nil
	}
	t, ok := e.Treatment.Terms()
	switch {
	case !ok || fields > 1 || fields == 0 && !t.Chained():
		return b, k, fmt.Errorf("element %+v has %d fields or a treatment that is not known", e, fields)
	case fields == 0:
		return base{class: string(e.Treatment), kind: kindChain}, k, nil
	case t.Chained():
		b.class = t.Class()
	default:
		b.class = string(e.Treatment)
	}
	if !b.known() {
		return b, k, fmt.Errorf("element %v can't have this treatment", e)
	}
	return b, k, nil
}

// elementOf is the inverse of keyOf. chain is the chain of an element in a verdict map. ok is false for an element that we would not have
// written.
func elementOf(b base, k nfnetlink.Key, chain string) (e enforce.Element, ok bool) {
	switch b.kind {
	case kindTap:
		e.Tap = nfnetlink.AttrText(k[:])
	case kindMAC:
		e.MAC = fsm.MAC(k[:len(e.MAC)])
	case kind4:
		e.Prefix = netip.PrefixFrom(netip.AddrFrom4([4]byte(k[:4])), int(b.bits))
	default:
		e.Prefix = netip.PrefixFrom(netip.AddrFrom16([16]byte(k[:])), int(b.bits))
	}
	e.Treatment = enforce.Treatment(b.class)
	if b.chained() {
		e.Treatment = enforce.Treatment(chain)
	}
	b.slot = 0
	back, same, err := keyOf(e)
	return e, err == nil && back == b && same == k
}
