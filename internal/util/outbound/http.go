package outbound

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
)

// Client returns a client for one request to a server. It follows at most the given number of redirects, none from https to http, and to
// other hosts only if their addresses are public.
func (n *Network) Client(s Server, redirects int) *http.Client {
	var proxy atomic.Pointer[url.URL]
	var foreign atomic.Bool // a redirect has led to another host
	t := &http.Transport{DisableKeepAlives: true, ForceAttemptHTTP2: true}
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		if p := proxy.Load(); p != nil && p.Hostname() == host {
			return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, address)
		}
		to := s
		to.foreign = foreign.Load()
		if n.Tunnel != nil {
			return n.dialWithTunnel(ctx, to, host, port)
		}
		return n.Dialer(to).DialContext(ctx, network, address)
	}
	if n.Proxy != nil {
		t.Proxy = func(r *http.Request) (*url.URL, error) {
			p, err := n.Proxy(r)
			proxy.Store(p)
			return p, err
		}
	}
	return &http.Client{Transport: t, CheckRedirect: func(r *http.Request, via []*http.Request) error {
		switch {
		case redirects == 0:
			return http.ErrUseLastResponse
		case len(via) > redirects:
			return fmt.Errorf("more than %d redirects", redirects)
		case via[0].URL.Scheme == "https" && r.URL.Scheme != "https":
			return errors.New("a redirect from https to " + r.URL.Scheme)
		}
		foreign.Store(r.URL.Hostname() != via[0].URL.Hostname())
		return nil
	}}
}

// Proxied reports whether a request goes to a proxy. Then this node need not be able to resolve the name in its URL.
func (n *Network) Proxied(r *http.Request) bool {
	if n.Proxy == nil {
		return false
	}
	p, err := n.Proxy(r)
	return err == nil && p != nil
}
