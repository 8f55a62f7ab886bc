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
	// endMark is the name of a table that End adds. When its event has arrived, so have all earlier ones.
	endMark = "rig_monitor_end"
	// eventBuffer is the size of the socket's buffer, which holds the events while the test waits for the CPU.
	eventBuffer = 64 << 20
)

// Monitor records every element that is added to an nftables set in a node's kernel. It does not use "nft monitor", which loses track of
// sets while rules change, and then omits their elements.
type Monitor struct {
	netns    string
	listener *nftables.Monitor
	elements Elements
	ended    chan error
}

// Monitor listens to a node's kernel from now on, until End is called.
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
	go func() { m.ended <- m.record(events) }()
	return m, nil
}

// record reads events until the listener is closed or fails.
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
				err = errors.Join(err, m.listener.Close())
			}
		default:
		}
	}
	return err
}

// End returns the recorded elements, or an error if the monitor has missed some.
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

// Hold reports whether an IP address, a MAC address or the name of an interface is a key, or a field of one.
func (e Elements) Hold(word string) bool {
	field := []byte(word + "\x00")
	if addr, err := netip.ParseAddr(word); err == nil {
		field = addr.AsSlice()
	} else if mac, err := net.ParseMAC(word); err == nil {
		field = mac
	}
	const alignment = 4 // of the fields in a key
	for _, key := range e {
		for at := 0; at < len(key); at += alignment {
			if bytes.HasPrefix(key[at:], field) {
				return true
			}
		}
	}
	return false
}
