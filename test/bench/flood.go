package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

// flood sends small UDP packets to an address for the time span. It runs in a separate process in the sender's network namespace. It prints
// its start as Unix time in nanoseconds, and at the end the number of sent packets. It fails if it can't keep up the rate.
func flood(ctx context.Context, to string, rate int, span time.Duration) error {
	target, err := net.ResolveUDPAddr("udp", to)
	if err != nil {
		return err
	}
	// The socket is not connected: on a connected one, each "port unreachable" from the guest makes one write fail without sending.
	c, err := (&net.ListenConfig{}).ListenPacket(ctx, "udp", "")
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	begin := time.Now()
	fmt.Println(begin.UnixNano())
	sent := 0
	for packet := make([]byte, 64); time.Since(begin) < span; time.Sleep(500 * time.Microsecond) {
		for due := int(time.Since(begin).Seconds() * float64(rate)); sent < due; sent++ {
			if _, err := c.WriteTo(packet, target); err != nil {
				return err
			}
		}
	}
	if reached := float64(sent) / time.Since(begin).Seconds(); reached < 0.98*float64(rate) {
		return fmt.Errorf("this machine sends only %.0f of %d packets a second", reached, rate)
	}
	fmt.Println(sent)
	return nil
}

// flooding is a running process that executes flood.
type flooding struct {
	cmd   *exec.Cmd
	out   *bufio.Scanner
	begin time.Time
}

// startFlood starts a flood from the outside host.
func (b *bench) startFlood(ctx context.Context, to string, rate int, span time.Duration) (*flooding, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd, err := b.fleet.Command(ctx, fleet.Outside, self, "-flood", to, "-flood-rate", strconv.Itoa(rate), "-flood-for", span.String())
	if err != nil {
		return nil, err
	}
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	f := &flooding{cmd: cmd, out: bufio.NewScanner(out)}
	begin, err := f.number()
	f.begin = time.Unix(0, begin)
	return f, err
}

func (f *flooding) number() (int64, error) {
	f.out.Scan()
	return strconv.ParseInt(strings.TrimSpace(f.out.Text()), 10, 64)
}

// end waits for the end of the flood, and returns how many packets were sent.
func (f *flooding) end() (int64, error) {
	sent, err := f.number()
	if err != nil {
		_ = f.cmd.Process.Kill()
	}
	if ended := f.cmd.Wait(); err == nil {
		err = ended
	}
	return sent, err
}
