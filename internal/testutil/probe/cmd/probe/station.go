package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/probe"
)

const (
	packetBytes = 64
	// receiveBuffer has room for a second of the fastest flow, so that no packet is lost here on a busy machine.
	receiveBuffer = 64 << 20
	readInterval  = 50 * time.Millisecond
)

// station sends and receives the packets of many flows. Each packet has the number of its stream, its own number, and the time of sending.
type station struct {
	conns map[netip.Addr]udpSocket // receive packets, and send the streams that have no socket of their own
	sends map[uint64]*sending      // by stream

	mu      sync.Mutex
	sockets []udpSocket
	heard   []probe.Heard
}

// sending is a stream that this station sends.
type sending struct {
	sent, failed atomic.Uint64
	broken       atomic.Pointer[string] // why a TCP connection ended
	stop         func()                 // ends the sending
}

// runStation follows orders until standard input ends.
func runStation(args []string) error {
	s := &station{conns: map[netip.Addr]udpSocket{}, sends: map[uint64]*sending{}}
	for _, a := range args {
		at, err := netip.ParseAddrPort(a)
		if err != nil {
			return err
		}
		if err := s.hear(at); err != nil {
			return err
		}
	}
	go func() {
		for range time.Tick(readInterval) {
			s.receive()
		}
	}()
	return serve(func(o probe.StationOrder) (any, error) {
		err := s.obey(o)
		return s.tally(), err
	})
}

func (s *station) hear(at netip.AddrPort) error {
	if _, listens := s.conns[at.Addr()]; listens {
		return nil
	}
	conn, err := s.open(at)
	if err != nil {
		return err
	}
	s.conns[at.Addr()] = conn
	return nil
}

func (s *station) obey(o probe.StationOrder) error {
	for _, at := range o.Hear {
		if err := s.hear(at); err != nil {
			return err
		}
	}
	for _, st := range o.Send {
		if err := s.start(st); err != nil {
			return fmt.Errorf("stream %d from %v at %d packets a second: %w", st.ID, st.From, st.Rate, err)
		}
	}
	for _, id := range o.End {
		if one := s.sends[id]; one != nil {
			one.stop()
		}
	}
	if o.Stop {
		for _, one := range s.sends {
			one.stop()
		}
	}
	return nil
}

func (s *station) start(st probe.Stream) error {
	if st.Rate <= 0 {
		return errors.New("no rate")
	}
	if st.Record > 0 {
		return s.talk(st)
	}
	conn, listens := s.conns[st.From]
	if st.OwnPort {
		var err error
		if conn, err = s.open(netip.AddrPortFrom(st.From, 0)); err != nil {
			return err
		}
	} else if !listens {
		return errors.New("the station does not listen there")
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	one := &sending{stop: func() { cancel(); <-ended }}
	s.sends[st.ID] = one
	go func() {
		defer close(ended)
		one.run(ctx, conn, st)
	}()
	return nil
}

func (s *sending) run(ctx context.Context, conn udpSocket, st probe.Stream) {
	var b [packetBytes]byte
	binary.BigEndian.PutUint64(b[:], st.ID)
	to := sockaddr(st.To)
	pace(ctx, st.Rate, func(seq uint64) bool {
		binary.BigEndian.PutUint64(b[8:], seq)
		binary.BigEndian.PutUint64(b[16:], uint64(time.Now().UnixNano()))
		if err := unix.Sendto(int(conn), b[:], 0, to); err != nil { // it counts as sent and lost
			s.failed.Add(1)
		}
		s.sent.Store(seq + 1)
		return true
	})
}

// open returns a new socket. The station reads it until it ends, because echoes come after the last packet was sent.
func (s *station) open(at netip.AddrPort) (udpSocket, error) {
	conn, err := listen(at)
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.sockets = append(s.sockets, conn)
	}
	return conn, err
}

// receive empties the buffers of all sockets.
func (s *station) receive() {
	s.mu.Lock()
	for _, conn := range s.sockets {
		var err error
		if s.heard, err = conn.appendReceived(s.heard); err != nil {
			fmt.Fprintln(os.Stderr, "probe:", err)
			os.Exit(1)
		}
	}
	s.mu.Unlock()
}

func (s *station) tally() probe.Tally {
	t := probe.Tally{Sent: map[uint64]uint64{}, Failed: map[uint64]uint64{}, Broken: map[uint64]string{}}
	for id, one := range s.sends {
		t.Sent[id] = one.sent.Load()
		if n := one.failed.Load(); n > 0 {
			t.Failed[id] = n
		}
		if why := one.broken.Load(); why != nil {
			t.Broken[id] = *why
		}
	}
	s.receive()
	s.mu.Lock()
	defer s.mu.Unlock()
	t.Heard, s.heard = s.heard, nil
	return t
}

func stamp(oob []byte) (int64, error) {
	msgs, err := unix.ParseSocketControlMessage(oob)
	if err != nil {
		return 0, err
	}
	for _, m := range msgs {
		if m.Header.Level == unix.SOL_SOCKET && m.Header.Type == unix.SO_TIMESTAMPNS && len(m.Data) >= 16 {
			return int64(binary.NativeEndian.Uint64(m.Data))*int64(time.Second) + int64(binary.NativeEndian.Uint64(m.Data[8:])), nil
		}
	}
	return 0, errors.New("the kernel gave no receive time")
}
