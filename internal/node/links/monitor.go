// Package links follows the network interfaces of this node.
package links

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/linux/netdump"
	"github.com/palisade/palisade/internal/util/loop"
)

// Monitor knows this node's interfaces and reports changes as they happen. The agent has one of them, and everything else that needs
// interfaces subscribes to it. It is safe for concurrent use.
type Monitor struct {
	log    *slog.Logger
	relist time.Duration // without messages for this long, all interfaces are listed again
	buffer int           // size of the socket buffer for messages, in bytes

	mu      sync.RWMutex // guards the fields below; held while subscribers are called, so that each gets every change exactly once
	links   map[int]Link
	listed  chan struct{} // closed after the first list
	subs    []subscriber
	started bool

	initialBytes map[int]uint64 // by index; guarded by mu
}

const (
	relistInterval = 30 * time.Second
	// socketBuffer is enough for the messages about a few thousand interfaces that appear at once.
	socketBuffer = 8 << 20
	// skipStatistics is RTEXT_FILTER_SKIP_STATS: a list without counters has half the size.
	skipStatistics = 1 << 3
)

// New returns a Monitor that is not running yet.
func New(log *slog.Logger) *Monitor {
	return &Monitor{
		log: log, relist: relistInterval, buffer: socketBuffer, links: map[int]Link{}, listed: make(chan struct{}),
		initialBytes: map[int]uint64{},
	}
}

// Subscribe calls f with every change from now on, in order. If interfaces are known already, the first call has all of them. f must not
// block, must not call the Monitor and must not keep the slice. Subscribers that do more than a few steps wake a goroutine of their own.
func (m *Monitor) Subscribe(f func([]Change)) { m.SubscribeUntil(nil, f) }

type subscriber struct {
	notify func([]Change)
	done   <-chan struct{}
}

func (s subscriber) ended() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// SubscribeUntil is Subscribe for a subscriber that ends when done is closed.
func (m *Monitor) SubscribeUntil(done <-chan struct{}, f func([]Change)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.subs = append(slices.DeleteFunc(m.subs, subscriber.ended), subscriber{f, done})
	if len(m.links) == 0 {
		return
	}
	all := make([]Change, 0, len(m.links))
	for _, l := range m.links {
		all = append(all, Change{Now: l})
	}
	f(all)
}

// Listed returns a channel that is closed once all interfaces are known.
func (m *Monitor) Listed() <-chan struct{} { return m.listed }

// Plugged reports whether an interface exists and has a carrier. The interface of a guest has one only while the guest runs.
func (m *Monitor) Plugged(name string) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, l := range m.links {
		if l.Name == name && name != "" {
			return l.HasCarrier()
		}
	}
	return false
}

// HasCarrier reports whether something is connected to the interface and running.
func (l Link) HasCarrier() bool { return l.Flags&unix.IFF_RUNNING != 0 }

// InitialBytes returns how many bytes an interface had received and sent when it appeared: one that comes from another network namespace
// keeps its statistics. It returns 0 if the monitor has not seen the interface appear.
func (m *Monitor) InitialBytes(index int) uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.initialBytes[index]
}

// All returns the interfaces that exist now, in no particular order.
func (m *Monitor) All() []Link {
	m.mu.RLock()
	defer m.mu.RUnlock()
	all := make([]Link, 0, len(m.links))
	for _, l := range m.links {
		all = append(all, l)
	}
	return all
}

// Run follows the interfaces until ctx ends.
func (m *Monitor) Run(ctx context.Context) error {
	for {
		if err := m.listen(ctx); ctx.Err() == nil {
			m.log.Warn("can't listen to the changes of this node's interfaces; trying again", "err", err)
		}
		if !loop.Sleep(ctx, time.Second) {
			return nil
		}
	}
}

// listen subscribes to messages before it lists the interfaces, so that it misses none.
func (m *Monitor) listen(ctx context.Context) error {
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, &netlink.Config{Groups: unix.RTMGRP_LINK})
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	defer func() { _ = conn.Close() }()
	if err := conn.SetReadBuffer(m.buffer); err != nil {
		return fmt.Errorf("buffer of link messages: %w", err)
	}
	for {
		if err := m.list(); err != nil {
			return fmt.Errorf("list interfaces: %w", err)
		}
		if err := conn.SetReadDeadline(time.Now().Add(m.relist)); err != nil {
			return err
		}
		for {
			msgs, err := conn.Receive()
			if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, syscall.ENOBUFS) {
				break // no messages for a long time, or some were lost
			}
			if err != nil {
				return err
			}
			m.receive(msgs)
		}
	}
}

