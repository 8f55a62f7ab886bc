package proxmox

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/inventory/poll"
	"github.com/palisade/palisade/internal/state/idscope"
)

// node reads one node's files.
type node struct {
	dir, sockets, prefix, devices string
	interfaces                    string // the directory in which the kernel shows network interfaces

	ownerTag  string // precedes the account in a tag; "": tags name no owner
	ownerPool string // Config.OwnerPool
}

const (
	maxShared = 16 << 20 // bytes of a file that all guests of a cluster share
	maxConf   = 1 << 20  // bytes of a config file; its snapshots are in it
	maxReads  = 3        // attempts to read files that change meanwhile
)

// listing is the result of reading the files once.
type listing struct {
	poll.Listing
	tags    map[string]ownerTag // by VM id, for the guests that no pool gives an owner
	vlans   map[string][]uint16 // of the guests' NICs, by bridge
	running []string            // the ids of all guests that have a process here
}

// list returns the guests that are on this node or migrating to it. Files that can't be read are an error: the cluster's file system may
// not be mounted.
func (n node) list() (listing, error) {
	for i := 1; ; i++ {
		l, err := n.once()
		if !errors.Is(err, errMoved) || i == maxReads {
			return l, err
		}
	}
}

func (n node) once() (listing, error) {
	self, err := os.Readlink(filepath.Join(n.dir, "local")) // "nodes/NAME"
	if err != nil {
		return listing{}, err
	}
	self = filepath.Base(self)
	if err := n.allowed(); err != nil {
		return listing{}, err
	}
	if err := n.checkQuorum(); err != nil {
		return listing{}, err
	}
	active, err := n.active()
	if err != nil {
		return listing{}, err
	}
	guests, err := n.guests(self, active)
	if err != nil {
		return listing{}, err
	}
	shared, err := n.assigned()
	if err != nil {
		return listing{}, err
	}
	pools, err := n.poolOwners()
	if err != nil {
		return listing{}, err
	}
	l := listing{Listing: poll.Listing{Odd: shared.odd}, tags: map[string]ownerTag{}, vlans: map[string][]uint16{}}
	shared.odd = nil
	for number := range active {
		l.running = append(l.running, n.prefix+number)
	}
	for _, g := range guests {
		id, runs := g.id, active[g.id] != ""
		c, odd := parse(g.conf, g.kind, id)
		kind := map[string]string{qemu: "kvm", lxc: "lxc"}[g.kind]
		if c.restoreStub(g.kind) && !runs {
			stub := inventory.VM{ID: n.prefix + id, Kind: kind, Owner: pools[id], Phase: fsm.PhaseStopped, Restoring: true}
			l.VMs = append(l.VMs, inventory.Seen{VM: stub})
			continue
		}
		if c.placeholder() && !runs {
			continue
		}
		more, err := shared.complete(id, &c)
		if err != nil {
			return listing{}, err
		}
		odd = append(odd, more...)
		owner, err := c.owner(n.ownerTag)
		if err != nil {
			odd = append(odd, "tags: "+err.Error())
		}
		seen := inventory.Seen{VM: inventory.VM{
			ID: n.prefix + id, Name: c.name, Owner: cmp.Or(pools[id], owner), Kind: kind,
			NICs: c.nics, Devices: otherDevices(g.conf), Hints: c.hint, Phase: fsm.PhaseStopped, Fingerprint: idscope.Fingerprint(c.uuid),
			Assignments: c.assignments, AddressError: c.unreadable, ClonesInherit: true,
		}}
		for _, value := range c.pci {
			if !runs || len(seen.NICs) == fsm.MaxNICs {
				break
			}
			isNIC, err := n.isNIC(value, self)
			if err != nil {
				odd = append(odd, "hostpci: "+err.Error())
			}
			if isNIC {
				seen.NICs = append(seen.NICs, fsm.NIC{Network: fsm.NetworkHostdev})
			}
		}
		switch {
		case runs && g.node != self:
			seen.Phase = fsm.PhaseIncoming
		case runs && g.kind == qemu && c.lock == "backup" && n.silent(c.nics): // a backup starts QEMU for a stopped VM, but not the guest
		case runs:
			seen.Phase = fsm.PhaseRunning
			seen.Moving = c.lock == "migrate"
		}
		if c.template && !seen.Here() { // a running guest must not escape its blocks by this flag
			continue
		}
		l.VMs = append(l.VMs, seen)
		if n.ownerTag != "" && pools[id] == "" {
			l.tags[seen.ID] = ownerTag{owner: owner, inSnapshots: snapshotOwners(g.conf, n.ownerTag), restoring: c.restoring()}
		}
		for i, vlan := range c.vlans {
			if vlan != 0 {
				l.vlans[c.bridges[i]] = append(l.vlans[c.bridges[i]], vlan)
			}
		}
		for _, o := range odd {
			l.Odd = append(l.Odd, id+": "+o)
		}
	}
	l.Odd = append(l.Odd, shared.odd...)
	slices.Sort(l.Odd)
	return l, n.allowed() // optional files also seem absent if pmxcfs has stopped meanwhile
}

// silent reports whether it is certain that a guest has sent nothing since its QEMU was started.
func (n node) silent(nics []fsm.NIC) bool {
	return len(nics) > 0 && !slices.ContainsFunc(nics, func(nic fsm.NIC) bool {
		received, err := os.ReadFile(filepath.Join(n.interfaces, nic.Tap, "statistics", "rx_packets"))
		return err != nil || string(received) != "0\n"
	})
}

// allowed returns an error that says how to let the agent read the files, if it may not. It opens one, because listing them proves nothing:
// Proxmox VE lets anybody see their names.
func (n node) allowed() error {
	f, err := os.Open(filepath.Join(n.dir, ".vmlist"))
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: the agent must be in the group www-data: usermod -a -G www-data palisade, then restart it", err)
	}
	if err != nil {
		return err
	}
	return f.Close()
}
