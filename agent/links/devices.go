package links

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/internal/linux/routes"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/util/loop"
)

// Devices finds the interfaces of guests whose packets reach neither a bridge nor this node's own network stack: macvtap, Open vSwitch and
// switches in user space. They need chains of their own in the kernel. Devices passes them to the tables of blocks and lists as soon as
// they appear.
type Devices struct {
	log     *slog.Logger
	links   *links.Monitor
	kernels []Tables
	news    chan struct{}
	routed  func() (map[int]bool, error) // returns the indexes of interfaces that routes lead to
	read    func() (map[int]bool, error) // returns the indexes of interfaces whose packets another program reads
	routes  routeCache
	// Routes is optional, and must be set before Run. Without it, each search for routes reads all of them.
	Routes *routes.Tracker
	// Changed is called when the result of Networks has changed. It must be set before Run.
	Changed func()
	// rewired is true if an interface was added, removed, renamed or given another master since the last tick. Comparing two ticks would
	// miss a change that was undone between them.
	rewired atomic.Bool

	mu      sync.Mutex   // guards the fields below
	failed  string       // why the kernel does not have the devices
	applied []nft.Device // devices that the kernel has
}

// Tables are tables in the kernel that have chains for devices.
type Tables interface {
	SetDevices(ctx context.Context, list []nft.Device) error
	Unenforced() map[string]error
}

const (
	// socketInterval is the time between two checks for packet sockets. The kernel does not report new ones.
	socketInterval = time.Second
	// retryInterval is the time between two attempts to enforce on devices where that failed.
	retryInterval = 10 * time.Second
)

// NewDevices returns a Devices that is not running yet. It passes the devices to all kernels.
func NewDevices(log *slog.Logger, monitor *links.Monitor, kernels ...Tables) *Devices {
	d := &Devices{log: log, links: monitor, kernels: kernels, news: make(chan struct{}, 1), Changed: func() {},
		read: new(packetSockets).links}
	d.routed = func() (map[int]bool, error) { return routedLinks(d.Routes) }
	monitor.Subscribe(func(changes []links.Change) {
		if slices.ContainsFunc(changes, links.Change.Rewired) {
			d.rewired.Store(true)
		}
		loop.Wake(d.news)
	})
	return d
}

// ListDevices returns the devices among the interfaces that a monitor has listed.
func ListDevices(monitor *links.Monitor) ([]nft.Device, error) {
	return NewDevices(nil, monitor).list()
}

// Run passes the devices to the tables whenever they change, until ctx ends. Failed devices are tried again.
func (d *Devices) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-d.links.Listed():
	}
	tick := time.NewTimer(loop.UntilTick(socketInterval))
	defer tick.Stop()
	applied := false
	var tried time.Time
	var networks map[string]string
	ticked := false
	for {
		list, err := d.list()
		if ticked && err == nil {
			if now := d.networks(list); d.rewired.Swap(false) || !maps.Equal(now, networks) {
				networks = now
				d.Changed()
			}
		}
		retry := time.Since(tried) >= retryInterval && len(d.unenforced()) > 0
		if err == nil && (!applied || retry || !slices.Equal(list, d.applied)) {
			tried = time.Now()
			if err = d.tell(ctx, list); err == nil {
				applied = true
			}
		}
		if ctx.Err() != nil {
			return nil
		}
		d.note(err)
		select {
		case <-ctx.Done():
			return nil
		case <-d.news:
			ticked = false
		case <-tick.C:
			tick.Reset(loop.UntilTick(socketInterval))
			ticked = true
		}
	}
}

// tell passes the list to all tables, also if one of them fails.
func (d *Devices) tell(ctx context.Context, list []nft.Device) (err error) {
	for _, k := range d.kernels {
		err = errors.Join(err, k.SetDevices(ctx, list))
	}
	if err == nil {
		d.mu.Lock()
		d.applied = list
		d.mu.Unlock()
	}
	return err
}

var errNoChains = errors.New("its chains are not in the kernel yet")

// WithNew adds to unenforced the devices that have just appeared: the kernel has no chains for them yet. Ports of switches in user space
// are missing until the next check for packet sockets finds them.
func (d *Devices) WithNew(unenforced map[string]error) map[string]error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, n := range deviceList(d.links.All(), nil, nil) {
		if slices.ContainsFunc(d.applied, func(o nft.Device) bool { return o.Name == n.Name && o.Index == n.Index }) {
			continue
		}
		if unenforced == nil {
			unenforced = make(map[string]error)
		}
		unenforced[n.Name] = errNoChains
	}
	return unenforced
}

// unenforced returns the interfaces on which blocks are not in force, and why.
func (d *Devices) unenforced() map[string]error {
	loose := make(map[string]error)
	for _, k := range slices.Backward(d.kernels) { // if several tables have a reason for an interface, that of the first one counts
		maps.Copy(loose, k.Unenforced())
	}
	return loose
}

func (d *Devices) note(err error) {
	failed := ""
	if err != nil {
		failed = err.Error()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if failed != d.failed && err != nil {
		d.log.Error("blocks of VMs on macvtap or Open vSwitch are not in force; trying again", "err", err)
	}
	d.failed = failed
}

// Problem returns why blocks can't be enforced on some interface, "" if they are enforced on all.
func (d *Devices) Problem() string {
	d.mu.Lock()
	failed := d.failed
	d.mu.Unlock()
	if failed != "" {
		return failed
	}
	loose := d.unenforced()
	for _, name := range slices.Sorted(maps.Keys(loose)) {
		return fmt.Sprintf("interface %s: %v", name, loose[name])
	}
	return ""
}
