// Package bridgevlan lets the node answer for rejected and redirected VMs on VLAN-aware bridges.
//
// The rules mark a packet that the node must answer, and address it to the bridge. But a VLAN-aware bridge only takes frames of VLANs in
// which it is a member itself, and the node's stack ignores tagged frames. So the bridge joins its guests' VLANs as a tagged member, and a
// tc filter removes the tag of marked packets. All other frames keep their tag, so the node does not become a host in these VLANs.
package bridgevlan

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/internal/linux/bridgeport"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/util/loop"
)

// interval is how often the bridges are checked while the node answers for VMs.
const interval = 2 * time.Second

// Manager keeps VLAN-aware bridges in their guests' VLANs while the node answers for VMs. Set its fields before Run. Its methods are safe
// for concurrent use.
type Manager struct {
	Links   func() []links.Link
	Dormant func() bool // reports whether the node only watches
	// Configured returns the VLANs in the configs of this node's VMs, by bridge. Stopped VMs have no port that shows their VLAN.
	Configured func() map[string][]uint16

	needed atomic.Pointer[bool] // nil until the enforcer has said
	wake   chan struct{}

	mu      sync.Mutex
	served  map[int][]uint16
	problem error
}

// New returns a Manager that changes nothing before the first call of SetNeeded.
func New() *Manager {
	return &Manager{wake: make(chan struct{}, 1), Configured: func() map[string][]uint16 { return nil }}
}

// SetNeeded says whether the kernel has blocks that the node answers for. It does not block.
func (m *Manager) SetNeeded(needed bool) {
	if previous := m.needed.Swap(&needed); previous == nil || *previous != needed {
		loop.Wake(m.wake)
	}
}

// Run works until ctx ends. Like the rules, the memberships stay after that.
func (m *Manager) Run(ctx context.Context) error {
	var next <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-m.wake:
		case <-next:
		}
		needed, all := *m.needed.Load(), m.Links()
		served, err := m.sync(all, needed && !m.Dormant())
		m.mu.Lock()
		m.served, m.problem = served, err
		m.mu.Unlock()
		next = nil
		if needed || err != nil || len(all) == 0 { // there are no links before the monitor's first listing
			next = time.After(interval)
		}
	}
}

// Served returns the VLANs that only reach the node because of this package, by the index of their bridge. The result must not be changed.
func (m *Manager) Served() map[int][]uint16 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.served
}

// Problem returns why the node can't answer in some VLAN, or "".
func (m *Manager) Problem() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.problem == nil {
		return ""
	}
	return "visitors of VMs with a VLAN tag may get no page: " + m.problem.Error()
}

func (m *Manager) sync(all []links.Link, needed bool) (served map[int][]uint16, failed error) {
	if !slices.ContainsFunc(all, func(l links.Link) bool { return l.FiltersVLANs }) {
		return nil, nil
	}
	ports, bridges, err := bridgeport.ListWithBridges()
	if err != nil {
		return nil, err
	}
	served = map[int][]uint16{}
	for _, l := range all {
		if !l.FiltersVLANs {
			continue
		}
		var wanted []uint16
		if needed {
			wanted = slices.Concat(m.Configured()[l.Name], accessVLANs(l, all, ports))
		}
		b, err := readBridge(l, all, bridges[l.Index])
		if err == nil {
			served[l.Index], err = b.serve(wanted)
		}
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("bridge %s: %w", l.Name, err))
		}
	}
	return served, failed
}

// accessVLANs returns the VLANs into which the ports of a bridge put untagged frames. Those of trunks are left out: there can be thousands.
func accessVLANs(bridge links.Link, all []links.Link, ports map[int]bridgeport.Port) (vlans []uint16) {
	for _, l := range all {
		if vlan := ports[l.Index].PVID; l.Master == bridge.Index && vlan != 0 {
			vlans = append(vlans, vlan)
		}
	}
	return vlans
}
