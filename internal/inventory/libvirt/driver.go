// Package libvirt watches the domains of a libvirt daemon over its Unix socket.
package libvirt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/util/configtype"
	"github.com/palisade/palisade/internal/util/loop"
)

// DefaultSocket is where libvirtd listens. If nothing listens there, the driver uses the socket of virtqemud beside it.
const DefaultSocket = "/run/libvirt/libvirt-sock"

// Config is the section [inventory.libvirt] of the config file.
type Config struct {
	Socket string `toml:"socket"`
	// HookTimeout is how long a migration to this node may wait until libvirt's hook decides without the agent. Default 15 s.
	HookTimeout configtype.Duration `toml:"hook_timeout"`
	// HookStrict also refuses migrations to this node while its running agent may not know all blocks. The hook reads the key itself, because
	// it tells a missing key from false.
	HookStrict bool `toml:"hook_strict"`
	// MigrateURI is where this node's libvirt reaches that of another node, for migrations that Palisade asks for. {node} is the name of
	// the other node and {address} its address. Default DefaultMigrateURI.
	MigrateURI string             `toml:"migrate_uri"`
	Registry   inventory.Registry `toml:"-"` // set by the agent
}

// Open implements inventory.Section.
func (c *Config) Open(n inventory.Node) (inventory.Driver, error) {
	return New(Options{Socket: c.Socket, MigrateURI: c.MigrateURI, Platform: n.Platform, Registry: c.Registry, Logger: n.Logger}), nil
}

// Options of a Driver. The zero value watches the local system daemon.
type Options struct {
	Socket     string // default DefaultSocket
	MigrateURI string // default DefaultMigrateURI
	// Platform is "openstack" or "opennebula" to take owners and addresses from that platform's metadata. By default none is read.
	Platform string
	Registry inventory.Registry // for the ids of OpenNebula's VMs
	// Rescan is the time after which everything is listed again, in case an event was lost. Default 30 s.
	Rescan time.Duration
	// Timeout is how long libvirt may take for one answer. Then the driver connects anew. Default 10 s.
	Timeout time.Duration
	// MaxBackoff limits the pause between attempts to connect, which starts at 100 ms. Default 5 s.
	MaxBackoff time.Duration
	Logger     *slog.Logger // default slog.Default
}

// Driver watches one libvirt daemon. It implements inventory.Driver. Run may be called once.
type Driver struct {
	inventory.Health
	opt   Options
	log   *slog.Logger
	watch func() *links // watchLinks, except in tests

	incomplete atomic.Bool

	// Used by Run's goroutine only. These fields outlive a connection, so that no VM disappears when the connection is lost.
	known    map[string]domain
	odd      map[string]string // logged problems of a domain, so that each is logged once
	reported []inventory.VM
	begun    bool
}

var _ inventory.Driver = (*Driver)(nil)

// New returns a driver that is not started.
func New(o Options) *Driver {
	o.Socket = cmp.Or(o.Socket, DefaultSocket)
	o.MigrateURI = cmp.Or(o.MigrateURI, DefaultMigrateURI)
	o.Rescan = cmp.Or(o.Rescan, 30*time.Second)
	o.Timeout = cmp.Or(o.Timeout, 10*time.Second)
	o.MaxBackoff = cmp.Or(o.MaxBackoff, 5*time.Second)
	log := cmp.Or(o.Logger, slog.Default()).With("socket", o.Socket)
	return &Driver{opt: o, watch: watchLinks, log: log, known: map[string]domain{}, odd: map[string]string{}}
}

// Run implements inventory.Driver.
func (d *Driver) Run(ctx context.Context, report func(inventory.Report)) error {
	backoff, quiet := loop.Backoff{First: 100 * time.Millisecond, Longest: d.opt.MaxBackoff}, false
	for {
		listed, err := d.session(ctx, report)
		if ctx.Err() != nil {
			return nil //nolint:nilerr // ctx has ended the session
		}
		d.Failed(fmt.Errorf("libvirt at %s: %w", d.opt.Socket, err))
		if listed {
			backoff.Reset()
			quiet = false
		}
		if !quiet {
			quiet = true
			d.log.Warn("no connection to libvirt; the last known VMs stay in force", "error", err)
		}
		if !loop.Sleep(ctx, backoff.Next()) {
			return nil
		}
	}
}

// session connects, lists all domains, and follows the events until the connection is lost (an error) or ctx ends. listed is true if there
// was a complete list.
func (d *Driver) session(ctx context.Context, report func(inventory.Report)) (listed bool, err error) {
	c, err := dial(ctx, d.opt)
	if err != nil {
		return false, err
	}
	defer c.close()
	links := d.watch()
	defer links.close()

	// Subscribe before listing: then each change is either in the list, or comes as an event.
	if err := c.subscribe(); err != nil {
		return false, err
	}
	if err := d.list(c); err != nil {
		return false, err
	}
	d.log.Info("connected to libvirt", "domains", len(d.known))
	d.Read()
	d.publish(report, true)

	rescan := time.NewTicker(d.opt.Rescan)
	defer rescan.Stop()
	alive := time.NewTicker(d.opt.Timeout / 2)
	defer alive.Stop()
	retry := newRetries()
	defer retry.stop()
	caughtUp := d.opt.Registry.CaughtUp
	var looked time.Time // when newcomers was last called
	for {
		select {
		case <-ctx.Done():
			return true, nil
		case <-c.lost:
			return true, errors.New("the connection was closed")
		case <-caughtUp:
			caughtUp = nil
		case ref := <-c.events:
			err = d.refresh(c, c.drain(ref))
		case <-links.changed:
			// If a thousand guests start together, there are several thousand hints, and each look lists all domains. So a hint that soon follows a
			// look only starts the retries.
			if time.Since(looked) >= retryAfter {
				err = d.newcomers(c)
				looked = time.Now()
			}
			retry.begin()
		case <-retry.next():
			err = d.newcomers(c)
			retry.spent()
		case <-alive.C:
			err = c.ping()
		case <-rescan.C:
			err = d.list(c)
		}
		if err != nil {
			return true, err
		}
		d.publish(report, false)
	}
}

