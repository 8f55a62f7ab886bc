package inventory

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
)

// Destination is the node to which a VM migrates.
type Destination struct {
	Name    string // the host name, as hypervisors know the node
	Address netip.Addr
}

// Migrator is a driver that can ask its hypervisor to migrate a running VM. Its methods can be called at any time.
type Migrator interface {
	// Migrate returns nil after the VM runs at the destination. After an error, the VM usually still runs on this node. But it may have
	// arrived, for example if ctx or the connection to the hypervisor has ended meanwhile.
	Migrate(ctx context.Context, vm string, to Destination) error
	// Memory returns how much memory the VM may use, in bytes.
	Memory(ctx context.Context, vm string) (uint64, error)
}

var errNoMigrator = errors.New("this node's inventory driver can't migrate VMs; libvirt and proxmox can")

// MigratorOf returns the driver as a Migrator, or an error.
func MigratorOf(d Driver) (Migrator, error) {
	if m, can := d.(Migrator); can {
		return m, nil
	}
	return nil, errNoMigrator
}

// of returns the driver that has reported a VM.
func (s *several) of(vm string) (Migrator, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, r := range s.last {
		if slices.ContainsFunc(r.VMs, func(v VM) bool { return v.ID == vm }) {
			return MigratorOf(s.drivers[i])
		}
	}
	return nil, fmt.Errorf("VM %s is not on this node", vm)
}

// Migrate implements Migrator.
func (s *several) Migrate(ctx context.Context, vm string, to Destination) error {
	m, err := s.of(vm)
	if err != nil {
		return err
	}
	return m.Migrate(ctx, vm, to)
}

// Memory implements Migrator.
func (s *several) Memory(ctx context.Context, vm string) (uint64, error) {
	m, err := s.of(vm)
	if err != nil {
		return 0, err
	}
	return m.Memory(ctx, vm)
}
