package hostapi

import (
	"errors"
	"fmt"
	"net/netip"
)

// Check returns why a host can't run this back, nil if it can.
func (b *Back) Check() error {
	l := b.Limits
	switch {
	case b.Port == 0 && !b.Worker:
		return errors.New("the assignment has no port")
	case len(b.Addresses) == 0 || !b.DNS.IsValid():
		return errors.New("the assignment has no address in the tunnel, or no name server")
	case l.CPU <= 0 || l.Memory <= 0 || l.Disk <= 0 || l.Processes <= 0 || l.Files == 0:
		return fmt.Errorf("the assignment does not set all limits: %+v", l)
	}
	for _, f := range b.Fronts {
		if !f.Endpoint.IsValid() || !reachable(f.Addresses) {
			return fmt.Errorf("the assignment does not say where the entry host %s is", f.ID)
		}
	}
	return nil
}

// Check returns why a host can't be this front, nil if it can.
func (f *Front) Check() error {
	if f.Listen == "" || f.Tunnel == 0 || len(f.Addresses) == 0 || !f.Egress.DNS.IsValid() {
		return errors.New("the assignment lacks where to listen, the tunnel's port or address, or the name server")
	}
	for _, l := range f.Links {
		if !l.Address.Is4() || len(l.Ports) == 0 {
			return errors.New("the assignment has a private connection without an address or a port")
		}
	}
	for _, r := range f.Workers {
		if !r.Alias.Is4() || !r.Address.Is4() || min(r.In.Bits, r.In.Packets, r.Out.Bits, r.Out.Packets) == 0 {
			return errors.New("the assignment has a private connection to a worker without an address or a limit")
		}
	}
	for _, b := range f.Backs {
		if b.Port == 0 && !f.Worker || !reachable(b.Addresses) {
			return fmt.Errorf("the assignment does not say where the app host %s is", b.ID)
		}
	}
	return nil
}

// reachable reports whether a place can be reached in the tunnel: places call each other at their first address, which must be IPv4.
func reachable(addresses []netip.Addr) bool { return len(addresses) > 0 && addresses[0].Is4() }
