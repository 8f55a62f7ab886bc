package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/palisade/palisade/internal/testutil/probe"
)

// talk begins to send numbered records over a TCP connection to an echo service. The connection lasts as long as the station.
func (s *station) talk(st probe.Stream) error {
	if st.Record < probe.RecordHeader {
		return fmt.Errorf("a record of %d bytes", st.Record)
	}
	ctx, cancel := context.WithCancel(context.Background())
	one := &sending{stop: cancel}
	s.sends[st.ID] = one
	local := net.TCPAddrFromAddrPort(netip.AddrPortFrom(st.From, 0))
	if !st.Accept {
		d := net.Dialer{LocalAddr: local, Timeout: 10 * time.Second}
		conn, err := d.DialContext(ctx, "tcp", st.To.String())
		if err == nil {
			go s.converse(ctx, one, conn, st)
		}
		return err
	}
	local.Port = int(st.To.Port())
	l, err := net.ListenTCP("tcp", local)
	if err != nil {
		return err
	}
	go func() {
		conn, err := l.Accept()
		_ = l.Close()
		if err != nil {
			one.fail(err)
			return
		}
		s.converse(ctx, one, conn, st)
	}()
	return nil
}

// converse writes records until ctx ends, and reads echoes until the connection ends.
func (s *station) converse(ctx context.Context, one *sending, conn net.Conn, st probe.Stream) {
	go pace(ctx, st.Rate, func(seq uint64) bool {
		b := make([]byte, st.Record)
		binary.BigEndian.PutUint64(b, seq)
		binary.BigEndian.PutUint64(b[8:], uint64(time.Now().UnixNano()))
		if _, err := conn.Write(b); err != nil {
			one.fail(err)
			return false
		}
		one.sent.Store(seq + 1)
		return true
	})
	b := make([]byte, st.Record)
	for want := uint64(0); ; want++ {
		if _, err := io.ReadFull(conn, b); err != nil {
			one.fail(err)
			return
		}
		seq := binary.BigEndian.Uint64(b)
		if seq != want {
			one.fail(fmt.Errorf("record %d came back in place of %d", seq, want))
			return
		}
		s.hearRecord(probe.Heard{Stream: st.ID, Seq: seq, Sent: int64(binary.BigEndian.Uint64(b[8:])), At: time.Now().UnixNano()})
	}
}

func (s *station) hearRecord(h probe.Heard) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.heard = append(s.heard, h)
}

// fail records why a connection ended. Only the first reason is kept.
func (s *sending) fail(err error) {
	if errors.Is(err, io.EOF) {
		err = errors.New("the other end closed the connection")
	}
	text := err.Error()
	s.broken.CompareAndSwap(nil, &text)
}
