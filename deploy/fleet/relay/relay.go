// Package relay delays and drops the packets that leave a network interface, on kernels without netem. nftables diverts the packets into a
// tap device, Run writes them back later, and nftables then sends them on. The interface keeps its addresses and its bridge, so a relay
// can be added to a running network.
package relay

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// QueueLength is the most packets that a relay holds: more than a gigabit link has in flight for 200 ms. Its tap needs a queue as long.
	QueueLength = 20_000
	// relayedMark keeps a packet from being diverted twice.
	relayedMark = 0x77616e
)

// OpenTap creates a tap device in the network namespace of the calling thread. The device exists while the file is open.
func OpenTap(name string) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, fmt.Errorf("tap %s: %w", name, err)
	}
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("create tap %s: %w", name, err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// Rules returns a netdev table, named like the tap, that diverts the IP packets leaving a device if they fit one of the nftables matches.
// ARP and neighbour discovery pass at once, because even a distant machine is close to its router.
func Rules(device, tap string, matches []string) string {
	var divert bytes.Buffer
	for _, match := range matches {
		fmt.Fprintf(&divert, "meta protocol { ip, ip6 } %s fwd to %q\n", match, tap)
	}
	return fmt.Sprintf(`table netdev %[2]s {
	chain divert {
		type filter hook egress device %[1]q priority 500
		meta mark %[3]d accept
		icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept
		%[4]s
	}
	chain resume {
		type filter hook ingress device %[2]q priority -500
		meta mark set %[3]d fwd to %[1]q
	}
}
`, device, tap, relayedMark, &divert)
}

// Run reads packets from a tap, drops a random share of them (loss, 0 to 1), and writes the others back in order after the delay. It
// returns the first error of reading.
func Run(tap io.ReadWriter, delay time.Duration, loss float64) error {
	type packet struct {
		data []byte
		due  time.Time
	}
	queue := make(chan packet, QueueLength)
	var err error
	go func() {
		defer close(queue)
		buffer := make([]byte, 1<<16)
		for {
			var n int
			if n, err = tap.Read(buffer); err != nil {
				return
			}
			if rand.Float64() >= loss {
				queue <- packet{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
			}
		}
	}()
	for p := range queue {
		time.Sleep(time.Until(p.due))
		_, _ = tap.Write(p.data) // a device that is down loses the packet
	}
	return err
}
