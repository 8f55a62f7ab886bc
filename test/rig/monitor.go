package rig

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"

	"github.com/palisade/palisade/deploy/fleet"
)

const (
	// endMark is the name of a temporary table that End creates. Events arrive in order, so its event marks the end of the recording.
	endMark = "rig_monitor_end"
	// eventBuffer is the size of the netlink receive buffer. It is large so that no event is lost on a busy machine.
	eventBuffer = 64 << 20
)

// Monitor records every element that is added to an nftables set in a node's kernel. It reads netlink events directly, because
// "nft monitor" can stop printing a set's elements after rules have changed.
type Monitor struct {
	netns    string
	listener *nftables.Monitor
	elements Elements
	ended    chan error
}

// Monitor starts recording on a node. Call End to stop it and get the result.
func (r *Rig) Monitor(node string) (*Monitor, error) {
	n, err := r.Node(node)
	if err != nil {
		return nil, err
	}
	conn, err := nftables.New(nftables.WithSockOptions(func(c *netlink.Conn) error { return c.SetReadBuffer(eventBuffer) }))
	if err != nil {
		return nil, err
	}
	m := &Monitor{netns: n.Netns, listener: nftables.NewMonitor(), ended: make(chan error, 1)}
	var events chan *nftables.MonitorEvent
	err = fleet.Inside(m.netns, func() (err error) {
		events, err = conn.AddMonitor(m.listener)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("monitor the kernel of %s: %w", node, err)
	}
	go func() {
		m.ended <- m.record(events)
		for range events { // lets the listener finish; it reports EBADF if it is closed between two reads
			continue
		}
	}()
	return m, nil
}

// record reads events until the end mark, or until the listener fails.
func (m *Monitor) record(events <-chan *nftables.MonitorEvent) (err error) {
	for event := range events {
		switch event.Type {
		case nftables.MonitorEventTypeOOB: // such as a full buffer
			err = errors.Join(err, event.Error)
		case nftables.MonitorEventTypeNewSetElem:
			err = errors.Join(err, event.Error)
			added, _ := event.Data.([]nftables.SetElement)
			for _, element := range added {
				m.elements = append(m.elements, element.Key)
			}
		case nftables.MonitorEventTypeNewTable:
			if table, _ := event.Data.(*nftables.Table); table != nil && table.Name == endMark {
				return err
			}
		default:
		}
	}
	return err
}

// End stops recording and returns the elements. It returns an error if events may have been lost.
func (m *Monitor) End() (Elements, error) {
	defer func() { _ = m.listener.Close() }()
	err := fleet.Inside(m.netns, func() error {
		conn := new(nftables.Conn)
		conn.DelTable(conn.AddTable(&nftables.Table{Family: nftables.TableFamilyINet, Name: endMark}))
		return conn.Flush()
	})
	if err == nil {
		err = <-m.ended
	}
	if err != nil {
		return nil, fmt.Errorf("the monitor of %s may have missed elements: %w", m.netns, err)
	}
	return m.elements, nil
}

// Elements has the keys of set elements, as the kernel stores them.
type Elements [][]byte

// Contains reports whether any key contains value, which is an IP address, a MAC address or an interface name. It also searches
// each field of a concatenated key.
func (e Elements) Contains(value string) bool {
	field := []byte(value + "\x00")
	if addr, err := netip.ParseAddr(value); err == nil {
		field = addr.AsSlice()
	} else if mac, err := net.ParseMAC(value); err == nil {
		field = mac
	}
	const alignment = 4 // nftables pads each field of a key to a multiple of 4 bytes
	for _, key := range e {
		for at := 0; at < len(key); at += alignment {
			if bytes.HasPrefix(key[at:], field) {
				return true
			}
		}
	}
	return false
}
