package testnet

import (
	"net"
	"net/netip"
	"testing"

	"github.com/miekg/dns"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// ServesNames starts a DNS server that answers each query with the endpoint's IPv4 address.
func (e *Endpoint) ServesNames(t *testing.T) {
	t.Helper()
	server := &dns.Server{Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply := new(dns.Msg).SetReply(query)
		header := dns.RR_Header{Name: query.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET}
		reply.Answer = []dns.RR{&dns.A{Hdr: header, A: e.V4.AsSlice()}}
		_ = w.WriteMsg(reply)
	})}
	e.NS.Do(func() (err error) {
		server.PacketConn, err = net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.AddrPortFrom(e.V4, 53)))
		return err
	})
	t.Cleanup(func() { _ = server.PacketConn.Close() })
	go func() { _ = server.ActivateAndServe() }()
}

// Resolves asks the DNS server of another endpoint 20 times, each time from a new port and without a retry. All replies must arrive.
func (e *Endpoint) Resolves(t *testing.T, server *Endpoint) {
	t.Helper()
	client := &dns.Client{Timeout: wait.Patience}
	for i := range 20 {
		var conn *dns.Conn
		e.NS.Do(func() (err error) {
			conn, err = client.DialContext(t.Context(), netip.AddrPortFrom(server.V4, 53).String())
			return err
		})
		reply, _, err := client.ExchangeWithConn(new(dns.Msg).SetQuestion("example.com.", dns.TypeA), conn)
		_ = conn.Close()
		if err != nil || len(reply.Answer) != 1 {
			t.Fatalf("%s got no answer to query %d: %v", e.Name, i+1, err)
		}
	}
}
