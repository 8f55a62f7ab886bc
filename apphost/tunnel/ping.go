package tunnel

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

// Ping pings each of the IPv4 addresses through the tunnel, and returns those that answer within wait.
func (t *Tunnel) Ping(ctx context.Context, addresses []netip.Addr, wait time.Duration) ([]netip.Addr, error) {
	var c net.PacketConn
	if err := within(t.namespace, func() (err error) {
		c, err = net.ListenPacket("ip4:icmp", "0.0.0.0") //nolint:noctx // it does not block
		return err
	}); err != nil {
		return nil, fmt.Errorf("open a socket for pings: %w", err)
	}
	defer func() { _ = c.Close() }()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	request, err := (&icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{ID: os.Getpid() & 0xffff, Seq: 1}}).Marshal(nil)
	if err != nil {
		return nil, err
	}
	for _, a := range addresses {
		_, _ = c.WriteTo(request, &net.IPAddr{IP: a.AsSlice()}) // after an error, there is no answer either
	}
	if err := c.SetReadDeadline(time.Now().Add(wait)); err != nil {
		return nil, err
	}
	var answered []netip.Addr
	for b := make([]byte, 128); len(answered) < len(addresses); {
		n, from, err := c.ReadFrom(b)
		if err != nil {
			break // the time is over
		}
		address, err := netip.ParseAddr(from.String())
		m, bad := icmp.ParseMessage(1, b[:n])
		if err == nil && bad == nil && m.Type == ipv4.ICMPTypeEchoReply && slices.Contains(addresses, address) &&
			!slices.Contains(answered, address) {
			answered = append(answered, address)
		}
	}
	return answered, nil
}

// Abort ends the TCP connections of the namespace to IPv4 addresses for which keep returns false. So the app learns at once that they are
// broken; otherwise it could wait for ever.
func (t *Tunnel) Abort(keep func(remote netip.Addr) bool) error {
	return within(t.namespace, func() error {
		all, err := netlink.SocketDiagTCP(unix.AF_INET)
		if err != nil {
			return err
		}
		for _, s := range all {
			remote, ok := netip.AddrFromSlice(s.ID.Destination.To4())
			if !ok || remote.IsUnspecified() || remote.IsLoopback() || keep(remote) {
				continue
			}
			local := &net.TCPAddr{IP: s.ID.Source, Port: int(s.ID.SourcePort)}
			if e := netlink.SocketDestroy(local, &net.TCPAddr{IP: s.ID.Destination, Port: int(s.ID.DestinationPort)}); e != nil &&
				!errors.Is(e, unix.ENOENT) {
				err = fmt.Errorf("end a connection: %w", e)
			}
		}
		return err
	})
}
