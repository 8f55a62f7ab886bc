package testnet

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// dnsQuestion asks for the IPv4 address of example.com.
const dnsQuestion = "\x07example\x03com\x00\x00\x01\x00\x01"

// StartDNS starts a DNS server on the endpoint, which answers with the endpoint's IPv4 address. Use Resolves to query it.
func (e *Endpoint) StartDNS(t *testing.T) {
	t.Helper()
	var c *net.UDPConn
	e.NS.Do(func() (err error) {
		c, err = net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.AddrPortFrom(e.V4, 53)))
		return err
	})
	t.Cleanup(func() { _ = c.Close() })
	const header, record = "\x81\x80\x00\x01\x00\x01\x00\x00\x00\x00", "\xc0\x0c\x00\x01\x00\x01\x00\x00\x00\x3c\x00\x04"
	go func() {
		for {
			id := make([]byte, 2)
			_, from, err := c.ReadFromUDPAddrPort(id)
			if err != nil {
				return
			}
			_, _ = c.WriteToUDPAddrPort(slices.Concat(id, []byte(header+dnsQuestion+record), e.V4.AsSlice()), from)
		}
	}()
}

// Resolves asks the DNS server of another endpoint 20 times, each time from a new port and without a retry. All replies must arrive.
func (e *Endpoint) Resolves(t *testing.T, server *Endpoint) {
	t.Helper()
	const header = "\x00\x01\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00"
	for i := range 20 {
		var c *net.UDPConn
		e.NS.Do(func() (err error) {
			c, err = net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(server.V4, 53)))
			return err
		})
		_ = c.SetDeadline(time.Now().Add(wait.Patience))
		_, _ = c.Write([]byte(header + dnsQuestion)) // an error shows as a missing reply
		reply := make([]byte, 512)
		n, err := c.Read(reply)
		_ = c.Close()
		if !bytes.HasSuffix(reply[:n], server.V4.AsSlice()) {
			t.Fatalf("%s got no answer to query %d: %v", e.Name, i+1, err)
		}
	}
}