// receive applies messages.
func (m *Monitor) receive(msgs []netlink.Message) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var changes []Change
	for _, msg := range msgs {
		l, err := parseLink(msg)
		switch {
		case err != nil:
			m.log.Warn("a message of the kernel about an interface can't be read", "err", err)
		case l.Index == 0: // not about an interface itself
		case msg.Header.Type == unix.RTM_DELLINK:
			changes = m.put(changes, l.Index, Link{})
		default:
			if _, known := m.links[l.Index]; !known {
				m.initialBytes[l.Index] = parseBytes(msg)
			}
			l.MasterKind = m.links[l.Master].Kind // the kernel reports a master before its ports
			changes = m.put(changes, l.Index, l)
		}
	}
	m.publish(changes)
}

// list lists all interfaces and applies the difference.
func (m *Monitor) list() error {
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	ae := netlink.NewAttributeEncoder()
	ae.Uint32(unix.IFLA_EXT_MASK, skipStatistics)
	attrs, err := ae.Encode()
	if err != nil {
		return err
	}
	msgs, err := netdump.Execute(conn, netlink.Message{
		Header: netlink.Header{Type: unix.RTM_GETLINK, Flags: netlink.Request | netlink.Dump},
		Data:   append(make([]byte, unix.SizeofIfInfomsg), attrs...),
	})
	if err != nil {
		return err
	}
	return m.compare(msgs)
}

// compare applies the difference between the known interfaces and the kernel's list of all. If interfaces changed while the kernel made the
// list, others may be missing in it although they exist. Then no interface counts as gone until a message or the next list says so.
func (m *Monitor) compare(msgs []netlink.Message) error {
	whole := true
	present := make(map[int]Link, len(msgs))
	for _, msg := range msgs {
		whole = whole && msg.Header.Flags&netlink.DumpInterrupted == 0
		l, err := parseLink(msg)
		if err != nil {
			return err
		}
		present[l.Index] = l
	}
	delete(present, 0)
	m.replace(present, whole)
	return nil
}

// Set replaces the known interfaces, as Run does with each list from the kernel. Tests use it in place of Run.
func (m *Monitor) Set(all ...Link) {
	present := make(map[int]Link, len(all))
	for _, l := range all {
		present[l.Index] = l
	}
	m.replace(present, true)
}

// replace applies the difference between the known interfaces and those that are present. If the list is not whole, others may exist too.
func (m *Monitor) replace(present map[int]Link, whole bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var changes []Change
	for index := range m.links {
		if _, ok := present[index]; !ok && whole {
			changes = m.put(changes, index, Link{})
		}
	}
	for index, l := range present {
		l.MasterKind = present[l.Master].Kind
		if !whole && l.MasterKind == "" {
			l.MasterKind = m.links[l.Master].Kind
		}
		changes = m.put(changes, index, l)
	}
	m.publish(changes)
	if !m.started {
		m.started = true
		close(m.listed)
	}
}

// put records an interface, and appends the change if there is one. The caller holds mu.
func (m *Monitor) put(changes []Change, index int, now Link) []Change {
	before := m.links[index]
	if now == before || now.Index == 0 && before.Index == 0 {
		return changes
	}
	if now.Index == 0 {
		delete(m.links, index)
		delete(m.initialBytes, index)
		return append(changes, Change{Before: before})
	}
	m.links[index] = now
	return append(changes, Change{before, now})
}

// publish calls the subscribers. The caller holds mu.
func (m *Monitor) publish(changes []Change) {
	if len(changes) == 0 {
		return
	}
	m.subs = slices.DeleteFunc(m.subs, subscriber.ended)
	for _, s := range m.subs {
		s.notify(changes)
	}
}

// Hints returns a channel that receives a value when an interface appears, disappears or is renamed. This happens when a container or VM
// starts, stops or migrates.
func (m *Monitor) Hints() <-chan struct{} {
	c := make(chan struct{}, 1)
	m.Subscribe(func(changes []Change) {
		if !slices.ContainsFunc(changes, func(c Change) bool { return c.Before.Name != c.Now.Name || c.Before.Index != c.Now.Index }) {
			return
		}
		loop.Wake(c)
	})
	return c
}
