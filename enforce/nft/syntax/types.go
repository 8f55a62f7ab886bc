package syntax

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// datatype says how nft writes a value, and how the kernel contains it.
type datatype struct {
	nftables.SetDatatype
	parse func(string) ([]byte, error)
	text  func([]byte) string // nil: not for elements of sets
	bits  map[string]uint32   // the names of the bits, for bit masks
}

//nolint:gochecknoglobals // tables that nothing changes
var (
	ifname    = &datatype{SetDatatype: nftables.TypeIFName, parse: parseName, text: unix.ByteSliceToString}
	etherAddr = &datatype{SetDatatype: nftables.TypeEtherAddr, parse: parseMAC,
		text: func(b []byte) string { return net.HardwareAddr(b).String() }}
	ipv4Addr    = &datatype{SetDatatype: nftables.TypeIPAddr, parse: parseAddr(4), text: printAddr}
	ipv6Addr    = &datatype{SetDatatype: nftables.TypeIP6Addr, parse: parseAddr(16), text: printAddr}
	inetService = number(nftables.TypeInetService, "%d", nil)
	inetProto   = number(nftables.TypeInetProto, "%d", map[string]uint32{"icmp": 1, "igmp": 2, "tcp": 6, "udp": 17,
		"icmpv6": 58, "ipv6-icmp": 58})
	etherType = number(nftables.TypeEtherType, "%#04x", map[string]uint32{"ip": 0x0800, "arp": 0x0806, "vlan": 0x8100,
		"ip6": 0x86dd, "8021ad": 0x88a8})
	icmpType   = number(nftables.TypeICMPType, "%d", nil)
	icmpv6Type = number(nftables.TypeICMP6Type, "%d", map[string]uint32{
		"mld-listener-report": 131, "nd-router-solicit": 133, "nd-router-advert": 134, "nd-neighbor-solicit": 135,
		"nd-neighbor-advert": 136, "nd-redirect": 137,
		"mld2-listener-report": 143,
	})
	mark      = host(number(nftables.TypeMark, "%#08x", nil))
	ifaceType = host(number(nftables.TypeARPHRD, "%d", map[string]uint32{"ether": 1}))
	nfproto   = number(nftables.TypeNFProto, "%d", map[string]uint32{"ipv4": unix.NFPROTO_IPV4, "ipv6": unix.NFPROTO_IPV6})
	tcpFlag   = mask(number(nftables.TypeTCPFlag, "%#x", nil), map[string]uint32{"fin": 1, "syn": 2, "rst": 4, "psh": 8, "ack": 16,
		"urg": 32, "ecn": 64, "cwr": 128})
	ctState = host(mask(number(nftables.TypeCTState, "%#x", nil), map[string]uint32{"invalid": 1, "established": 2, "related": 4,
		"new": 8, "untracked": 64}))
	ctStatus = host(mask(number(nftables.TypeCTStatus, "%#x", nil), map[string]uint32{"expected": 1, "seen-reply": 2, "assured": 4,
		"confirmed": 8, "snat": 16, "dnat": 32}))
	setTypes   = []*datatype{ifname, etherAddr, ipv4Addr, ipv6Addr, inetService, inetProto, etherType, mark}
	integer16  = integer(2)
	integer128 = &datatype{SetDatatype: nftables.SetDatatype{Name: "number", Bytes: 16}, parse: parse128}
	fragOffset = shifted(integer(2), 3)
)

func parseName(s string) ([]byte, error) {
	if len(s) >= unix.IFNAMSIZ || s == "" {
		return nil, fmt.Errorf("%q is not a valid interface name: want 1 to %d bytes", s, unix.IFNAMSIZ-1)
	}
	b := make([]byte, unix.IFNAMSIZ)
	copy(b, s)
	return b, nil
}

func parseMAC(s string) ([]byte, error) {
	mac, err := net.ParseMAC(s)
	if err != nil || len(mac) != 6 {
		return nil, fmt.Errorf("%q is not a valid hardware address: want one like 52:54:00:00:00:01", s)
	}
	return mac, nil
}

func parseAddr(size int) func(string) ([]byte, error) {
	return func(s string) ([]byte, error) {
		a, err := netip.ParseAddr(s)
		if err != nil || a.Zone() != "" || a.BitLen() != size*8 {
			return nil, fmt.Errorf("%q is not a valid IPv%d address", s, map[int]int{4: 4, 16: 6}[size])
		}
		return a.AsSlice(), nil
	}
}

func parse128(s string) ([]byte, error) {
	n, valid := new(big.Int).SetString(s, 0)
	if !valid || n.Sign() < 0 || n.BitLen() > 128 {
		return nil, fmt.Errorf("%q is not a valid number of 128 bits", s)
	}
	return n.FillBytes(make([]byte, 16)), nil
}

func printAddr(b []byte) string {
	a, _ := netip.AddrFromSlice(b)
	return a.String()
}

// number returns a type of numbers in the byte order of the network. names has the numbers that can be written as a name.
func number(t nftables.SetDatatype, format string, names map[string]uint32) *datatype {
	size := int(t.Bytes)
	return &datatype{
		SetDatatype: t,
		parse: func(s string) ([]byte, error) {
			v, named := names[s]
			n := uint64(v)
			if !named {
				var err error
				if n, err = strconv.ParseUint(s, 0, 8*size); err != nil {
					return nil, fmt.Errorf("%q is not a valid %s", s, t.Name)
				}
			}
			return binary.BigEndian.AppendUint64(nil, n)[8-size:], nil
		},
		text: func(b []byte) string {
			return fmt.Sprintf(format, binary.BigEndian.Uint64(append(make([]byte, 8-size), b...)))
		},
	}
}

