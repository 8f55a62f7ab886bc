package configtype

import (
	"fmt"
	"net/netip"

	"go4.org/netipx"

	"github.com/palisade/palisade/internal/util/networks"
)

// Network is a network in every form that the command line takes: "192.0.2.7", "192.0.2.0/24", "192.0.2.0 255.255.255.0",
// "192.0.2.10-192.0.2.19".
type Network struct {
	prefixes []netip.Prefix // in order; only a range can have more than one
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (n *Network) UnmarshalText(text []byte) error {
	s := string(text)
	e, ok := networks.Parse(nil, s)
	switch {
	case !ok:
		return fmt.Errorf("%q is not an IPv4 or IPv6 address or network", s)
	case e.Fault != "":
		return fmt.Errorf("%q can't be read: %s", s, e.Fault)
	case len(e.Prefixes) > 0:
		n.prefixes = e.Prefixes
		return nil
	}
	p, err := netip.ParsePrefix(s)
	if err != nil {
		return fmt.Errorf("%q has a zone; give the address without it", s)
	}
	n.prefixes = []netip.Prefix{p} // the check of the config key explains host bits
	return nil
}

// MarshalText implements encoding.TextMarshaler.
func (n Network) MarshalText() ([]byte, error) { return []byte(n.String()), nil }

// String returns the network as a prefix if it is one, otherwise as a range.
func (n Network) String() string {
	switch len(n.prefixes) {
	case 0:
		return ""
	case 1:
		return n.prefixes[0].String()
	}
	return netipx.IPRangeFrom(n.prefixes[0].Addr(), netipx.PrefixLastIP(n.prefixes[len(n.prefixes)-1])).String()
}

// HostBits reports whether the network is a prefix with host bits set, such as 192.0.2.7/24. If so, it returns the prefix without them.
func (n Network) HostBits() (masked netip.Prefix, set bool) {
	if len(n.prefixes) != 1 {
		return netip.Prefix{}, false
	}
	return n.prefixes[0].Masked(), n.prefixes[0] != n.prefixes[0].Masked()
}

// Prefixes returns the prefixes of a list of networks in the config file.
func Prefixes(list []Network) []netip.Prefix {
	out := make([]netip.Prefix, 0, len(list))
	for _, n := range list {
		out = append(out, n.prefixes...)
	}
	return out
}
