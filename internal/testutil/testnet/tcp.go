package testnet

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// Echoes starts a TCP echo service on a port of a guest.
func (e *Endpoint) Echoes(t *testing.T, port int) {
	t.Helper()
	e.NS.Do(func() error {
		l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", fmt.Sprintf(":%d", port))
		if err != nil {
			return err
		}
		t.Cleanup(func() { _ = l.Close() })
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				go func() {
					_, _ = io.Copy(c, c)
					_ = c.Close()
				}()
			}
		}()
		return nil
	})
}

// Connects opens a TCP connection from this endpoint.
func (e *Endpoint) Connects(t *testing.T, to netip.Addr, port uint16) (c net.Conn) {
	t.Helper()
	e.NS.Do(func() (err error) {
		c, err = (&net.Dialer{Timeout: 10 * time.Second}).DialContext(t.Context(), "tcp", netip.AddrPortFrom(to, port).String())
		return err
	})
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// Transfers sends bytes over connections, and checks that they come back.
func Transfers(t *testing.T, what string, all ...net.Conn) {
	t.Helper()
	for _, c := range all {
		sent, got := make([]byte, 300<<10), make([]byte, 300<<10)
		_, _ = rand.Read(sent)
		_ = c.SetDeadline(time.Now().Add(20 * time.Second))
		go func() { _, _ = c.Write(sent) }()
		if _, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, sent) {
			t.Fatalf("%s: %v to %v: %v", what, c.LocalAddr(), c.RemoteAddr(), err)
		}
	}
}

// FloodSYN sends about 5,000 connection requests a second with forged sources. stop ends the flood once at least a hundred were sent.
func (e *Endpoint) FloodSYN(t *testing.T, to netip.Addr, port uint16) (stop func()) {
	t.Helper()
	return e.flood(t, to, func() []byte { return forgedSYN(to, port) })
}

func (e *Endpoint) flood(t *testing.T, to netip.Addr, next func() []byte) (stop func()) {
	t.Helper()
	var fd int
	family := unix.AF_INET
	if to.Is6() {
		family = unix.AF_INET6
	}
	e.NS.Do(func() (err error) {
		fd, err = unix.Socket(family, unix.SOCK_RAW, unix.IPPROTO_RAW)
		return err
	})
	end, enough, sent := make(chan struct{}), make(chan struct{}), 0
	var done sync.WaitGroup
	done.Go(func() {
		defer func() { _ = unix.Close(fd) }()
		const each, burst = 200 * time.Microsecond, 500
		last := time.Now()
		for tick := time.NewTicker(2 * time.Millisecond); ; {
			select {
			case <-end:
				return
			case <-tick.C:
			}
			due := min(time.Since(last)/each, burst) // a busy machine skips ticks, and the flood must still reach its ceiling
			last = time.Now()
			for range due {
				packet := next()
				var err error
				if to.Is6() {
					err = unix.Sendto(fd, packet, 0, &unix.SockaddrInet6{Addr: to.As16()})
				} else {
					err = unix.Sendto(fd, packet, 0, &unix.SockaddrInet4{Addr: [4]byte(packet[16:])})
				}
				if err == nil {
					sent++
				}
				if err == nil && sent == 100 {
					close(enough)
				}
			}
		}
	})
	return func() {
		t.Helper()
		defer done.Wait()
		defer close(end)
		wait.Receive(t, "the flood sends 100 packets", enough)
	}
}

// forgedSYN returns a packet from a random address of 11.0.0.0/8 or 2001:db8::/32.
func forgedSYN(to netip.Addr, port uint16) []byte {
	tcp := make([]byte, 20)
	binary.BigEndian.PutUint16(tcp, uint16(1024+mathrand.IntN(60000)))
	binary.BigEndian.PutUint16(tcp[2:], port)
	binary.BigEndian.PutUint32(tcp[4:], mathrand.Uint32())
	tcp[12], tcp[13], tcp[14] = 5<<4, synFlag, 0xff
	var ip, pseudo []byte
	if to.Is4() {
		from := []byte{11, byte(mathrand.Uint32()), byte(mathrand.Uint32()), byte(mathrand.Uint32())}
		ip = append([]byte{0x45, 0, 0, 40, 0, 0, 0, 0, 64, unix.IPPROTO_TCP, 0, 0}, from...)
		ip = append(ip, to.AsSlice()...)
		pseudo = ip[12:]
	} else {
		from := netip.MustParseAddr("2001:db8::").As16()
		binary.BigEndian.PutUint64(from[8:], mathrand.Uint64())
		ip = append([]byte{0x60, 0, 0, 0, 0, 20, unix.IPPROTO_TCP, 64}, from[:]...)
		ip = append(ip, to.AsSlice()...)
		pseudo = ip[8:]
	}
	sum := uint32(unix.IPPROTO_TCP + len(tcp))
	for _, part := range [][]byte{pseudo, tcp} {
		for i := 0; i < len(part); i += 2 {
			sum += uint32(binary.BigEndian.Uint16(part[i:]))
		}
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	binary.BigEndian.PutUint16(tcp[16:], ^uint16(sum))
	return append(ip, tcp...)
}

// CountSYN counts the connection requests that reach a port of a guest.
func (e *Endpoint) CountSYN(t *testing.T, port uint16) (count func() int) {
	t.Helper()
	return e.count(t, "input priority 0", fmt.Sprintf("tcp dport %d tcp flags & (syn | ack) == syn", port))
}

// count counts the packets at a hook that meet one of the conditions, until the test ends.
func (e *Endpoint) count(t *testing.T, hook string, conditions ...string) func() int {
	t.Helper()
	rules := strings.Join(append(conditions, ""), " counter name seen\n")
	e.NS.RunInput("table inet seen {\ncounter seen {\n}\nchain seen {\ntype filter hook "+hook+"\n"+rules+"}\n}\n", "nft", "-f", "-")
	t.Cleanup(func() { _, _ = e.NS.Try("", "nft", "delete", "table", "inet", "seen") })
	return func() (n int) {
		_, after, _ := strings.Cut(e.NS.Run("nft", "list", "counter", "inet", "seen", "seen"), "packets ")
		if _, err := fmt.Sscan(after, &n); err != nil {
			t.Fatal(err)
		}
		return n
	}
}

const synFlag = 2
