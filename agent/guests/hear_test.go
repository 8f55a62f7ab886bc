package guests

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// hearMAC is the hardware address of the guest whose announcements are expected.
var hearMAC = fsm.MAC{0x52, 0x54, 0, 1, 2, 3}

// ethernet returns a frame of the minimum length.
func ethernet(from fsm.MAC, protocol uint16, payload ...byte) []byte {
	f := append([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, from[:]...)
	f = append(binary.BigEndian.AppendUint16(f, protocol), payload...)
	return append(f, make([]byte, max(0, 60-len(f)))...)
}

// resolution returns an ARP or RARP message.
func resolution(op byte, sender, target [4]byte) []byte {
	b := append([]byte{0, 1, 8, 0, 6, 4, 0, op}, hearMAC[:]...)
	b = append(b, sender[:]...)
	b = append(b, 0, 0, 0, 0, 0, 0)
	return append(b, target[:]...)
}

// icmp6 returns an IPv6 packet with one ICMPv6 message.
func icmp6(next, kind, flags byte) []byte {
	b := make([]byte, 40+24)
	b[0], b[5], b[6], b[7] = 6<<4, 24, next, 255
	b[40], b[44] = kind, flags
	return b
}

// packetsOf opens a packet socket on an interface in the namespace of the calling thread.
func packetsOf(name string) (fd int, err error) {
	port, err := net.InterfaceByName(name)
	if err != nil {
		return -1, err
	}
	if fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0); err != nil {
		return -1, err
	}
	all := binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL})
	patience := unix.NsecToTimeval((10 * time.Second).Nanoseconds())
	return fd, errors.Join(unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: all, Ifindex: port.Index}),
		unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &patience))
}

// newTapOfAGuest creates a namespace with tap0 and its other end, guest0.
func newTapOfAGuest(t *testing.T) nstest.NS {
	ns := nstest.New(t)
	in := ns.IP
	in("link add tap0 type veth peer name guest0")
	in("link set tap0 up")
	in("link set guest0 up")
	return ns
}

func TestWhatAGuestAnnouncesIsHeard(t *testing.T) {
	here, there := [4]byte{192, 0, 2, 7}, [4]byte{192, 0, 2, 1}
	const rarp, arp, ipv4, ipv6, icmp, udp = 0x8035, 0x0806, 0x0800, 0x86dd, 58, 17
	other := fsm.MAC{0x52, 0x54, 0, 1, 2, 4}
	otherStart := fsm.MAC{0x52, 0x55, 0, 1, 2, 3}
	cases := []struct {
		name  string
		frame []byte
		heard bool
	}{
		{"RARP, as QEMU sends it", ethernet(hearMAC, rarp, resolution(3, [4]byte{}, [4]byte{})...), true},
		{"a gratuitous ARP request", ethernet(hearMAC, arp, resolution(1, here, here)...), true},
		{"a gratuitous ARP reply", ethernet(hearMAC, arp, resolution(2, here, here)...), true},
		{"an ARP request for another", ethernet(hearMAC, arp, resolution(1, here, there)...), false},
		{"an ARP reply to another", ethernet(hearMAC, arp, resolution(2, here, there)...), false},
		{"an unsolicited neighbour advertisement", ethernet(hearMAC, ipv6, icmp6(icmp, 136, 0x20)...), true},
		{"a solicited neighbour advertisement", ethernet(hearMAC, ipv6, icmp6(icmp, 136, 0x60)...), false},
		{"a neighbour solicitation", ethernet(hearMAC, ipv6, icmp6(icmp, 135, 0)...), false},
		{"a router solicitation", ethernet(hearMAC, ipv6, icmp6(icmp, 133, 0)...), false},
		{"UDP over IPv6", ethernet(hearMAC, ipv6, icmp6(udp, 136, 0)...), false},
		{"IPv4", ethernet(hearMAC, ipv4, 0x45), false},
		{"RARP of another guest", ethernet(other, rarp, resolution(3, [4]byte{}, [4]byte{})...), false},
		{"ARP of a guest whose address begins otherwise", ethernet(otherStart, arp, resolution(1, here, here)...), false},
		{"a frame of the least length", ethernet(hearMAC, arp), true}, // both addresses are zero, so the frame looks like a gratuitous ARP
		{"a frame that ends early", ethernet(hearMAC, arp, resolution(1, here, here)...)[:20], false},
	}
	ns := newTapOfAGuest(t)
	err := ns.Do(func() error {
		announcements, err := openAnnouncements("tap0", hearMAC)
		if err != nil {
			return err
		}
		defer func() { _ = announcements.Close() }()
		guest, err := packetsOf("guest0")
		if err != nil {
			return err
		}
		defer func() { _ = unix.Close(guest) }()
		host, err := packetsOf("tap0") // a packet socket does not receive what it sends itself
		if err != nil {
			return err
		}
		defer func() { _ = unix.Close(host) }()
		// The filter certainly passes the last frame. So once that has arrived, all earlier frames that are missing were filtered out.
		after := ethernet(hearMAC, rarp, resolution(4, here, here)...)
		b := make([]byte, 256)
		next := func() ([]byte, error) {
			err := announcements.SetReadDeadline(time.Now().Add(wait.Patience))
			n, readErr := announcements.Read(b)
			return b[:n], errors.Join(err, readErr)
		}
		for _, tt := range cases {
			for _, from := range []struct {
				name string
				fd   int
			}{{"from the guest", guest}, {"to the guest", host}} {
				if _, err := unix.Write(from.fd, tt.frame); err != nil {
					return fmt.Errorf("%s: %w", tt.name, err)
				}
				if _, err := unix.Write(guest, after); err != nil {
					return err
				}
				got, err := next()
				if err != nil {
					return fmt.Errorf("%s: %w", tt.name, err)
				}
				heard := bytes.Equal(got, tt.frame[:min(len(tt.frame), 64)]) // what the filter lets through
				if want := tt.heard && from.fd == guest; heard != want || !heard && !bytes.Equal(got, after) {
					t.Errorf("%s, %s: heard %v, want %v (% x)", tt.name, from.name, heard, want, got)
				}
				if heard {
					if _, err := next(); err != nil {
						return err
					}
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestListeningForAGuestEnds(t *testing.T) {
	ns := newTapOfAGuest(t)
	in := ns.IP
	listen := func(ctx context.Context) chan error {
		done := make(chan error, 1)
		go func() { done <- ns.Do(func() error { return listenFor(ctx, "tap0", hearMAC) }) }()
		return done
	}
	ended := func(done chan error) error {
		t.Helper()
		return wait.Receive(t, "the listener ends", done)
	}
	done := listen(t.Context())
	rarp := ethernet(hearMAC, 0x8035, resolution(3, [4]byte{}, [4]byte{})...)
	wait.Until(t, "the guest is heard", func() bool { // sends again, because the listener may not have been ready yet
		if err := ns.Do(func() error {
			guest, err := packetsOf("guest0")
			if err != nil {
				return err
			}
			_, err = unix.Write(guest, rarp)
			return errors.Join(err, unix.Close(guest))
		}); err != nil {
			t.Fatal(err)
		}
		return len(done) > 0
	})
	if err := <-done; err != nil {
		t.Errorf("it was not heard: %v", err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	done = listen(ctx)
	cancel()
	if err := ended(done); !errors.Is(err, context.Canceled) {
		t.Errorf("after its context was canceled, listenFor returned %v", err)
	}
	done = listen(t.Context())
	in("link del tap0")
	if err := ended(done); err == nil {
		t.Error("the tap was deleted, but listenFor returned no error")
	}
}
