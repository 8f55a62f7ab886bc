package feature

import (
	"context"

	"github.com/palisade/palisade/fsm"
)

// Hypervisor gives access to the hypervisor of this node. Not every hypervisor can migrate VMs; see inventory.Migrator.
type Hypervisor interface {
	// Migrate asks the hypervisor to migrate a running VM to another node, and returns after the VM runs there. After an error the VM still
	// runs here, unless ctx has ended: then it is not known where the VM runs.
	Migrate(ctx context.Context, vm string, to *fsm.Node) error
	// Memory returns how much memory a VM may use, in bytes.
	Memory(ctx context.Context, vm string) (uint64, error)
}
