// Package nftset says in which set, and under which key, the kernel contains an element. It also names and sizes these sets.
package nftset

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
)

// Kind is the type of a set's elements. Rules look into the sets in the order of their kinds.
type Kind uint8

// The kinds of sets.
const (
	Tap Kind = iota + 1
	MAC
	IPv4
	IPv6
	// Chain stands for the chain of a treatment instead of a set. The class of the base is then the treatment.
	Chain
)

// Base identifies a set, the same in all tables. It is the name of the set without the generation.
type Base struct {
	// Class is the treatment of the elements. Elements with chains share one verdict map for each kind and direction ("limit_in"), which has
	// the chain of each element.
	Class string
	Kind  Kind
	Bits  uint8 // prefix length of addresses
	// Slot numbers the verdict maps of a class. A map has one chain for each key, so a key with three treatments is in the first three maps.
	Slot uint16
}

// ExactBases returns the sets that always exist. Other sets exist only while they have elements, because each costs every packet two
// lookups.
func ExactBases() []Base {
	return []Base{{Kind: Tap}, {Kind: MAC}, {Kind: IPv4, Bits: 32}, {Kind: IPv6, Bits: 128}}
}

func (b Base) String() string {
	s := b.Class
	if b.Slot > 0 {
		s += fmt.Sprintf("_%d", b.Slot+1)
	}
	if s != "" && b.Kind != Chain {
		s += "_"
	}
	switch b.Kind {
	case Tap:
		return s + "taps"
	case MAC:
		return s + "macs"
	case IPv4:
		return fmt.Sprintf("%sa4_%d", s, b.Bits)
	case IPv6:
		return fmt.Sprintf("%sa6_%d", s, b.Bits)
	default:
		return s
	}
}

