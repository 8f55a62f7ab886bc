package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/internal/testutil/probe"
)

const recordBytes = 8

// runTCPSink accepts one connection and counts the records on it.
func runTCPSink(at string) error {
	ln, err := new(net.ListenConfig).Listen(context.Background(), "tcp", at)
	if err != nil {
		return err
	}
	var records atomic.Uint64
	go func() {
		c, err := ln.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		var b [recordBytes]byte
		for {
			if _, err := io.ReadFull(c, b[:]); err != nil {
				return
			}
			records.Store(binary.BigEndian.Uint64(b[:]) + 1)
		}
	}()
	return serve(func(probe.StationOrder) (any, error) { return probe.Report{Records: records.Load()}, nil })
}

// runTCPSource writes numbered records to one connection.
func runTCPSource(from, to, perSecond string) error {
	addr, err := netip.ParseAddr(from)
	if err != nil {
		return err
	}
	rate, err := strconv.Atoi(perSecond)
	if err != nil || rate <= 0 || rate > 200_000 {
		return fmt.Errorf("rate %q: want 1 to 200000 records a second", perSecond)
	}
	d := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(addr, 0)), Timeout: 5 * time.Second}
	conn, err := d.DialContext(context.Background(), "tcp", to)
	if err != nil {
		return err
	}
	var sent atomic.Uint64
	var failed atomic.Pointer[string]
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go pace(ctx, rate, func(seq uint64) bool {
		if _, err := conn.Write(binary.BigEndian.AppendUint64(nil, seq)); err != nil {
			text := err.Error()
			failed.Store(&text)
			return false
		}
		sent.Store(seq + 1)
		return true
	})
	return serve(func(o probe.StationOrder) (any, error) {
		if o.Stop {
			stop()
		}
		r := probe.Report{Sent: sent.Load()}
		if text := failed.Load(); text != nil {
			r.Err = *text
		}
		return r, nil
	})
}