func integer(size uint32) *datatype {
	return number(nftables.SetDatatype{Name: "number", Bytes: size}, "%d", nil)
}

// shifted changes a type of numbers for a field that shares its bytes with others: the lowest bits do not belong to it. by is the number of
// these bits.
func shifted(t *datatype, by int) *datatype {
	parse := t.parse
	t.parse = func(s string) ([]byte, error) {
		b, err := parse(s)
		if n := binary.BigEndian.Uint64(append(make([]byte, 8-len(b)), b...)) << by; err == nil && n < 1<<(8*len(b)) {
			return binary.BigEndian.AppendUint64(nil, n)[8-len(b):], nil
		}
		return nil, fmt.Errorf("%q is not a valid number of %d bits", s, 8*int(t.Bytes)-by)
	}
	return t
}

// mask changes a type of numbers into one of bit masks, which are written as the names of their bits with commas between them.
func mask(t *datatype, bits map[string]uint32) *datatype {
	number := t.parse
	t.bits = bits
	t.parse = func(s string) ([]byte, error) {
		sum := uint32(0)
		for _, name := range strings.FieldsFunc(s, func(c rune) bool { return strings.ContainsRune("(,|)", c) }) {
			bit, ok := bits[name]
			if !ok {
				return number(s)
			}
			sum |= bit
		}
		return number(strconv.Itoa(int(sum)))
	}
	return t
}

// host changes a type of numbers to the byte order of the host.
func host(t *datatype) *datatype {
	parse, show := t.parse, t.text
	t.parse = func(s string) ([]byte, error) {
		b, err := parse(s)
		return swap(b), err
	}
	t.text = func(b []byte) string { return show(swap(b)) }
	return t
}

// swap converts a number between the byte orders of the network and the host.
func swap(b []byte) []byte {
	switch len(b) {
	case 2:
		return binary.NativeEndian.AppendUint16(nil, binary.BigEndian.Uint16(b))
	case 4:
		return binary.NativeEndian.AppendUint32(nil, binary.BigEndian.Uint32(b))
	}
	return b
}

// separator is between the parts of a concatenated type, and of its elements.
const separator = " . "

// Type is the type of a set's elements.
type Type struct {
	parts []*datatype
}

// ParseType reads a type: "ipv4_addr", or "ifname . ether_addr".
func ParseType(s string) (t Type, err error) {
	for _, name := range strings.Split(s, separator) {
		part := find(name)
		if part == nil {
			var known []string
			for _, t := range setTypes {
				known = append(known, t.Name)
			}
			return t, fmt.Errorf("type %q of a set: want %s, or several with %q in between", name, strings.Join(known, ", "), separator)
		}
		t.parts = append(t.parts, part)
	}
	return t, nil
}

// TypeOf returns the type for the kernel's number, which has six bits for each part of the type.
func TypeOf(number uint32) (t Type, known bool) {
	for ; number > 0; number >>= nftables.SetConcatTypeBits {
		i := slices.IndexFunc(setTypes, func(t *datatype) bool { return t.GetNFTMagic() == number&nftables.SetConcatTypeMask })
		if i < 0 {
			return t, false
		}
		t.parts = append([]*datatype{setTypes[i]}, t.parts...)
	}
	return t, len(t.parts) > 0
}

func find(name string) *datatype {
	for _, t := range setTypes {
		if t.Name == name {
			return t
		}
	}
	return nil
}

// Datatype returns the type in the form of nf_tables.
func (t Type) Datatype() (nftables.SetDatatype, error) {
	if len(t.parts) == 1 {
		return t.parts[0].SetDatatype, nil
	}
	parts := make([]nftables.SetDatatype, len(t.parts))
	for i, p := range t.parts {
		parts[i] = p.SetDatatype
	}
	return nftables.ConcatSetType(parts...)
}

// Key returns an element in the form of the kernel.
func (t Type) Key(element string) ([]byte, error) {
	values := strings.Split(element, separator)
	if len(values) != len(t.parts) {
		return nil, fmt.Errorf("element %q has %d parts, want %d", element, len(values), len(t.parts))
	}
	var key []byte
	for i, p := range t.parts {
		value, err := p.parse(values[i])
		if err != nil {
			return nil, fmt.Errorf("element %q: %w", element, err)
		}
		if key = append(key, value...); len(t.parts) > 1 {
			key = append(key, make([]byte, padding(len(value)))...)
		}
	}
	return key, nil
}

// Element is the inverse of Key.
func (t Type) Element(key []byte) (string, error) {
	var values []string
	for _, p := range t.parts {
		n := int(p.Bytes)
		if n > len(key) {
			return "", errors.New("the key is shorter than its type")
		}
		values = append(values, p.text(key[:n]))
		key = key[min(n+padding(n), len(key)):]
	}
	return strings.Join(values, separator), nil
}

// padding returns how many bytes follow a value of n bytes in a register.
func padding(n int) int { return -n & 3 }
