package certs

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"testing"
	"time"
)

type loopbackConn struct{ net.Conn }

func (loopbackConn) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8440} }

func TestTheRequestedNameChoosesTheCertificate(t *testing.T) {
	var fleet Fleet
	fleet.cur.Store(&tls.Certificate{})
	named := &x509.Certificate{DNSNames: []string{"*.example.com"}}
	at := func(ip string) *x509.Certificate { return &x509.Certificate{IPAddresses: []net.IP{net.ParseIP(ip)}} }
	for what, c := range map[string]struct {
		own     *x509.Certificate
		called  string
		getsOwn bool
	}{
		"a browser":          {named, "Panel.example.com", true},
		"billing by address": {named, "", false},
		"the node's id":      {named, "kvm1", false},
		"its address":        {at("127.0.0.1"), "", true},
		"another interface":  {at("127.0.0.2"), "", false},
		"through NAT":        {at("203.0.113.77"), "", true},
		"only a common name": {&x509.Certificate{Subject: pkix.Name{CommonName: "kvm1"}}, "kvm1", true},
		"unreadable files":   {nil, "", false},
	} {
		file := &File{now: func() time.Time { return time.Time{} }} // never due to be read
		if c.own != nil {
			file.cur, file.translated = &tls.Certificate{Leaf: c.own}, hasForeignAddress(c.own)
		}
		got, err := file.Or(&fleet)(&tls.ClientHelloInfo{ServerName: c.called, Conn: loopbackConn{}})
		if err != nil || (got == file.cur) != c.getsOwn {
			t.Errorf("%s got the wrong certificate: %v", what, err)
		}
	}
}