// Name returns the set's name in the kernel. A set that outgrew its size is replaced by the next generation.
func (b Base) Name(generation int) string {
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
func splitName(s string) (b Base, generation int) {
	if m := setPattern.FindStringSubmatch(s); m != nil {
		bits, _ := strconv.ParseUint(m[3], 10, 8)
		b = Base{Class: m[1], Kind: map[string]Kind{"taps": Tap, "macs": MAC, "a4": IPv4, "a6": IPv6}[m[2]], Bits: uint8(bits)}
		generation, _ = strconv.Atoi(m[4])
	}
	return b, generation
}

// ParseName is the inverse of Base.Name.
func ParseName(s string) (b Base, generation int, ok bool) {
	b, generation = splitName(s)
	if slotted := slottedName.FindStringSubmatch(b.Class); slotted != nil && isChained(slotted[1]) {
		slot, _ := strconv.ParseUint(slotted[2], 10, 16)
		b.Class, b.Slot = slotted[1], uint16(max(slot, 1)-1)
	}
	generation = max(generation, 1)
	if !b.known() || b.Name(generation) != s {
		return Base{}, 0, false
	}
	return b, generation, true
}

// BlockSet reports whether a set has elements of blocks or the index marker.
func BlockSet(name string) bool {
	_, _, ours := ParseName(name)
	return ours || name == ruleset.MarkerSet
}

// known reports whether we ever create such a set.
func (b Base) known() bool {
	t, ok := Terms(b.Class)
	switch b.Kind {
	case Tap:
		ok = ok && b.Bits == 0 && t.Kind != enforce.Page
	case MAC:
		ok = ok && b.Bits == 0 && t.Kind != enforce.Page && t.Kind != enforce.Bridge
	case IPv4:
		ok = ok && b.Bits >= 1 && b.Bits <= 32 && t.Kind != enforce.Here && t.Kind != enforce.Bridge
	case IPv6:
		ok = ok && b.Bits >= 1 && b.Bits <= 128 && t.Kind != enforce.Here && t.Kind != enforce.Bridge
	default:
		return false
	}
	return ok && (b.Slot == 0 || t.Chained())
}

// Terms returns what a class does with its elements. For a class with chains, only the kind and the direction are set.
func Terms(class string) (t enforce.Terms, ok bool) {
	if class == "" {
		return enforce.Treatment("").Terms()
	}
	if class == AnyClass {
		return enforce.Terms{Kind: anyKind}, true
	}
	kind, direction, _ := strings.Cut(class, "_") // this runs several times for each element, so the usual classes allocate nothing
	t = enforce.Terms{Kind: fsm.Kind(kind), Direction: fsm.Direction(direction)}
	oneWay := t.Direction == fsm.In || t.Direction == fsm.Out
	if oneWay && slices.Contains([]fsm.Kind{fsm.Ports, fsm.Limit, fsm.Reject, fsm.Redirect}, t.Kind) {
		return t, true
	}
	t, ok = enforce.Treatment(class).Terms()
	return t, ok && !t.Chained()
}

func isChained(class string) bool {
	t, ok := Terms(class)
	return ok && t.Chained()
}

// Chained reports whether the set is a verdict map, in which each element has a chain.
func (b Base) Chained() bool { return b.Class != "" && b.Kind != Chain && isChained(b.Class) }

// Transient reports whether the set exists only while it has an element.
func (b Base) Transient() bool { return (b.Class != "" || b.Masked()) && !b.KeptEmpty() }

// Masked reports whether the set has prefixes instead of single addresses.
func (b Base) Masked() bool {
	return b.Kind == IPv4 && b.Bits < 32 || b.Kind == IPv6 && b.Bits < 128
}

// In reports whether the table of a family has this set. Hardware addresses and ports of bridges are matched where frames have them: on
// bridges and devices. The table of devices has no sets for answers, because the node can't answer there. ARP packets are matched by
// interface alone.
func (b Base) In(f nfnetlink.Family) bool {
	t, _ := Terms(b.Class)
	if t.Kind == anyKind {
		return f == ruleset.Bridge || f == ruleset.Inet && b.Kind != MAC
	}
	if f == ruleset.ARP {
		return b.Kind == Tap && ruleset.Treats(f, t.Kind)
	}
	if f == ruleset.Bridge || b.Class == "" {
		return f != ruleset.Inet || b.Kind != MAC
	}
	if f == ruleset.Netdev {
		return t.Kind != enforce.Bridge && t.Kind != enforce.Page && t.Kind != enforce.Here
	}
	return b.Kind != MAC && t.Kind != enforce.Bridge
}

// flags returns the flags of the set in nf_tables.
func (b Base) flags() uint32 {
	if b.Chained() {
		return unix.NFT_SET_MAP
	}
	return 0
}

// KeyLen returns the length of the set's keys in bytes.
func (b Base) KeyLen() int { return int(b.Kind.DataType().Bytes) }

// DataType returns the nft type of the keys, so that "nft list" shows them in readable form.
func (k Kind) DataType() nftables.SetDatatype {
	switch k {
	case Tap:
		return nftables.TypeIFName
	case MAC:
		return nftables.TypeEtherAddr
	case IPv4:
		return nftables.TypeIPAddr
	default:
		return nftables.TypeIP6Addr
	}
}

// Place is the location of an element in the kernel. For an element with a chain, KeyOf returns the first slot.
type Place struct {
	Base Base
	Key  nfnetlink.Key
}

// KeyOf returns the location of an element, or an error if the kernel can't contain it.
func KeyOf(e enforce.Element) (Base, nfnetlink.Key, error) {
	var k nfnetlink.Key
	fields := 0
	var b Base
	if e.Tap != "" {
		fields++
		if len(e.Tap) >= unix.IFNAMSIZ {
			return b, k, fmt.Errorf("tap %q is longer than an interface name", e.Tap)
		}
		b = Base{Kind: Tap}
		copy(k[:], e.Tap)
	}
	if e.MAC != (fsm.MAC{}) {
		fields++
		b = Base{Kind: MAC}
		copy(k[:], e.MAC[:])
	}
	if p := e.Prefix; p != (netip.Prefix{}) {
		fields++
		if !p.IsValid() || p.Bits() == 0 || p != p.Masked() || p.Addr().Is4In6() {
			return b, k, fmt.Errorf("prefix %v can't be an element", p)
		}
		b, k = KeyOfPrefix(p)
	}
	if e.Treatment == "" && fields == 1 {
		return b, k, nil
	}
	t, ok := e.Treatment.Terms()
	switch {
	case !ok || fields > 1 || fields == 0 && !t.Chained():
		return b, k, fmt.Errorf("element %+v has %d fields or a treatment that is not known", e, fields)
	case fields == 0:
		return Base{Class: string(e.Treatment), Kind: Chain}, k, nil
	case t.Chained():
		b.Class = t.Class()
	default:
		b.Class = string(e.Treatment)
	}
	if !b.known() {
		return b, k, fmt.Errorf("element %v can't have this treatment", e)
	}
	return b, k, nil
}

// KeyOfPrefix returns the set and the key of a prefix that is dropped.
func KeyOfPrefix(p netip.Prefix) (b Base, k nfnetlink.Key) {
	b = Base{Kind: IPv6, Bits: uint8(p.Bits())}
	if a := p.Addr(); a.Is4() {
		b.Kind = IPv4
		four := a.As4()
		copy(k[:], four[:])
	} else {
		sixteen := a.As16()
		copy(k[:], sixteen[:])
	}
	return b, k
}

// Decoder converts the kernel's keys of one set back to elements. It caches parsed treatments, which many elements share.
type Decoder struct {
	base    Base
	chained bool
	fits    map[enforce.Treatment]bool // whether KeyOf puts elements with a treatment into this set
}

// NewDecoder returns the Decoder of a set.
func NewDecoder(b Base) Decoder {
	b.Slot = 0
	return Decoder{base: b, chained: b.Chained(), fits: map[enforce.Treatment]bool{}}
}

// Element returns the element with a key. chain is the chain of an element in a verdict map. ok is false for an element that we would not
// have written.
func (d Decoder) Element(k nfnetlink.Key, chain string) (e enforce.Element, ok bool) {
	switch d.base.Kind {
	case Tap:
		e.Tap = nfnetlink.AttrText(k[:])
	case MAC:
		e.MAC = fsm.MAC(k[:len(e.MAC)])
	case IPv4:
		e.Prefix = netip.PrefixFrom(netip.AddrFrom4([4]byte(k[:4])), int(d.base.Bits))
	default:
		e.Prefix = netip.PrefixFrom(netip.AddrFrom16([16]byte(k[:])), int(d.base.Bits))
	}
	if _, same, err := KeyOf(e); err != nil || same != k {
		return e, false
	}
	e.Treatment = enforce.Treatment(d.base.Class)
	if d.chained {
		e.Treatment = enforce.Treatment(chain)
	}
	fits, known := d.fits[e.Treatment]
	if !known {
		back, _, err := KeyOf(e)
		fits = err == nil && back == d.base
		d.fits[e.Treatment] = fits
	}
	return e, fits
}

// Spec declares a set of blocks. Each element counts what it drops. The sets of class AnyClass drop nothing, so they have no counters.
func (b Base) Spec(place int, size uint32) *ruleset.Set {
	s := ruleset.NewSet(b.Kind.DataType())
	s.Place, s.Flags, s.Size, s.Counter = place, b.flags(), size, b.Class != AnyClass
	s.Addresses = b.Kind != Tap
	return s
}

// KeptEmpty reports whether the set stays for a while after its last element. Creating and deleting it changes rules and hooks, which
// would slow down blocks that come and go.
func (b Base) KeptEmpty() bool { return b.Class == AnyClass && !b.Masked() }

// AnyClass is the class of the sets for the first look, and anyKind the kind in their terms.
const (
	AnyClass          = "any"
	anyKind  fsm.Kind = AnyClass
)
