package netdev

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
)

// PortsThatHeard returns the indexes of the bridge ports at which frames from a MAC address have lately arrived.
func (k Kernel) PortsThatHeard(mac fsm.MAC) (ports []int, err error) {
	entries, err := k.NeighList(0, unix.AF_BRIDGE)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("forwarding tables of bridges: %w", err)
	}
	for i := range entries {
		e := &entries[i]
		if e.MasterIndex != 0 && e.State == netlink.NUD_REACHABLE && bytes.Equal(e.HardwareAddr, mac[:]) { // neither static nor expired
			ports = append(ports, e.LinkIndex)
		}
	}
	return ports, nil
}