// publish reports the domains if the report differs from the last one. After a new connection, every VM that is here counts as arrived,
// because libvirt has just confirmed it.
func (d *Driver) publish(report func(inventory.Report), reconnected bool) {
	vms := make([]inventory.VM, 0, len(d.known))
	leaving := map[string]bool{}
	var returned []string
	for uuid, dom := range d.known {
		vm, certain := d.identify(dom.vm)
		if !certain {
			continue
		}
		vms, leaving[vm.ID] = append(vms, vm), dom.leaving
		if dom.returned {
			returned, dom.returned = append(returned, vm.ID), false
			d.known[uuid] = dom
		}
	}
	d.incomplete.Store(len(vms) < len(d.known))
	inventory.Sort(vms)
	before := d.reported
	if reconnected {
		before = nil
	}
	news := append(inventory.Arrivals(before, vms), returned...)
	slices.Sort(news)
	arrived := slices.DeleteFunc(slices.Compact(news), func(id string) bool { return leaving[id] })
	found := reconnected && d.begun
	if d.begun && !found && len(arrived) == 0 && inventory.Equal(d.reported, vms) {
		return
	}
	d.reported, d.begun = vms, true
	report(inventory.Report{VMs: vms, Arrived: arrived, Found: found})
}

// identify gives a VM the id that it has in the registry. A new id is not certain while the registry may be outdated: it would unblock the
// VM.
func (d *Driver) identify(vm inventory.VM) (_ inventory.VM, certain bool) {
	registry := d.opt.Registry
	if registry.Store == nil {
		return vm, true
	}
	current := registry.Current() // before the view is read
	vm.ID, certain = IDIn(registry.Store.View(), vm)
	return vm, certain || current
}

// Incomplete reports whether domains are missing from the last report, because their ids are not certain yet.
func (d *Driver) Incomplete() bool { return d.incomplete.Load() }

// list reads every domain again.
func (d *Driver) list(c *connection) error {
	refs, err := c.domains(false)
	if err != nil {
		return err
	}
	present := make(map[string]bool, len(refs))
	for _, ref := range refs {
		present[ref.id] = true
		if err := d.look(c, ref, true); err != nil {
			return err
		}
	}
	for id := range d.known {
		if !present[id] {
			d.forget(id)
		}
	}
	return nil
}

// refresh reads the domains of some events. It does not use the content of the events, which may be out of date.
func (d *Driver) refresh(c *connection, refs []ref) error {
	for _, r := range refs {
		if err := d.look(c, r, false); err != nil {
			return err
		}
	}
	return nil
}

// newcomers reads the active domains that are not known to run. It is called when a network interface appears: libvirt makes the tap of an
// arriving guest about 0.3 s before it sends the first event about the guest.
func (d *Driver) newcomers(c *connection) error {
	refs, err := c.domains(true)
	if err != nil {
		return err
	}
	for _, r := range refs {
		if d.known[r.id].vm.Phase == fsm.PhaseRunning {
			continue
		}
		if err := d.look(c, r, false); err != nil {
			return err
		}
	}
	return nil
}

// look reads one domain. It only returns errors of the connection. If the domain can't be read, its last known state stays (fail closed:
// what is blocked stays blocked). If reconnected is true, it asks for the direction of a migration even if the domain was seen to run.
func (d *Driver) look(c *connection, r ref, reconnected bool) error {
	before, known := d.known[r.id]
	ran := known && before.vm.Phase == fsm.PhaseRunning
	s, err := c.state(r, func(s state) bool {
		// The call for job statistics is slow while a domain leaves, and is not needed if the domain was seen to run.
		return s.ambiguous() && (reconnected || !ran || c.asked[r.id] != nil)
	})
	var text string
	p, leaving := s.phase()
	if err == nil && p != fsm.PhaseGone {
		text, err = c.xml(r)
	}
	switch {
	case errors.Is(err, errNoDomain) || err == nil && p == fsm.PhaseGone:
		d.forget(r.id)
		return nil
	case errors.Is(err, errConnection):
		return err
	case err != nil:
		d.complain(r, err.Error())
		return nil
	}
	vm, odd, err := read(text, p, inventory.PCIDevices)
	if err != nil {
		d.complain(r, err.Error())
		return nil
	}
	vm.ID = r.id
	odd = append(odd, addPlatform(&vm, text, d.opt.Platform)...)
	d.complain(r, odd...)
	d.known[r.id] = domain{vm: vm, leaving: leaving, returned: before.leaving && !leaving && vm.Here()}
	return nil
}

func (d *Driver) forget(id string) {
	delete(d.known, id)
	delete(d.odd, id)
}

// complain logs the problems of a domain when they change.
func (d *Driver) complain(r ref, problems ...string) {
	complaint := fmt.Sprint(problems)
	if len(problems) == 0 {
		delete(d.odd, r.id)
		return
	}
	if d.odd[r.id] != complaint {
		d.odd[r.id] = complaint
		d.log.Warn("a domain can't be read in full", "domain", r.name, "id", r.id, "problems", problems)
	}
}
