package health

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
)

const (
	// servicesEvery is the interval at which systemd is asked, which costs more than reading a file.
	servicesEvery  = 30 * time.Second
	systemdTimeout = 5 * time.Second
	whatServices   = "services" // Unknown.What if systemd does not answer
)

// unit has the state of a service and of the socket of the same name, which may start the service, as systemd reports them.
type unit struct {
	name   string
	load   string // "loaded", "not-found", "masked", …
	active string // "active", "inactive", "failed", "activating", …
	socket string // like active, but of the socket
	file   string // "enabled", "enabled-runtime", "disabled", "static", …; only asked for if the service is inactive
}

// judge returns the state of a service. It returns false if this machine does not use the service. A service that the config file names is
// always used.
func (u *unit) judge(named bool) (Service, bool) {
	s := Service{Name: u.name, State: u.active}
	switch {
	case u.load != "loaded":
		s.State, s.Down = u.load, true
		return s, named
	case u.active == "active" || u.active == "reloading":
	case u.active == "inactive" && u.socket == "active":
		s.State = "listening" // libvirt's daemons end when they have nothing to do
	case u.active == "inactive" && !strings.HasPrefix(u.file, "enabled"):
		s.Down = true
		return s, named
	default:
		s.Down = true
	}
	return s, true
}

// watchServices asks systemd for services until ctx ends. named says that the config file names them.
func (s *sampler) watchServices(ctx context.Context, n *feature.Node, names []string, named bool) error {
	round := func(ctx context.Context) (time.Duration, error) {
		units, err := askSystemd(ctx, names)
		var unknown []Unknown
		if err != nil {
			unknown = []Unknown{{whatServices, reason(err)}}
		}
		var out []Service
		for _, u := range units {
			if service, used := u.judge(named); used {
				out = append(out, service)
			}
		}
		s.setServices(out, unknown)
		return reconcile.Idle, nil // a node without systemd is no failure: its services are shown as unknown
	}
	return reconcile.Loop{Node: n, Every: servicesEvery, Reconcile: round}.Run(ctx)
}

// askSystemd asks systemd for the state of services. It opens a new connection each time, so that a restart of the bus does no harm.
func askSystemd(ctx context.Context, names []string) ([]unit, error) {
	ctx, cancel := context.WithTimeout(ctx, systemdTimeout)
	defer cancel()
	bus, err := dbus.NewSystemConnectionContext(ctx)
	if err != nil {
		return nil, fmt.Errorf("systemd can't be asked: %w", err)
	}
	defer bus.Close()
	ask := make([]string, 0, 2*len(names))
	for _, n := range names {
		ask = append(ask, n+".service", n+".socket")
	}
	states, err := bus.ListUnitsByNamesContext(ctx, ask)
	if err != nil {
		return nil, fmt.Errorf("systemd can't be asked: %w", err)
	}
	if len(states) != len(ask) {
		return nil, fmt.Errorf("systemd has described %d units instead of %d", len(states), len(ask))
	}
	out := make([]unit, 0, len(names))
	for i, n := range names {
		service, socket := states[2*i], states[2*i+1] // matched by position, not by name: systemd may answer an alias with the real name
		u := unit{name: n, load: service.LoadState, active: service.ActiveState, socket: socket.ActiveState}
		if u.load == "loaded" && u.active == "inactive" {
			file, err := bus.GetUnitPropertyContext(ctx, n+".service", "UnitFileState")
			if err != nil {
				return nil, fmt.Errorf("systemd can't be asked about %s: %w", n, err)
			}
			u.file, _ = file.Value.Value().(string)
		}
		out = append(out, u)
	}
	return out, nil
}
