package move

import (
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/bridgeport"
)

// portCache has the settings of the node's bridge ports. Nothing reports when they change, and hypervisors set them just after a port has
// entered its bridge. So they are read again for some time after interfaces have changed, and seldom otherwise.
type portCache struct {
	lastChange atomic.Int64 // of interfaces, in Unix nanoseconds
	read       time.Time
	ports      map[int]bridgeport.Port
}

// portsSettle is how long after a change of interfaces the ports are read at each look, and portsLifetime how often otherwise.
const portsSettle, portsLifetime = 3 * time.Second, 30 * time.Second

// changed notes that interfaces have changed. It may be called from any goroutine.
func (c *portCache) changed() { c.lastChange.Store(time.Now().UnixNano()) }

func (c *portCache) changedLately() bool {
	return time.Since(time.Unix(0, c.lastChange.Load())) < portsSettle
}

// fill sets the ports of existing. With now, they are read in any case.
func (c *portCache) fill(existing *topology.Interfaces, now bool) error {
	if now || c.changedLately() || time.Since(c.read) >= portsLifetime {
		ports, err := bridgeport.List()
		if err != nil {
			return err
		}
		c.ports, c.read = ports, time.Now()
	}
	existing.Ports = c.ports
	return nil
}

// nic identifies a NIC of a VM. VMs of different customers may have the same MAC address.
type nic struct {
	vm  string
	mac fsm.MAC
}

// homePort is how a NIC is connected to a segment.
type homePort struct {
	place    string
	settings bridgeport.Settings
	managed  bool // by a platform
}

// remember records where the guests' ports are, because the node that a VM migrates to may ask for that after the VM has left.
func (m *mover) remember(existing topology.Interfaces, guests map[string][]fsm.NIC) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for vm, nics := range guests {
		for _, n := range nics {
			name := existing.Port(n.Tap)
			port, listed := existing.Ports[existing.Named[name].Index]
			if place := existing.PlaceOf(name); place != "" && listed {
				m.lastPorts[nic{vm, n.MAC}] = homePort{place: place, settings: port.Settings, managed: n.ManagedBy != ""}
			} else if n.Network == fsm.NetworkRouted {
				delete(m.lastPorts, nic{vm, n.MAC})
			}
		}
	}
}

// portOf returns how a NIC is or was connected on this node. The place is "" if that is not known.
func (m *mover) portOf(vm string, mac fsm.MAC) homePort {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.lastPorts[nic{vm, mac}]
}

// look returns this node's interfaces with the present settings of all bridge ports.
func (m *mover) look() (existing topology.Interfaces, err error) {
	existing = topology.New(m.node.Links.All())
	existing.Ports, err = bridgeport.List()
	return existing, err
}

// lookAtVLANs is look, but reads the settings of ports only if a bridge filters VLANs.
func (m *mover) lookAtVLANs() (existing topology.Interfaces, err error) {
	if existing = topology.New(m.node.Links.All()); existing.FiltersVLANs {
		existing.Ports, err = bridgeport.List()
	}
	return existing, err
}
