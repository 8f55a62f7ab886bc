// Package probe counts packets for the tests. It sends numbered flows between network namespaces, and records when each packet arrives, by
// the kernel's receive time for UDP. So a test can ask which packets arrived after a time and which were lost, however late a process ran.
package probe

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// Packet is one received packet of a flow.
type Packet struct {
	Seq uint64
	At  int64 // receive time in nanoseconds since the epoch, by the kernel for UDP and by the probe process for TCP
}

// Report is what was sent and received on a flow so far.
type Report struct {
	Sent     uint64   // packets or records 0 … Sent-1
	Failed   uint64   // how many of them the sender's own kernel refused
	Received []Packet // UDP, and echoes over TCP, in order of arrival
	Records  uint64   // TCP: records received in order
	Err      string   // TCP: why the connection ended
}

// End is one end of a flow.
type End struct {
	Netns string // name of a network namespace, "" for the test's own
	Addr  netip.Addr
}

// Probe runs the probe binary. Binary, its path, must be set.
type Probe struct {
	Binary string
	// Stderr receives the error messages of the processes.
	Stderr io.Writer
}

// start starts the binary in a network namespace, "" for the test's own.
func (p *Probe) start(ctx context.Context, netns string, args ...string) (*Station, error) {
	argv := append([]string{p.Binary}, args...)
	if netns != "" {
		argv = append([]string{"ip", "netns", "exec", netns}, argv...)
	}
	// A probe gets the priority of a fleet's agents: their niceness, and a session of its own for kernels that schedule by session.
	cmd := exec.CommandContext(ctx, "nice", append([]string{"-n", "-5"}, argv...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Stderr = p.Stderr
	// Dozens of these processes run at once, beside the programs under test. With threads for all cores, each would wake others for every
	// packet.
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1")
	return NewStation(cmd)
}

// Flow is a running flow. Its methods are safe for concurrent use.
type Flow struct {
	Name string
	Rate int // packets or records a second
	ends ends
	once sync.Once
}

// ends are the processes that send and receive a flow.
type ends interface {
	report() (Report, error)
	stop() error // ends only the sending
	close()
}

// pair is a TCP flow with two processes of its own.
type pair struct{ source, sink *Station }

func (p pair) report() (Report, error) {
	var sent, got Report
	if err := p.source.ask(StationOrder{}, &sent); err != nil {
		return sent, err
	}
	err := p.sink.ask(StationOrder{}, &got)
	return Report{Sent: sent.Sent, Err: sent.Err, Records: got.Records}, err
}

func (p pair) stop() error { return p.source.ask(StationOrder{Stop: true}, &Report{}) }

func (p pair) close() {
	_ = p.source.Close()
	_ = p.sink.Close()
}

// TCP opens a connection and writes numbered records. rate is their number per second.
func (p *Probe) TCP(ctx context.Context, name string, from, to End, port, rate int) (*Flow, error) {
	at := netip.AddrPortFrom(to.Addr, uint16(port)).String()
	sink, err := p.start(ctx, to.Netns, "tcpsink", at)
	if err != nil {
		return nil, err
	}
	source, err := p.start(ctx, from.Netns, "tcpsource", from.Addr.String(), at, strconv.Itoa(rate))
	if err != nil {
		return nil, errors.Join(err, sink.Close())
	}
	return &Flow{Name: name, Rate: rate, ends: pair{source, sink}}, nil
}

// Report returns what was sent and received so far.
func (f *Flow) Report() (Report, error) { return f.ends.report() }

// Stop ends the sending, waits at most for grace until all packets have arrived, ends the flow, and returns the final report.
func (f *Flow) Stop(grace time.Duration) (Report, error) {
	if err := f.ends.stop(); err != nil {
		return Report{}, err
	}
	deadline := time.Now().Add(grace)
	for {
		r, err := f.Report()
		if err != nil || len(r.Lost()) == 0 && r.Records == 0 || r.Records == r.Sent && r.Records > 0 || time.Now().After(deadline) {
			f.Close()
			return r, err
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// Close ends the flow.
func (f *Flow) Close() { f.once.Do(f.ends.close) }

// After counts the packets that arrived after t.
func (r Report) After(t time.Time) int { return r.Between(t, time.Unix(1<<40, 0)) }

// Between counts the packets that arrived after from and not after to.
func (r Report) Between(from, to time.Time) int {
	n := 0
	for _, p := range r.Received {
		if p.At > from.UnixNano() && (to.Unix() >= 1<<40 || p.At <= to.UnixNano()) {
			n++
		}
	}
	return n
}

// Silence returns the longest time between from and to in which nothing arrived.
func (r Report) Silence(from, to time.Time) (longest time.Duration) {
	last := from.UnixNano()
	for _, p := range r.Received {
		if p.At > last && p.At <= to.UnixNano() {
			longest, last = max(longest, time.Duration(p.At-last)), p.At
		}
	}
	return max(longest, time.Duration(to.UnixNano()-last))
}

// Lost returns the numbers of the packets that were sent and have not arrived.
func (r Report) Lost() []uint64 {
	got := make([]bool, r.Sent)
	for _, p := range r.Received {
		if p.Seq < r.Sent {
			got[p.Seq] = true
		}
	}
	var lost []uint64
	for seq, ok := range got {
		if !ok {
			lost = append(lost, uint64(seq))
		}
	}
	return lost
}
