package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

// hypervisor implements feature.Hypervisor. Features are created before the inventory, so driver is set later.
type hypervisor struct {
	driver atomic.Pointer[inventory.Driver]
}

func (h *hypervisor) migrator() (inventory.Migrator, error) {
	if d := h.driver.Load(); d != nil && *d != nil {
		return inventory.MigratorOf(*d)
	}
	return nil, errors.New("this node has no inventory")
}

// Migrate implements feature.Hypervisor.
func (h *hypervisor) Migrate(ctx context.Context, vm string, to *fsm.Node) error {
	m, err := h.migrator()
	if err != nil {
		return err
	}
	address, err := netip.ParseAddrPort(to.Address)
	if err != nil {
		return fmt.Errorf("no address of %s is known: %w", to.ID, err)
	}
	return m.Migrate(ctx, vm, inventory.Destination{Name: cmp.Or(to.Name, to.ID), Address: address.Addr().Unmap()})
}

// Memory implements feature.Hypervisor.
func (h *hypervisor) Memory(ctx context.Context, vm string) (uint64, error) {
	m, err := h.migrator()
	if err != nil {
		return 0, err
	}
	return m.Memory(ctx, vm)
}
