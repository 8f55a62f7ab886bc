// Package channeltest has what the tests of all message channels (e-mail, SMS and others) need.
package channeltest

import (
	"net/netip"
	"net/url"
	"testing"

	"github.com/palisade/palisade/internal/util/outbound"
)

// Loopback returns a network in which a channel may call servers on loopback addresses, where tests start them.
func Loopback() *outbound.Network {
	return &outbound.Network{Allowed: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}}
}

// URL parses a URL.
func URL(t *testing.T, s string) *url.URL {
	t.Helper()
	u, err := url.Parse(s)
	if err != nil {
		t.Fatal(err)
	}
	return u
}
