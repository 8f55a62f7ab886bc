package guests

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/util/loop"
)

// Kernel is the part of enforcing.Enforcer that this package needs.
type Kernel interface {
	// Guests iterates over the VMs on this node: id and network interfaces.
	Guests() iter.Seq2[string, []fsm.NIC]
	// WaitTold waits until the kernel enforces the state at a log index, and the enforce.Local that this node had at the time of the call.
	WaitTold(ctx context.Context, index uint64) error
	// Verify returns an error unless the kernel contains everything that applies to a guest with these interfaces.
	Verify(ctx context.Context, vm string, nics []fsm.NIC) error
	// Standing returns the log index that the kernel enforces, and why it is behind the state.
	Standing() (enforced uint64, problem string)
	// UnlessBlocked calls f unless the kernel drops packets by the address. No block of the address is reported in force until f has
	// returned, so f must not wait for anything.
	UnlessBlocked(mac fsm.MAC, f func() error) error
}

// gate finds out whether the kernel of this node holds all elements for a guest. It asks the kernel itself, after the state has everything
// that was committed before the question.
type gate struct {
	kernel   Kernel
	caughtUp <-chan struct{} // closed once the state was as new as the leader's
	// readIndex is cluster.ReadIndex, which returns an index at or after everything that was committed before the call.
	readIndex func(ctx context.Context) (uint64, error)
}

// ErrNotReady means that this node may not know all blocks, because it has not caught up with the fleet or can't reach a majority of it.
var ErrNotReady = errors.New("this node may not know all blocks")

// current waits until the kernel has everything that is committed now, and the latest enforce.Local.
func (g *gate) current(ctx context.Context) error {
	select {
	case <-g.caughtUp:
	default:
		return fmt.Errorf("%w: it has not caught up with the fleet since its start", ErrNotReady)
	}
	index, err := g.readIndex(ctx)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotReady, err)
	}
	if err := g.kernel.WaitTold(ctx, index); err != nil {
		at, why := g.kernel.Standing()
		return fmt.Errorf("the kernel enforces log index %d, but %d is needed (%s): %w", at, index, why, err)
	}
	return nil
}

// confirm returns nil once the kernel contains all elements for a guest, or the reason why not when ctx ends.
func (g *gate) confirm(ctx context.Context, vm *inventory.VM) error {
	if err := g.current(ctx); err != nil {
		return err
	}
	return g.verified(ctx, vm)
}

// verified waits until the kernel contains everything that this node's own state says of the guest. It does not ask the leader for a newer
// state.
func (g *gate) verified(ctx context.Context, vm *inventory.VM) error {
	for {
		// The state may have new blocks that are not in the kernel yet.
		err := g.kernel.Verify(ctx, vm.ID, vm.NICs)
		if err == nil || !loop.Sleep(ctx, confirmAgain) {
			return err
		}
	}
}

// confirmAgain is the pause before the elements of a guest are read again.
const confirmAgain = 5 * time.Millisecond
