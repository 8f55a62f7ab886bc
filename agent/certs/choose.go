package certs

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
)

// Or returns a function for TLS that presents this certificate to the clients that call one of its names or addresses. All others could not
// verify it, so they get the fleet's. If only one of the two is available, everybody gets that one.
func (c *File) Or(fleet *Fleet) func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		if own, err := c.Get(hello); err == nil && (c.isCalled(hello) || fleet.cur.Load() == nil) {
			return own, nil
		}
		return fleet.Get(hello)
	}
}

func (c *File) isCalled(hello *tls.ClientHelloInfo) bool {
	c.mu.Lock()
	leaf, translated := c.cur.Leaf, c.translated
	c.mu.Unlock()
	name := hello.ServerName
	if name == "" { // clients do not send the IP address that they call
		if translated {
			return true
		}
		name, _, _ = net.SplitHostPort(hello.Conn.LocalAddr().String())
	}
	if len(leaf.DNSNames)+len(leaf.IPAddresses) == 0 { // curl and PHP then verify the common name
		common := leaf.Subject.CommonName
		leaf = &x509.Certificate{DNSNames: []string{common}, IPAddresses: []net.IP{net.ParseIP(common)}}
	}
	return leaf.VerifyHostname(name) == nil
}

func hasForeignAddress(leaf *x509.Certificate) bool {
	local, _ := net.InterfaceAddrs() // without them, all addresses count as foreign
	return slices.ContainsFunc(leaf.IPAddresses, func(ip net.IP) bool {
		return !ip.IsLoopback() && !slices.ContainsFunc(local, func(a net.Addr) bool {
			network, ok := a.(*net.IPNet)
			return ok && network.IP.Equal(ip)
		})
	})
}
