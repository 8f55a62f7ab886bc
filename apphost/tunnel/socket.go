package tunnel

import (
	"context"
	"net"
	"net/netip"
)

// Dial makes a TCP connection from the network namespace of the tunnel.
func (t *Tunnel) Dial(ctx context.Context, to netip.AddrPort) (c net.Conn, err error) {
	err = within(t.namespace, func() (err error) {
		c, err = (&net.Dialer{}).DialContext(ctx, "tcp", to.String())
		return err
	})
	return c, err
}

// Listen opens a TCP port in the network namespace of the tunnel.
func (t *Tunnel) Listen(at netip.AddrPort) (l net.Listener, err error) {
	err = within(t.namespace, func() error {
		tcp, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(at))
		if err == nil {
			l = tcp
		}
		return err
	})
	return l, err
}
