package state

import (
	"crypto/x509"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
)

// Endpoints says where hosts reach the nodes.
type Endpoints struct {
	Addresses []string // host:port; if empty, the nodes' own addresses
	Port      string   // of the listener for hosts; if empty, that of each node's API
}

// ReadNodes adds what hosts are told about the nodes.
func (c *Catalog) ReadNodes(v *fsm.View, at Endpoints) {
	c.Nodes = at.Addresses
	for n := range v.Members() {
		for _, a := range n.Addresses {
			if a.IsGlobalUnicast() && !a.IsPrivate() {
				c.Forbidden = append(c.Forbidden, netip.PrefixFrom(a, a.BitLen()))
			}
		}
		if len(at.Addresses) > 0 {
			continue
		}
		host, port, err := net.SplitHostPort(n.API)
		if at.Port != "" {
			port = at.Port
			if err != nil || loopback(host) { // a loopback address of the API is of no use to hosts
				host, _, err = net.SplitHostPort(n.Address)
			}
		}
		if err != nil {
			continue
		}
		c.Nodes = append(c.Nodes, net.JoinHostPort(host, port))
	}
	fleet, formed := v.Fleet()
	if !formed {
		return
	}
	for _, ca := range fleet.CAs {
		if authority, err := x509.ParseCertificate(ca.Certificate); err == nil { // never fails: the fleet made the certificate
			c.Pins = append(c.Pins, hostapi.PinOf(authority))
		}
	}
}

func loopback(host string) bool {
	a, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && a.IsLoopback()
}

// maxNodes is the largest number of nodes that a host is told to call.
const maxNodes = 6

// NodesFor returns the nodes that a host calls. This spreads hosts over the nodes of a large fleet. A host keeps as many of its nodes as
// possible when nodes come and go.
func (c *Catalog) NodesFor(host string) []string {
	nodes := slices.Clone(c.Nodes)
	slices.SortFunc(nodes, func(a, b string) int { return strings.Compare(filestore.Rank(host, a), filestore.Rank(host, b)) })
	return nodes[:min(len(nodes), maxNodes)]
}
