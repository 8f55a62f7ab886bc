package certs

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/util/files"
)

// Fleet is a certificate for the API that the fleet's own authority has signed. It is stored on disk, so that the API also answers after a
// restart without a leader.
type Fleet struct {
	dir string
	cur atomic.Pointer[tls.Certificate]

	key *ecdsa.PrivateKey
	// asked has the names and addresses of the last request. While they stay the same, no new certificate is requested for them, even if
	// the leader left some of them out of the certificate.
	asked []string
}

const (
	apiKeyFile  = "api.key"
	apiCertFile = "api.crt"
)

// NewFleet loads the key and the certificate from dir. It creates a new key if there is no usable one.
func NewFleet(dir string) (*Fleet, error) {
	c := &Fleet{dir: dir}
	text, err := os.ReadFile(filepath.Join(dir, apiKeyFile))
	if err == nil {
		c.key, err = pki.DecodeKey(text)
	}
	if err != nil { // missing or damaged; the Renewer requests a certificate for a new key
		if c.key, err = pki.NewKey(); err != nil {
			return nil, err
		}
		text, err := pki.EncodeKey(c.key)
		if err != nil {
			return nil, err
		}
		return c, files.ReplaceBytes(filepath.Join(dir, apiKeyFile), text)
	}
	if text, err = os.ReadFile(filepath.Join(dir, apiCertFile)); err == nil {
		if chain, err := pki.DecodeChain(text); err == nil {
			_ = c.use(chain) // a certificate for another key is ignored, and the Renewer requests a new one
		}
	}
	return c, nil
}

// use makes the chain the present certificate.
func (c *Fleet) use(chain [][]byte) error {
	if len(chain) == 0 {
		return pki.ErrNoCertificate
	}
	leaf, err := x509.ParseCertificate(chain[0])
	if err != nil {
		return fmt.Errorf("read the API's certificate: %w", err)
	}
	if !c.key.PublicKey.Equal(leaf.PublicKey) {
		return errors.New("the API's certificate does not belong to its key")
	}

	c.cur.Store(&tls.Certificate{Certificate: chain, PrivateKey: c.key, Leaf: leaf})
	return nil
}

// put makes the chain the present certificate and stores it on disk.
func (c *Fleet) put(chain [][]byte, asked []string) error {
	chain = c.withPreviousCA(chain)
	if err := c.use(chain); err != nil {
		return err
	}
	c.asked = asked
	return files.ReplaceBytes(filepath.Join(c.dir, apiCertFile), pki.EncodeChain(chain))
}

// withPreviousCA appends the CA that has cross-signed a chain, if the present chain has it. App hosts know CAs only by their hashes,
// so a host that was off during a rotation can't verify the cross certificate without it.
func (c *Fleet) withPreviousCA(chain [][]byte) [][]byte {
	present := c.cur.Load()
	if present == nil || len(chain) < 3 { // leaf, cross certificate, CA
		return chain
	}
	cross, err := x509.ParseCertificate(chain[1])
	if err != nil {
		return chain
	}
	for _, der := range slices.Backward(present.Certificate) {
		if ca, err := x509.ParseCertificate(der); err == nil && cross.CheckSignatureFrom(ca) == nil {
			return append(slices.Clone(chain), der)
		}
	}
	return chain
}

// Get returns the certificate for a TLS handshake.
func (c *Fleet) Get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	if cert := c.cur.Load(); cert != nil {
		return cert, nil
	}
	return nil, errors.New("this node has no certificate for its API yet; it gets one as soon as there is a leader")
}

// due returns why a new certificate is needed, "" if it is not. authority is the id of the fleet's current authority.
func (c *Fleet) due(now time.Time, authority string, names []string, addrs []netip.Addr) string {
	cert := c.cur.Load()
	switch {
	case cert == nil:
		return "there is none"
	case !now.Before(pki.RenewAt(cert.Leaf.NotBefore, cert.Leaf.NotAfter)):
		return "it ends soon"
	case now.Before(cert.Leaf.NotBefore):
		return notYetValid
	case !pki.SignedBy(cert.Leaf, authority):
		return "the CA has changed"
	case slices.Equal(c.asked, wanted(names, addrs)):
		return ""
	}
	for _, name := range names {
		if pki.Hostname(name) && cert.Leaf.VerifyHostname(name) != nil {
			return "a name was added"
		}
	}
	for _, a := range addrs {
		if cert.Leaf.VerifyHostname(a.String()) != nil {
			return "an address was added"
		}
	}
	return ""
}

// wanted returns the names and addresses as one list of texts.
func wanted(names []string, addrs []netip.Addr) []string {
	out := slices.Clone(names)
	for _, a := range addrs {
		out = append(out, a.String())
	}
	return out
}
