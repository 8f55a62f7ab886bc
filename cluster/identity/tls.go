package identity

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/internal/pki"
)

// The purposes of a connection to the peer port, as ALPN names.
const (
	ProtoRaft = "palisade-raft"
	ProtoRPC  = "h2"
	ProtoJoin = "palisade-join" // the only one for which the client needs no certificate
)

// SetWasOff sets the function that reports whether the fleet was switched off at a time. See verify.
func (i *Identity) SetWasOff(wasOff func(time.Time) bool) { i.wasOff.Store(&wasOff) }

// ServerConfig returns the configuration for incoming connections. With each handshake it asks the directory which authorities to trust and
// which nodes to accept.
func (i *Identity) ServerConfig(d *members.Directory) *tls.Config {
	peers := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             []string{ProtoRaft, ProtoRPC},
		SessionTicketsDisabled: true,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return &i.cur.Load().tls, nil
		},
		ClientAuth: tls.RequireAnyClientCert,
		VerifyConnection: func(cs tls.ConnectionState) error {
			return i.verify(cs.PeerCertificates, d, "")
		},
	}
	joining := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             []string{ProtoJoin},
		SessionTicketsDisabled: true,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return i.withAuthorities(d), nil
		},
	}
	config := peers.Clone()
	config.NextProtos = append(config.NextProtos, ProtoJoin)
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if len(hello.SupportedProtos) == 1 && hello.SupportedProtos[0] == ProtoJoin {
			return joining, nil
		}
		return peers, nil
	}
	return config
}

// withAuthorities returns this node's certificate followed by all trusted authorities. A joining node knows only the hash of one of them,
// and takes the authority itself from this chain.
func (i *Identity) withAuthorities(d *members.Directory) *tls.Certificate {
	cert := i.cur.Load().tls
	chain := slices.Clone(cert.Certificate)
	for _, der := range d.Now().Roster.Authorities {
		if !slices.ContainsFunc(chain, func(c []byte) bool { return slices.Equal(c, der) }) {
			chain = append(chain, der)
		}
	}
	cert.Certificate = chain
	return &cert
}

// ClientConfig returns the configuration for a connection to the node with this id. It refuses any other node. With an empty id it accepts
// every member.
func (i *Identity) ClientConfig(d *members.Directory, id, proto string) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             []string{proto},
		SessionTicketsDisabled: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &i.cur.Load().tls, nil
		},
		// crypto/tls would check host names, which these certificates do not have. VerifyConnection checks each connection instead.
		InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			if cs.NegotiatedProtocol != proto {
				return fmt.Errorf("the peer does not speak %q", proto)
			}
			return i.verify(cs.PeerCertificates, d, id)
		},
	}
}

// verify decides whether to accept a peer. TLS has already proven that the peer has the private key. Whatever can't be verified is refused.
// want is the id of the expected node, empty for any.
func (i *Identity) verify(chain []*x509.Certificate, d *members.Directory, want string) error {
	trust := pki.Trust{Fleet: i.about.Fleet, Authorities: d.Now().Trusted}
	now := time.Now()
	m, err := trust.Verify(chain, now)
	if wasOff := i.wasOff.Load(); err != nil && wasOff != nil && len(chain) > 0 {
		// A certificate that ended while the whole fleet was switched off is accepted, because no node could renew it then; the peer renews
		// it now. wasOff finds such a time as a gap in the log. If only the peer was switched off, the log has no gap, and the peer needs a
		// join token.
		if end := chain[0].NotAfter; now.After(end) && (*wasOff)(end) {
			m, err = trust.Verify(chain, end)
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %w", members.ErrRefused, err)
	}
	if want != "" && m.Node != want {
		return fmt.Errorf("%w: reached node %q where node %q should be, check the addresses", members.ErrRefused, m.Node, want)
	}
	return d.Accepts(m)
}
