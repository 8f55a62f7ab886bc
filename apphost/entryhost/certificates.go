package entryhost

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/palisade/palisade/apphost/hostapi"
)

// Certificate is a hostapi.SiteCertificate whose key was decrypted.
type Certificate struct {
	Chain [][]byte `json:"chain"` // DER
	Key   []byte   `json:"key"`   // PKCS #8
}

// SetCertificates replaces the certificates of secure sites, and the thumbprint with which this machine proves to a certificate authority
// that it belongs to the fleet. Certificates that can't be used are left out, and the error says why.
func (s *Sites) SetCertificates(all []Certificate, thumbprint string) error {
	byName := map[string]*tls.Certificate{}
	var wrong error
	for _, c := range all {
		certificate, err := c.load()
		if err != nil {
			wrong = errors.Join(wrong, err)
			continue
		}
		for _, name := range certificate.Leaf.DNSNames {
			byName[strings.ToLower(name)] = certificate
		}
	}
	s.certificates.Store(&certificates{byName, thumbprint})
	return wrong
}

func (c *Certificate) load() (*tls.Certificate, error) {
	key, err := x509.ParsePKCS8PrivateKey(c.Key)
	if err != nil {
		return nil, fmt.Errorf("the key of a certificate: %w", err)
	}
	if len(c.Chain) == 0 {
		return nil, errors.New("a certificate is empty")
	}
	leaf, err := x509.ParseCertificate(c.Chain[0])
	if err != nil {
		return nil, fmt.Errorf("a certificate: %w", err)
	}
	return &tls.Certificate{Certificate: c.Chain, PrivateKey: key, Leaf: leaf}, nil
}

// certificates is not changed once it is in use.
type certificates struct {
	byName     map[string]*tls.Certificate
	thumbprint string
}

// find returns the certificate for a host name, or nil.
func (c *certificates) find(name string) *tls.Certificate {
	if c == nil {
		return nil
	}
	if certificate := c.byName[name]; certificate != nil {
		return certificate
	}
	_, parent, _ := strings.Cut(name, ".")
	return c.byName["*."+parent]
}

// Secure reports whether there is a certificate for a host name.
func (s *Sites) Secure(name string) bool { return s.certificates.Load().find(name) != nil }

func (s *Sites) tls() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(h *tls.ClientHelloInfo) (*tls.Certificate, error) {
		if c := s.certificates.Load().find(plainName(h.ServerName)); c != nil {
			return c, nil
		}
		return nil, fmt.Errorf("there is no certificate for %q", h.ServerName)
	}}
}

const challengePath = "/.well-known/acme-challenge/"

// Redirect sends visitors to HTTPS, and answers the http-01 challenges of certificate authorities.
func (s *Sites) Redirect() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := s.certificates.Load()
		token, asked := strings.CutPrefix(r.URL.Path, challengePath)
		switch {
		case asked && c != nil && isToken(token):
			w.Header().Set("Content-Type", "text/plain")
			_, _ = w.Write([]byte(token + "." + c.thumbprint))
		case c.find(plainName(r.Host)) == nil:
			w.Header().Set("Retry-After", "10")
			http.Error(w, "This site has no certificate yet. Please try again in a minute.", http.StatusServiceUnavailable)
		default:
			w.Header().Set("Connection", "close") // the next request goes to the other port
			http.Redirect(w, r, "https://"+plainName(r.Host)+r.URL.RequestURI(), http.StatusPermanentRedirect)
		}
	})
}

// isToken reports whether text can be the token of a challenge, which is base64url. The answer repeats the token, so without this check a
// link could make the site show a text that the link's author has chosen.
func isToken(text string) bool {
	return text != "" && len(text) <= 256 && !strings.ContainsFunc(text, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '-' && r != '_'
	})
}

// The ports at which visitors reach the Domains of a front.
const (
	webListen    = ":80"
	secureListen = ":443"
)

// DomainSites returns the sites for the host names of an app on this front, none if the app has no host names.
func (s *Sites) DomainSites(f *hostapi.Front, h http.Handler) []Site {
	if len(f.Domains) == 0 {
		return nil
	}
	return []Site{{Listen: webListen, Names: f.Domains, Handler: s.Redirect()},
		{Listen: secureListen, Names: f.Domains, Handler: h, Secure: true}}
}
