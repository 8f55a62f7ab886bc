package inventory

import (
	"log/slog"

	"github.com/palisade/palisade/fsm"
)

// Section is the section [inventory.NAME] of the config file, in which a driver has its options: a pointer to a struct with toml tags.
type Section interface {
	// Open returns the driver, not started. Zero values stand for defaults. It returns an error if an option is wrong.
	Open(n Node) (Driver, error)
}

// Node is what the agent offers to drivers.
type Node struct {
	Logger *slog.Logger
	// Trigger is a file that an administrator touches to make drivers look at once.
	Trigger string
	// Platform is the cloud platform whose metadata the driver may trust, "" for none.
	Platform string
	// NewHints returns a channel that receives a value when network interfaces of the node appear or disappear. It may be nil.
	NewHints func() <-chan struct{}
}

// Hints returns a new channel of hints, nil if the node has none. Drivers that poll their hypervisor do so at once after a hint.
func (n Node) Hints() <-chan struct{} {
	if n.NewHints == nil {
		return nil
	}
	return n.NewHints()
}

// Registry tells a driver which ids the fleet already uses. Its zero value has no VMs.
type Registry struct {
	Node     string // the id of this node
	Store    *fsm.Store
	CaughtUp <-chan struct{} // closed once Store was as new as the leader's
}

// Current reports whether the store has caught up with the leader.
func (r Registry) Current() bool {
	select {
	case <-r.CaughtUp:
		return true
	default:
		return r.CaughtUp == nil
	}
}
