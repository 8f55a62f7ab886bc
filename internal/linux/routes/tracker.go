package routes

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// PausePerRoute times the number of routes is the time between two dumps. So dumps take the same share of the CPU on every node.
	PausePerRoute = 2 * time.Millisecond
	// pauseAfterLoss replaces PausePerRoute if notifications were lost, as when a BGP session loads its table.
	pauseAfterLoss = 30 * time.Microsecond
	// queueBytes has room for about 20,000 notifications.
	queueBytes = 8 << 20
	// defaultBits is the longest prefix that counts as a default route: VPNs use 0.0.0.0/1, and some networks 2000::/3.
	defaultBits = 3
)

// Tracker knows the hops that the routes of all tables use. It learns new hops from the kernel's notifications. Only a dump shows that a
// hop is no longer used: the kernel removes some routes silently, and does not say which route a new one replaces.
//
// The zero value is ready, and safe for concurrent use. Call Close after the last use.
type Tracker struct {
	mu            sync.Mutex
	notifications *socket
	hops          hopSet
	recent        hopSet // the part of hops that the last dump or a later notification had
	version       uint64
	dumpedAt      time.Time
	routes        int  // in the last dump
	lost          bool // since the last dump began, notifications were lost or a default route has gone
}

// Summary describes the routing tables, without the link-local and multicast routes that every interface has.
type Summary struct {
	Hops    map[Hop]bool // true for the hops of default routes
	Version uint64       // grows when the kernel announces any change of a route
}

type hopSet map[Hop]bool

func (s hopSet) add(r *Route) {
	if to := r.To.Addr(); to.IsLinkLocalUnicast() || to.IsMulticast() {
		return
	}
	for _, hop := range r.Hops {
		s.put(hop, r.To.Bits() <= defaultBits)
	}
}

func (s hopSet) put(hop Hop, isDefault bool) {
	if _, known := s[hop]; !known || isDefault {
		s[hop] = isDefault
	}
}

// Summary returns the hops in use, and possibly some that no longer are. The caller owns the result. A call in which a dump is due takes
// about a second for a million routes.
func (t *Tracker) Summary() (Summary, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.notifications == nil {
		if err := t.subscribe(); err != nil {
			return Summary{}, err
		}
	}
	t.drain()
	pause := PausePerRoute
	if t.lost {
		pause = pauseAfterLoss
	}
	if time.Since(t.dumpedAt) >= time.Duration(t.routes)*pause {
		if err := t.dump(); err != nil {
			return Summary{}, err
		}
	}
	return Summary{Hops: maps.Clone(t.hops), Version: t.version}, nil
}

func (t *Tracker) subscribe() error {
	s, err := openSocket()
	if err != nil {
		return err
	}
	_ = unix.SetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, queueBytes) // a shorter queue only causes more dumps
	groups := &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: unix.RTMGRP_IPV4_ROUTE | unix.RTMGRP_IPV6_ROUTE}
	if err := unix.Bind(s.fd, groups); err != nil {
		s.close()
		return fmt.Errorf("subscribe to route changes: %w", err)
	}
	t.notifications, t.hops, t.recent, t.routes = s, hopSet{}, hopSet{}, 0
	return nil
}

// drain applies the queued notifications. It also returns if they arrive faster than it reads them.
func (t *Tracker) drain() {
	const smallestNotification = 256 // with the kernel's overhead
	for range queueBytes / smallestNotification {
		err := t.notifications.receive(func(r *Route) {
			t.hops.add(r)
			t.recent.add(r)
		})
		if errors.Is(err, unix.EAGAIN) {
			return
		}
		t.version++
		t.lost = t.lost || err != nil || t.notifications.defaultDeleted // its hop may be a VM, whose address can't be blocked until a dump
		t.notifications.defaultDeleted = false
	}
	t.lost = true
}

func (t *Tracker) dump() error {
	found, count := hopSet{}, 0
	err := Each(Filter{}, func(r *Route) bool {
		found.add(r)
		count++
		return true
	})
	if err != nil {
		return err
	}
	previous, version := t.recent, t.version
	t.hops, t.recent = maps.Clone(found), found
	t.dumpedAt, t.routes, t.lost = time.Now(), count, false
	t.drain()
	if t.version != version { // a dump can skip routes while others change, so a hop has to be missing twice
		for hop, isDefault := range previous {
			t.lost = t.lost || isDefault && !t.hops[hop]
			t.hops.put(hop, isDefault)
		}
	}
	return nil
}

// Close ends the subscription.
func (t *Tracker) Close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.notifications != nil {
		t.notifications.close()
		t.notifications = nil
	}
	return nil
}
