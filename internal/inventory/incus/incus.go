// Package incus is the inventory driver for Incus and LXD, which have the same REST API. internal/inventory/DESIGN.md gives its reasons.
package incus

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/inventory/output"
	"github.com/palisade/palisade/internal/inventory/poll"
)

// Config is the section [inventory.incus] of the config file.
type Config struct {
	Socket   string             `toml:"socket"` // of the relay, or of the daemon itself
	Registry inventory.Registry `toml:"-"`      // set by the agent
}

// Open implements inventory.Section.
func (c *Config) Open(n inventory.Node) (inventory.Driver, error) {
	d := &driver{socket: cmp.Or(c.Socket, "/run/palisade-inventory/incus.sock"), registry: c.Registry}
	if err := (output.Source{Socket: d.socket}).Validate(); err != nil {
		return nil, fmt.Errorf("incus inventory: %w", err)
	}
	d.addresses.changed = make(chan struct{}, 1)
	var err error
	if d.Driver, err = poll.New(poll.Options{Name: "incus", Look: d.look, Follow: d.follow, Node: n}); err != nil {
		return nil, err
	}
	return d, nil
}

const (
	migrationGrace = 30 * time.Second // for the source of a live migration to report that the instance has left
	recheck        = 2 * time.Second  // between hints while an instance waits for its id, and between checks of reserved ports
)

type driver struct {
	*poll.Driver
	socket   string
	registry inventory.Registry
	previous []instance           // of the last look, with their ids
	arrivals map[string]time.Time // by copyID: when an instance was first seen that may be migrating to this node
	waiting  atomic.Bool          // the last look left out an instance whose id is not certain
	complete atomic.Bool          // a listing was delivered, and the last one left out nothing

	reserved  atomic.Pointer[reservations] // of the last look
	addresses addressReader
}

// Run implements inventory.Driver.
func (d *driver) Run(ctx context.Context, report func(inventory.Report)) error {
	var group sync.WaitGroup
	defer group.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group.Go(func() { d.addresses.run(ctx, d.socket) })
	return d.Driver.Run(ctx, report)
}

// Incomplete reports whether instances may be missing from the last report, because their ids are not certain yet.
func (d *driver) Incomplete() bool { return !d.complete.Load() }

// follow adds hints to the daemon's events while an id depends on the registry, of whose changes the daemon knows nothing, and when
// a program has taken a reserved port or addresses have changed.
func (d *driver) follow(ctx context.Context, hint func()) error {
	var group sync.WaitGroup
	defer group.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group.Go(func() {
		for caughtUp := d.registry.CaughtUp; ; {
			select {
			case <-ctx.Done():
				return
			case <-caughtUp:
				caughtUp = nil
			case <-d.addresses.changed:
				hint()
			case <-time.After(recheck):
			}
			if d.waiting.Load() || d.reservations().anyTaken() {
				hint()
			}
		}
	})
	return follow(ctx, d.socket, func() {
		d.addresses.outdated.Store(true)
		hint()
	})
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
	inspect(*all, dataDir(d.socket), "/proc")
	current, known := d.registry.Current(), vmsIn(d.registry)
	known.clustered = s.Environment.Clustered
	for i, in := range *all {
		(*all)[i].remote = s.isOtherMember(in.Location)
	}
	err = list(d.update(*all, known, current))
	d.complete.Store(err == nil && !d.waiting.Load())
	return err
}

// update returns the listing of this node, and remembers the ids. current says whether the registry has caught up with the leader.
func (d *driver) update(all []instance, known knownVMs, current bool) poll.Listing {
	deleted := known.deletedIDs(all, d.previous)
	all, odd := known.replaceUnreadable(all, d.previous)
	known.identify(all, d.previous)
	arrivals, waiting := map[string]time.Time{}, false
	for i, in := range all {
		if in.id == "" || known.byID(in.id) != nil {
			continue
		}
		// A new id would unblock the instance if an outdated registry lacks its id, or still has it on the source of a migration.
		certain := current
		if known.copiedOrMigrated(&in) {
			arrivals[in.id] = cmp.Or(d.arrivals[in.id], time.Now())
			certain = current && time.Since(arrivals[in.id]) >= migrationGrace
		}
		if certain {
			continue
		}
		all[i].id = ""
		if !in.remote {
			waiting = true
			odd = append(odd, fmt.Sprintf("%s/%s is left out until its id is certain", in.Project, in.Name))
		}
	}
	d.previous, d.arrivals = slices.Concat(all, known.deletedHolders(all, d.previous)), arrivals
	d.waiting.Store(waiting)
	local := slices.DeleteFunc(all, func(in instance) bool { return in.id == "" || in.remote })
	d.reserved.Store(new(d.reservations().renew(local, known, tcpListeners)))
	book := d.addresses.current()
	for i := range local {
		book.assign(&local[i])
	}
	l := listing(local, known)
	l.Odd, l.Deleted = append(odd, l.Odd...), deleted
	return l
}

func (d *driver) reservations() reservations { return *cmp.Or(d.reserved.Load(), new(reservations)) }

func vmsIn(r inventory.Registry) knownVMs {
	if r.Store == nil {
		return knownVMs{all: slices.Values([]*fsm.VM(nil)), byID: func(string) *fsm.VM { return nil }}
	}
	view := r.Store.View()
	known := knownVMs{node: r.Node, byID: func(id string) *fsm.VM {
		if vm, ok := view.VM(id); ok {
			return vm
		}
		return nil
	}}
	known.all = func(yield func(*fsm.VM) bool) { view.VMs("")(yield) }
	for vm := range view.VMs(namedPrefix) {
		if !isNamed(vm.ID) {
			break
		}
		known.named = append(known.named, vm)
	}
	return known
}
