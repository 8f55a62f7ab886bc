package enforce

import (
	"cmp"
	"net/netip"
)

// Service is a range of TCP ports at an address, or at all addresses of a prefix. Services are comparable.
type Service struct {
	Prefix      netip.Prefix
	First, Last uint16 // ports, both included
}

// Compare orders services by prefix, then by port.
func (s Service) Compare(o Service) int {
	return cmp.Or(s.Prefix.Compare(o.Prefix), cmp.Compare(s.First, o.First), cmp.Compare(s.Last, o.Last))
}
