package probe

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"sync"
)

// meshPort is where the stations of a Mesh listen by default.
const meshPort = 20001

// Mesh starts flows between many network namespaces. It runs one Station in each: with dozens of flows, starting two processes for each
// flow took longer than most tests. Its methods are safe for concurrent use.
type Mesh struct {
	// Port replaces the default port of the receivers. Set it before the first flow starts.
	Port uint16

	probe *Probe

	mu       sync.Mutex
	stations map[string]*Station // by network namespace
	seen     map[uint64]*Report  // by stream
	last     uint64              // number of the newest stream
}

// Mesh returns a mesh without stations. The caller must close it.
func (p *Probe) Mesh() *Mesh {
	return &Mesh{probe: p, stations: map[string]*Station{}, seen: map[uint64]*Report{}}
}

// UDP starts a flow of numbered packets. rate is their number per second.
func (m *Mesh) UDP(ctx context.Context, name string, from, to End, rate int) (*Flow, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := netip.AddrPortFrom(to.Addr, cmp.Or(m.Port, meshPort))
	if err := m.order(ctx, to.Netns, StationOrder{Hear: []netip.AddrPort{at}}); err != nil {
		return nil, err
	}
	return m.send(ctx, name, from, to.Netns, at, rate)
}

// Echo sends numbered packets to an address that echoes them, and records the echoes.
func (m *Mesh) Echo(ctx context.Context, name string, from End, to netip.AddrPort, rate int) (*Flow, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.send(ctx, name, from, from.Netns, to, rate)
}

// Records describes the records on a TCP connection to an echo service.
type Records struct {
	Rate  int // records a second
	Bytes int // of one record; 0 for the smallest
	// Port is the port of the echo service. With Accept, it is the port at which the sender waits for a connection from the service.
	Port   uint16
	Accept bool
}

// Talk sends numbered records to an echo service over TCP, and records the echoes. Stop ends the sending but not the connection, so that
// the last echoes still arrive.
func (m *Mesh) Talk(ctx context.Context, name string, from End, to netip.Addr, r Records) (*Flow, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := Stream{From: from.Addr, To: netip.AddrPortFrom(to, r.Port), Rate: r.Rate, Record: max(r.Bytes, RecordHeader), Accept: r.Accept}
	return m.start(ctx, name, from, from.Netns, s)
}

// send starts a flow of UDP packets. heard is the network namespace whose station receives them.
func (m *Mesh) send(ctx context.Context, name string, from End, heard string, to netip.AddrPort, rate int) (*Flow, error) {
	return m.start(ctx, name, from, heard, Stream{From: from.Addr, To: to, Rate: rate, OwnPort: true})
}

func (m *Mesh) start(ctx context.Context, name string, from End, heard string, s Stream) (*Flow, error) {
	m.last++
	m.seen[m.last] = &Report{}
	s.ID = m.last
	if err := m.order(ctx, from.Netns, StationOrder{Send: []Stream{s}}); err != nil {
		return nil, err
	}
	return &Flow{Name: name, Rate: s.Rate, ends: stream{m, m.last, from.Netns, heard}}, nil
}

// order gives an order to a station, starts it if it does not run, and records what it has sent and received.
func (m *Mesh) order(ctx context.Context, netns string, o StationOrder) error {
	s := m.stations[netns]
	if s == nil {
		var err error
		if s, err = m.probe.start(ctx, netns, "station"); err != nil {
			return err
		}
		m.stations[netns] = s
	}
	t, err := s.Order(o)
	for id, n := range t.Sent {
		m.seen[id].Sent, m.seen[id].Failed, m.seen[id].Err = n, t.Failed[id], t.Broken[id]
	}
	for _, h := range t.Heard {
		if r := m.seen[h.Stream]; r != nil {
			r.Received = append(r.Received, Packet{Seq: h.Seq, At: h.At})
		}
	}
	return err
}

// Close ends all flows and stations.
func (m *Mesh) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	var errs []error
	for _, s := range m.stations {
		errs = append(errs, s.Close())
	}
	clear(m.stations)
	return errors.Join(errs...)
}

// stream is a flow of a mesh.
type stream struct {
	mesh     *Mesh
	id       uint64
	from, to string // network namespaces
}

func (s stream) report() (Report, error) {
	s.mesh.mu.Lock()
	defer s.mesh.mu.Unlock()
	// Ask the sender first: packets that it sends later must not count as received.
	if err := s.mesh.order(context.Background(), s.from, StationOrder{}); err != nil {
		return Report{}, err
	}
	r := *s.mesh.seen[s.id]
	if err := s.mesh.order(context.Background(), s.to, StationOrder{}); err != nil {
		return Report{}, err
	}
	r.Received = s.mesh.seen[s.id].Received
	return r, nil
}

func (s stream) stop() error {
	s.mesh.mu.Lock()
	defer s.mesh.mu.Unlock()
	return s.mesh.order(context.Background(), s.from, StationOrder{End: []uint64{s.id}})
}

func (s stream) close() { _ = s.stop() } // fails if the mesh is closed already, which has ended the flow
