// Package networks reads networks as people and programs write them: "192.0.2.0/24", "192.0.2.0-192.0.2.255",
// "192.0.2.0 255.255.255.0", "192.0.2.*".
package networks

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"net/netip"
	"strings"

	"go4.org/netipx"
)

// Entry is the result of reading a text: its prefixes, or the fault in it. If it has neither, the text is an address with a zone, or a CIDR
// in an unusual form. The caller gives such a text to fsm.ParsePrefix, which converts it, or explains why it is refused.
type Entry struct {
	Prefixes []netip.Prefix
	Fault    string
}

// Faulty returns an entry with a fault.
func Faulty(format string, args ...any) (Entry, bool) {
	return Entry{Fault: fmt.Sprintf(format, args...)}, true
}

// One returns the prefix of an entry that has exactly one. Otherwise the error names the fault or the prefixes. The error's text continues
// a sentence that begins with the text that was read.
func (e Entry) One() (netip.Prefix, error) {
	switch {
	case e.Fault != "":
		return netip.Prefix{}, errors.New("can't be read: " + e.Fault)
	case len(e.Prefixes) == 1:
		return e.Prefixes[0], nil
	}
	const limit = 8
	parts := make([]string, 0, limit+1)
	for _, p := range e.Prefixes[:min(len(e.Prefixes), limit)] {
		parts = append(parts, p.String())
	}
	if len(e.Prefixes) > limit {
		parts = append(parts, "…")
	}
	return netip.Prefix{}, fmt.Errorf("is %d networks, give them one by one: %s", len(e.Prefixes), strings.Join(parts, ", "))
}

// Plain reads an address or a CIDR in its usual form. It refuses most other texts without the cost of creating an error.
func Plain(s string) (netip.Prefix, bool) {
	if s == "" {
		return netip.Prefix{}, false
	}
	if strings.IndexByte(s, '/') >= 0 {
		p, err := netip.ParsePrefix(s)
		return p, err == nil && p == p.Masked() && !p.Addr().Is4In6()
	}
	if c := s[0]; c > 'f' || c >= 'A' && c < 'a' && c > 'F' {
		return netip.Prefix{}, false
	}
	a, err := netip.ParseAddr(s)
	return netip.PrefixFrom(a, a.BitLen()), err == nil && !a.Is4In6() && a.Zone() == ""
}

// Parse reads an address, a CIDR, a range of addresses, an address with its netmask, or an IPv4 address that ends with asterisks. It
// returns false for anything else. The prefixes are appended to room[:0].
func Parse(room []netip.Prefix, s string) (Entry, bool) {
	if p, ok := Plain(s); ok {
		return Entry{Prefixes: append(room[:0], p)}, true
	}
	if a, b, ok := Cut(s, "-", "–", "—"); ok {
		return Between(room, a, b)
	}
	if a, b, ok := Cut(s, "/", " ", "\t"); ok && b.Is4() {
		return Masked(room, a, b)
	}
	if p, ok := wildcard(s); ok {
		return Entry{Prefixes: append(room[:0], p)}, true
	}
	if _, err := netip.ParsePrefix(s); err == nil {
		return Entry{}, true // a CIDR with host bits set
	}
	a, err := netip.ParseAddr(s)
	if a = a.Unmap(); err != nil || a.Zone() != "" {
		return Entry{}, err == nil
	}
	return Entry{Prefixes: append(room[:0], netip.PrefixFrom(a, a.BitLen()))}, true // it was IPv4-mapped
}

// wildcard reads "192.0.2.*" and "10.*.*.*".
func wildcard(s string) (netip.Prefix, bool) {
	numbers := strings.TrimRight(s, ".*")
	asterisks := s[len(numbers):]
	n := strings.Count(asterisks, "*")
	if n == 0 || n > 3 || asterisks != strings.Repeat(".*", n) {
		return netip.Prefix{}, false
	}
	a, err := netip.ParseAddr(numbers + strings.Repeat(".0", n))
	return netip.PrefixFrom(a, 32-8*n), err == nil && a.Is4()
}

// Cut returns the two addresses around one of the separators.
func Cut(s string, separators ...string) (a, b netip.Addr, ok bool) {
	for _, separator := range separators {
		if before, after, found := strings.Cut(s, separator); found {
			a, errA := netip.ParseAddr(strings.TrimSpace(before))
			b, errB := netip.ParseAddr(strings.TrimSpace(after))
			if errA == nil && errB == nil && a.Zone() == "" && b.Zone() == "" {
				return a.Unmap(), b.Unmap(), true
			}
		}
	}
	return a, b, false
}

// Masked returns the network of an address and a netmask.
func Masked(room []netip.Prefix, a, mask netip.Addr) (Entry, bool) {
	ones := binary.BigEndian.Uint32(mask.AsSlice())
	length := bits.LeadingZeros32(^ones)
	if !mask.Is4() || !a.Is4() || ones<<length != 0 {
		return Faulty("%s is not a netmask; write a range as FIRST-LAST", mask)
	}
	p := netip.PrefixFrom(a, length)
	if p != p.Masked() {
		return Faulty("%s has bits set beyond the netmask %s; the network is %s, the address alone is %s", a, mask, p.Masked(), a)
	}
	return Entry{Prefixes: append(room[:0], p)}, true
}

// Between returns the prefixes that cover the addresses from first to last and no other.
func Between(room []netip.Prefix, first, last netip.Addr) (Entry, bool) {
	switch {
	case first.BitLen() != last.BitLen():
		return Faulty("the range goes from an IPv4 to an IPv6 address")
	case last.Less(first):
		return Faulty("the range ends at %s, before it begins", last)
	}
	return Entry{Prefixes: netipx.IPRangeFrom(first, last).AppendPrefixes(room[:0])}, true
}
