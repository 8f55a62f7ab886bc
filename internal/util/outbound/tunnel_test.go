package outbound

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"
)

// No connection is made to these addresses.
func TestOnlyPermittedPublicAddressesAreTunneled(t *testing.T) {
	n := &Network{
		Allowed: []netip.Prefix{netip.MustParsePrefix("3fff::2/128")},
		Nodes:   func() []netip.Addr { return []netip.Addr{netip.MustParseAddr("3fff::3")} },
	}
	for address, want := range map[string]bool{"3fff::1": true, "3fff::2": false, "3fff::3": false, "::ffff:10.0.0.1": false, "::1": false} {
		a := netip.MustParseAddr(address)
		if n.tunneled(Server{Inner: true}, a) != want || n.tunneled(Server{Plain: true}, a) {
			t.Errorf("%s: want %t with encryption, and false without", address, want)
		}
	}
}

func TestATunnelLogsInAndKeepsTheChecks(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	address := server.Listener.Addr().String()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect || r.Host != address || r.Header.Get("Proxy-Authorization") != "Basic YTpi" {
			w.WriteHeader(http.StatusProxyAuthRequired)
		}
	}))
	defer proxy.Close()
	u := &url.URL{Host: proxy.Listener.Addr().String()}
	n := &Network{Tunnel: func() (*url.URL, error) { return u, nil }}
	if _, err := n.openTunnel(t.Context(), address); err == nil || !strings.Contains(err.Error(), "407") {
		t.Errorf("without a login: %v", err)
	}
	u.User = url.UserPassword("a", "b")
	conn, err := n.openTunnel(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	for _, target := range []string{server.URL, proxy.URL} {
		if _, err := n.Client(Server{Host: "127.0.0.1"}, 0).Get(target); err == nil || !strings.Contains(err.Error(), "the node itself") {
			t.Errorf("%s: %v", target, err)
		}
	}
}
