package pki

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"
)

// MaxRequestBytes is the size of the largest certificate request that is accepted. Those that Request makes are much smaller.
const MaxRequestBytes = 4 << 10

// ErrRequest is wrapped by the errors for an invalid certificate request.
var ErrRequest = errors.New("no valid certificate request")

// Request makes a request for a certificate of the key (PKCS #10, DER). It has only the key, because the signer decides what goes into the
// certificate.
func Request(key *ecdsa.PrivateKey) ([]byte, error) {
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		return nil, fmt.Errorf("make a certificate request: %w", err)
	}
	return der, nil
}

// RequestKey reads a request and verifies that its maker has the private key. It returns the KeyHash that a certificate for the request
// has. Errors wrap ErrRequest.
func RequestKey(request []byte) (hash [32]byte, err error) {
	_, hash, err = readRequest(request)
	return hash, err
}

func readRequest(request []byte) (key *ecdsa.PublicKey, hash [32]byte, err error) {
	if len(request) > MaxRequestBytes {
		return nil, hash, fmt.Errorf("%w: it has %d bytes, at most %d are allowed", ErrRequest, len(request), MaxRequestBytes)
	}
	csr, err := x509.ParseCertificateRequest(request)
	if err != nil {
		return nil, hash, fmt.Errorf("%w: %w", ErrRequest, err)
	}
	key, ok := csr.PublicKey.(*ecdsa.PublicKey)
	if !ok || key.Curve != elliptic.P256() {
		return nil, hash, fmt.Errorf("%w: its key is not of ECDSA P-256", ErrRequest)
	}
	if err := csr.CheckSignature(); err != nil {
		return nil, hash, fmt.Errorf("%w: %w", ErrRequest, err)
	}
	return key, KeyHash(&x509.Certificate{RawSubjectPublicKeyInfo: csr.RawSubjectPublicKeyInfo}), nil
}

// NodeTerms has the content of a node's certificate.
type NodeTerms struct {
	Fleet, Node string
	Serial      uint64        // grows with every certificate of a node
	Lifetime    time.Duration // zero is LeafLifetime
}

// NotAfter is when a certificate that is signed now would end, in whole seconds, as certificates have it.
func (t NodeTerms) NotAfter(now time.Time) time.Time {
	return now.Add(cmp.Or(t.Lifetime, LeafLifetime)).UTC().Truncate(time.Second)
}

// IssueNode signs a node's certificate, in DER. The node presents it to its peers as a server and as a client.
func (a *Authority) IssueNode(request []byte, t NodeTerms, now time.Time) ([]byte, error) {
	key, _, err := readRequest(request)
	if err != nil {
		return nil, err
	}
	uri, err := nodeURI(t.Fleet, t.Node)
	if err != nil {
		return nil, err
	}
	template := leafTemplate(t.Node, now, t.Lifetime)
	template.SerialNumber = new(big.Int).SetUint64(t.Serial)
	template.URIs = []*url.URL{uri}
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}
	return a.issue(template, key)
}

// ServingTerms has the content of the certificate of a node's API.
type ServingTerms struct {
	Node      string
	Names     []string // DNS names; invalid ones are left out
	Addresses []netip.Addr
	Lifetime  time.Duration // zero is LeafLifetime
}

// IssueServing signs the certificate of a node's API, in DER. Peers do not accept it as an identity.
func (a *Authority) IssueServing(request []byte, t ServingTerms, now time.Time) ([]byte, error) {
	key, _, err := readRequest(request)
	if err != nil {
		return nil, err
	}
	template := leafTemplate(t.Node, now, t.Lifetime)
	for _, name := range t.Names {
		if name = strings.ToLower(name); Hostname(name) && !slices.Contains(template.DNSNames, name) {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	for _, addr := range t.Addresses {
		if addr.IsValid() && !addr.IsUnspecified() {
			template.IPAddresses = append(template.IPAddresses, net.IP(addr.Unmap().AsSlice()))
		}
	}
	if len(template.DNSNames)+len(template.IPAddresses) == 0 {
		return nil, errors.New("the certificate of an API needs a name or an address")
	}
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	return a.issue(template, key)
}

// issue signs the certificate of a node or an API. The certificate never ends later than that of the authority.
func (a *Authority) issue(template *x509.Certificate, key *ecdsa.PublicKey) ([]byte, error) {
	if template.NotAfter.After(a.cert.NotAfter) {
		template.NotAfter = a.cert.NotAfter
	}
	cert, err := sign(template, a.cert, key, a.key)
	if err != nil {
		return nil, err
	}
	return cert.Raw, nil
}

func leafTemplate(name string, now time.Time, lifetime time.Duration) *x509.Certificate {
	if len(name) > 64 {
		name = name[:64] // the longest common name; the whole id is in the URI
	}
	return &x509.Certificate{
		Subject:               pkix.Name{CommonName: name},
		NotBefore:             now.Add(-Backdate).UTC().Truncate(time.Second),
		NotAfter:              NodeTerms{Lifetime: lifetime}.NotAfter(now),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		BasicConstraintsValid: true,
	}
}

// Hostname reports whether s can be a DNS name in a certificate. It must be in lower case.
func Hostname(s string) bool {
	if s == "" || len(s) > 253 {
		return false
	}
	for label := range strings.SplitSeq(s, ".") {
		if label == "" || len(label) > 63 || label[0] == '-' || label[len(label)-1] == '-' {
			return false
		}
		for _, c := range []byte(label) {
			if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' {
				return false
			}
		}
	}
	return true
}

// nodeURI is the identity in a node's certificate: palisade://FLEET/node/ID.
func nodeURI(fleet, node string) (*url.URL, error) {
	if !plain(fleet) || !plain(node) || strings.ContainsRune(fleet, ':') {
		return nil, fmt.Errorf("%q and %q are not valid ids of a fleet and a node", fleet, node)
	}
	return &url.URL{Scheme: "palisade", Host: fleet, Path: "/node/" + node}, nil
}

// plain reports whether s has only characters that ids may have. URIs never escape these.
func plain(s string) bool {
	const maxLength = 255
	for _, c := range []byte(s) {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && !strings.ContainsRune("._:-", rune(c)) {
			return false
		}
	}
	return s != "" && len(s) <= maxLength
}
