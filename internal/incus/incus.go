// Package incus is the inventory driver for Incus and LXD, which have the same REST API. inventory/DESIGN.md gives its reasons.
package incus

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/inventory"
	"github.com/palisade/palisade/inventory/output"
	"github.com/palisade/palisade/inventory/poll"
)

// Config is the section [inventory.incus] of the config file.
type Config struct {
	Socket   string   `toml:"socket"` // of the relay, or of the daemon itself
	Registry Registry `toml:"-"`      // set by the agent
}

// Registry tells the driver which ids the fleet already uses. Its zero value has no VMs.
type Registry struct {
	Node     string // the id of this node
	Store    *fsm.Store
	CaughtUp <-chan struct{} // closed once Store was as new as the leader's
}

// Open implements inventory.Section.
func (c *Config) Open(n inventory.Node) (inventory.Driver, error) {
	d := &driver{socket: cmp.Or(c.Socket, "/run/palisade-inventory/incus.sock"), registry: c.Registry}
	if err := (output.Source{Socket: d.socket}).Validate(); err != nil {
		return nil, fmt.Errorf("incus inventory: %w", err)
	}
	events := func(ctx context.Context, hint func()) error { return follow(ctx, d.socket, hint) }
	return poll.New(poll.Options{Name: "incus", Look: d.look, Follow: events, Node: n})
}

type driver struct {
	socket   string
	registry Registry
	previous []instance // of the last look, with their ids
}

func (d *driver) look(ctx context.Context, list func(poll.Listing) error) error {
	s, err := get[server](ctx, d.socket, serverPath)
	if err != nil {
		return err
	}
	all, err := get[[]instance](ctx, d.socket, instancesPath)
	if err != nil {
		return err
	}
	current, known := d.registry.current(), d.registry.vms()
	known.identify(*all, d.previous)
	local := s.own(*all)
	for _, in := range local {
		if in.Status == statusError && len(in.Config) == 0 {
			return fmt.Errorf("the daemon can't read the instance %q of the project %q", in.Name, in.Project)
		}
		if !current && known.byID(in.id) == nil {
			// An outdated registry may lack the id under which this instance is blocked. Reporting another id would unblock it.
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-d.registry.CaughtUp:
				return d.look(ctx, list)
			}
		}
	}
	d.previous = *all
	return list(listing(local, known))
}

// own returns the instances that this member of a cluster reports.
func (s *server) own(all []instance) []instance {
	return slices.DeleteFunc(slices.Clone(all), func(in instance) bool {
		return in.id == "" || s.Environment.Clustered && in.Location != s.Environment.Name
	})
}

func (r Registry) current() bool {
	select {
	case <-r.CaughtUp:
		return true
	default:
		return r.CaughtUp == nil
	}
}

func (r Registry) vms() knownVMs {
	if r.Store == nil {
		return knownVMs{byID: func(string) *fsm.VM { return nil }}
	}
	view := r.Store.View()
	known := knownVMs{node: r.Node, byID: func(id string) *fsm.VM {
		if vm, ok := view.VM(id); ok {
			return vm
		}
		return nil
	}}
	for vm := range view.VMs(namedPrefix) {
		if !isNamed(vm.ID) {
			break
		}
		known.named = append(known.named, vm)
	}
	return known
}
