package api

import (
	"fmt"
	"net/netip"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/networks"
)

// ParsePrefix parses one network in any form that a list may have: an address, a CIDR, a range, or an address with its netmask. A range
// that is not a single prefix is refused, with the prefixes that it consists of. The refusal names the field.
func ParsePrefix(field, s string) (netip.Prefix, *fsm.Error) {
	e, ok := networks.Parse(nil, s)
	if !ok || e.Fault == "" && len(e.Prefixes) == 0 { // fsm.ParsePrefix says why, or accepts an IPv4-mapped address
		return fsm.ParsePrefix(field, s)
	}
	p, err := e.One()
	if err != nil {
		return netip.Prefix{}, &fsm.Error{Code: fsm.CodeInvalid, Field: field, Detail: fmt.Sprintf("%q %s", s, err)}
	}
	return p, nil
}
