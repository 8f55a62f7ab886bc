package test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

// mirror pairs a server outside the fleet, which serves DNS and a download, with a guest that uses it over either IPv4 or IPv6.
type mirror struct {
	server, guest probe.End
	ssh           *net.TCPListener // of the guest
}

const mirrorSize = 1 << 20

// startMirrors starts one mirror for IPv4 and one for IPv6. It also opens port 22 on the guest, which already runs a web server.
func (l *lab) startMirrors(t *testing.T, guest string) []*mirror {
	t.Helper()
	server4, server6 := l.Ends(t, fleet.Outside)
	// The outside machine is also the fleet's gateway, whose addresses can't be blocked. So the servers get addresses of their own.
	server4.Addr, server6.Addr = netip.MustParseAddr("198.51.100.53"), netip.MustParseAddr("2001:db8::53")
	guest4, guest6 := l.Ends(t, guest)
	all := []*mirror{{server: server4, guest: guest4}, {server: server6, guest: guest6}}
	for _, m := range all {
		own := netip.PrefixFrom(m.server.Addr, m.server.Addr.BitLen()).String()
		args := []string{own, "dev", "lo"}
		if m.server.Addr.Is6() {
			args = append(args, "nodad") // otherwise the address is tentative for a moment, even on lo, and can't be bound
		}
		address := func(verb string) {
			if _, err := l.Exec(context.Background(), fleet.Outside, append([]string{"ip", "addr", verb}, args...)...); err != nil {
				t.Error(err)
			}
		}
		address("add")
		t.Cleanup(func() { address("del") })
		var download net.Listener
		var questions net.PacketConn
		err := errors.Join(
			fleet.Inside(m.server.Netns, func() (err error) { download, err = net.Listen("tcp", hostPort(m.server.Addr, 873)); return err }),
			fleet.Inside(m.server.Netns, func() (err error) { questions, err = net.ListenPacket("udp", hostPort(m.server.Addr, 53)); return err }),
			fleet.Inside(m.guest.Netns, func() (err error) {
				m.ssh, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(m.guest.Addr, 22)))
				return err
			}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = errors.Join(download.Close(), questions.Close(), m.ssh.Close()) })
		go func() { _ = dns.ActivateAndServe(nil, questions, m) }()
		go func() {
			for c, err := download.Accept(); err == nil; c, err = download.Accept() {
				_, _ = c.Write(make([]byte, mirrorSize))
				_ = c.Close()
			}
		}()
	}
	return all
}

func hostPort(a netip.Addr, port uint16) string { return netip.AddrPortFrom(a, port).String() }

// ServeDNS answers with the server's address. The answer is padded, so that it is sent in fragments.
func (m *mirror) ServeDNS(w dns.ResponseWriter, question *dns.Msg) {
	answer := new(dns.Msg).SetReply(question)
	header := dns.RR_Header{Name: question.Question[0].Name, Rrtype: dns.TypeTXT, Class: dns.ClassINET}
	padding := slices.Repeat([]string{strings.Repeat("x", 250)}, 12)
	answer.Answer = []dns.RR{&dns.TXT{Hdr: header, Txt: append([]string{m.server.Addr.String()}, padding...)}}
	_ = w.WriteMsg(answer)
}

// download makes the guest look up the server's address, and download from it.
func (m *mirror) download() error {
	return fleet.Inside(m.guest.Netns, func() error {
		resolver := dns.Client{UDPSize: 4096, Timeout: time.Second}
		answer, _, err := resolver.Exchange(new(dns.Msg).SetQuestion("mirror.example.", dns.TypeTXT), hostPort(m.server.Addr, 53))
		if err != nil {
			return err
		}
		c, err := net.DialTimeout("tcp", net.JoinHostPort(answer.Answer[0].(*dns.TXT).Txt[0], "873"), time.Second)
		if err != nil {
			return err
		}
		defer c.Close()
		_ = c.SetDeadline(time.Now().Add(10 * time.Second))
		n, err := io.Copy(io.Discard, c)
		return errors.Join(err, errorUnless(n == mirrorSize, fmt.Sprintf("the download has %d bytes", n)))
	})
}

// openPorts tries the guest's SSH and web ports from the server, and returns the ports that accept a connection.
func (m *mirror) openPorts() (ports []uint16) {
	for _, port := range []uint16{22, 80} {
		_ = fleet.Inside(m.server.Netns, func() error {
			dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: m.server.Addr.AsSlice()}, Timeout: 250 * time.Millisecond}
			c, err := dialer.Dial("tcp", hostPort(m.guest.Addr, port))
			if err != nil {
				return err
			}
			ports = append(ports, port)
			return c.Close()
		})
	}
	return ports
}

// blockMirrors checks that the servers reach the guest, and then stops their new connections by a list, until the test ends.
func (l *lab) blockMirrors(t *testing.T, node string, mirrors []*mirror) {
	t.Helper()
	var lines []string
	for _, m := range mirrors {
		l.Eventually(t, "the server reaches the guest", func() error { return errorUnless(len(m.openPorts()) == 2, "it does not") })
		lines = append(lines, m.server.Addr.String())
	}
	api := l.Clients[node]
	if _, err := api.PutList(t.Context(), "mirrors", strings.NewReader(strings.Join(lines, "\n")), client.ListPut{}); err != nil {
		t.Fatal(err)
	}
	w, err := api.AddBlock(t.Context(), client.BlockRequest{Target: client.Target{List: "mirrors"}, NewOnly: true, Force: true}, rig.InForce())
	if err != nil || !w.Confirmed {
		t.Fatalf("block the list: %+v, %v", w.Block, err)
	}
	t.Cleanup(func() {
		_, err := api.LiftBlock(context.Background(), w.Block.ID, rig.InForce())
		if err = errors.Join(err, api.DeleteList(context.Background(), "mirrors", client.Write{})); err != nil {
			t.Error(err)
		}
	})
}

// expectOneWay checks that the guest can use the servers, and that these can't connect to it.
func (l *lab) expectOneWay(t *testing.T, mirrors []*mirror) {
	t.Helper()
	for _, m := range mirrors {
		l.Eventually(t, "the guest resolves a name and downloads", m.download)
		if ports := m.openPorts(); len(ports) > 0 {
			t.Errorf("the listed server %s has reached the ports %v", m.server.Addr, ports)
		}
	}
}
