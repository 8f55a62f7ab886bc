package routes

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// Filter selects routes. A zero field matches all.
type Filter struct {
	Family uint8 // unix.AF_INET or unix.AF_INET6
	Table  uint32
	Link   int
}

func (f Filter) matches(r *Route) bool {
	onLink := f.Link == 0 || slices.ContainsFunc(r.Hops, func(h Hop) bool { return h.Link == f.Link })
	return onLink && f.Family == familyOf(r.To.Addr()) && (f.Table == 0 || f.Table == r.Table)
}

func familyOf(a netip.Addr) uint8 {
	if a.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

// Each visits the matching routes, IPv4 first, until visit returns false. The route and its Hops are only valid during the call.
func Each(f Filter, visit func(*Route) bool) error {
	s, err := openSocket()
	if err != nil {
		return err
	}
	defer s.close()
	// With this option the kernel applies the filter. Kernels before 4.20 lack it, and send everything.
	_ = unix.SetsockoptInt(s.fd, unix.SOL_NETLINK, unix.NETLINK_GET_STRICT_CHK, 1)
	attributes := attribute(unix.RTA_TABLE, binary.NativeEndian.AppendUint32(nil, f.Table))
	if f.Link != 0 {
		attributes = append(attributes, attribute(unix.RTA_OIF, binary.NativeEndian.AppendUint32(nil, uint32(f.Link)))...)
	}
	families := []uint8{unix.AF_INET, unix.AF_INET6}
	if f.Family != 0 {
		families = []uint8{f.Family}
	}
	for _, family := range families {
		f.Family = family
		more := true
		err := s.request(unix.NLM_F_DUMP, unix.RtMsg{Family: family}, attributes)
		for err == nil && more {
			err = s.receive(func(r *Route) {
				if more && f.matches(r) {
					more = visit(r)
				}
			})
		}
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, unix.ENOENT) { // ENOENT: the table does not exist
			return fmt.Errorf("list routes: %w", err)
		}
		if !more {
			break
		}
	}
	return nil
}

// Toward returns all hops of the routes that the kernel chooses for some destinations. It skips unreachable ones. Routing rules can
// depend on the source address, so it asks both without one and with from, which may be invalid.
func Toward(from netip.Addr, destinations []netip.Addr) (map[Hop]bool, error) {
	s, err := openSocket()
	if err != nil {
		return nil, err
	}
	defer s.close()
	hops := map[Hop]bool{}
	add := func(r *Route) {
		for _, hop := range r.Hops {
			hops[hop] = true
		}
	}
	for _, to := range destinations {
		sources := [][]byte{nil}
		if from.BitLen() == to.BitLen() {
			sources = append(sources, attribute(unix.RTA_SRC, from.AsSlice()))
		}
		for _, source := range sources {
			query := unix.RtMsg{Family: familyOf(to), Flags: unix.RTM_F_FIB_MATCH}
			if err := s.request(0, query, attribute(unix.RTA_DST, to.AsSlice()), source); err != nil {
				return nil, fmt.Errorf("look up the route to %s: %w", to, err)
			}
			_ = s.receive(add) // each kind of unreachable destination has its own error
		}
	}
	return hops, nil
}
