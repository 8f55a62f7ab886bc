package netdev

import (
	"cmp"
	"time"

	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
)

// plugTime is how long a hypervisor gets to put a new interface into a bridge. libvirt fails if the interface is in one already.
const plugTime = time.Second

// Unplugged has the time since which each guest port has been in no bridge. The key is the ifindex, because names are reused.
type Unplugged map[int]time.Time

// Abandoned updates the times, and returns the ports that have been in no bridge for plugTime. No hypervisor is going to connect them:
// another program has taken them out of their bridge, or has deleted it.
func (u *Unplugged) Abandoned(existing topology.Interfaces, guests map[string][]fsm.NIC, now time.Time) (ports []string) {
	since := Unplugged{}
	for _, nics := range guests {
		for _, n := range nics {
			port := existing.Named[existing.Port(n.Tap)]
			if port.Index == 0 || port.Master != 0 || existing.LeftFirewall(port.Name) {
				continue
			}
			since[port.Index] = cmp.Or((*u)[port.Index], now)
			if now.Sub(since[port.Index]) >= plugTime {
				ports = append(ports, port.Name)
			}
		}
	}
	*u = since
	return ports
}
