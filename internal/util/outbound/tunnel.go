package outbound

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
)

// maxProxyAnswer bounds a proxy's answer to CONNECT, in bytes.
const maxProxyAnswer = 64 << 10

// dialWithTunnel resolves a server's name, and tries its addresses in turn. The proxy gets a checked address and never the name, which
// could lead elsewhere when the proxy resolves it.
func (n *Network) dialWithTunnel(ctx context.Context, s Server, host, port string) (net.Conn, error) {
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(found, func(a, b netip.Addr) int { return a.Unmap().BitLen() - b.Unmap().BitLen() }) // the proxy may lack IPv6
	var failures []error
	for _, a := range found {
		var conn net.Conn
		address := net.JoinHostPort(a.Unmap().String(), port)
		if n.tunneled(s, a) {
			conn, err = n.openTunnel(ctx, address)
		} else {
			conn, err = n.Dialer(s).DialContext(ctx, "tcp", address)
		}
		if err == nil {
			return conn, nil
		}
		failures = append(failures, err)
	}
	return nil, errors.Join(failures...)
}

// tunneled reports whether a connection goes through the proxy. The others are made, or refused, as without a proxy.
func (n *Network) tunneled(s Server, to netip.Addr) bool {
	to = plainAddress(to)
	return n.placeOf(to) == public && !contains(n.Allowed, to) && n.Check(s, to) == nil
}

func (n *Network) openTunnel(ctx context.Context, address string) (net.Conn, error) {
	proxy, err := n.Tunnel()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", proxy.Host)
	if err != nil {
		return nil, fmt.Errorf("the proxy can't be reached: %w", err)
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	err = requestTunnel(conn, address, proxy.User)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("the proxy %s does not connect to %s: %w", proxy.Host, address, err)
	}
	return conn, nil
}

func requestTunnel(conn net.Conn, address string, login *url.Userinfo) error {
	req := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address, Header: http.Header{}}
	if login != nil {
		password, _ := login.Password()
		req.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(login.Username()+":"+password)))
	}
	if err := req.Write(conn); err != nil {
		return err
	}
	// The buffer takes no bytes of the server, because the client speaks first.
	res, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxProxyAnswer)), req) //nolint:bodyclose // the body is the tunnel
	if err == nil && res.StatusCode/100 != 2 {
		return fmt.Errorf("it answers %d %s", res.StatusCode, http.StatusText(res.StatusCode))
	}
	return err
}
