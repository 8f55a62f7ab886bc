// Package domain gets certificates for host names: it talks to a certificate authority (ACME, RFC 8555) and to DNS. It stores nothing.
package domain

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"time"

	"golang.org/x/crypto/acme"
)

// LetsEncrypt is the URL of the ACME directory of Let's Encrypt, the default authority.
const LetsEncrypt = acme.LetsEncryptURL

// Authority is a certificate authority, with the key of our account there.
type Authority struct {
	Directory string // URL
	Key       crypto.Signer
	HTTP      *http.Client
}

// NewKey returns a key for an account or a certificate.
func NewKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// Thumbprint returns the thumbprint of an account's key. A web server that sends the thumbprint proves to the authority that the server
// belongs to the account's holder.
func Thumbprint(key crypto.Signer) (string, error) { return acme.JWKThumbprint(key.Public()) }

// NewHTTP returns a client for certificate authorities. roots is a PEM file with the root certificates to trust; if it is empty, the
// system's are used.
func NewHTTP(roots string) (*http.Client, error) {
	t := &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12}, TLSHandshakeTimeout: 10 * time.Second,
		ResponseHeaderTimeout: 30 * time.Second, IdleConnTimeout: time.Minute, ForceAttemptHTTP2: true,
	}
	if roots != "" {
		text, err := os.ReadFile(roots)
		if err != nil {
			return nil, err
		}
		t.TLSClientConfig.RootCAs = x509.NewCertPool()
		if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%s has no certificate in PEM", roots)
		}
	}
	return &http.Client{Transport: t, Timeout: time.Minute}, nil
}

// Certificate is a new certificate with its key.
type Certificate struct {
	Chain [][]byte // DER
	Key   *ecdsa.PrivateKey
	Leaf  *x509.Certificate
}

// Obtain gets a certificate for a host name. With dns, it is a wildcard certificate for all names below it ("*.NAME"), proven by a DNS
// record. Otherwise the authority asks the web server of the name, which must know the account's thumbprint.
func (a *Authority) Obtain(ctx context.Context, name string, dns Records) (*Certificate, error) {
	c := a.client()
	if _, err := c.Register(ctx, &acme.Account{}, acme.AcceptTOS); err != nil && !errors.Is(err, acme.ErrAccountAlreadyExists) {
		return nil, explain(ctx, err)
	}
	full := name
	if dns != nil {
		full = "*." + name
	}
	order, err := c.AuthorizeOrder(ctx, acme.DomainIDs(full))
	if err != nil {
		return nil, explain(ctx, err)
	}
	for _, authorization := range order.AuthzURLs {
		if err := prove(ctx, c, authorization, dns); err != nil {
			return nil, explain(ctx, err)
		}
	}
	if order, err = c.WaitOrder(ctx, order.URI); err != nil {
		return nil, explain(ctx, err)
	}
	certificate := &Certificate{}
	if certificate.Key, err = NewKey(); err != nil {
		return nil, err
	}
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{full}}, certificate.Key)
	if err != nil {
		return nil, err
	}
	if certificate.Chain, _, err = c.CreateCertFromOrder(ctx, order, request, true); err != nil {
		return nil, explain(ctx, err)
	}
	if certificate.Leaf, err = x509.ParseCertificate(certificate.Chain[0]); err != nil {
		return nil, fmt.Errorf("the certificate authority has sent a damaged certificate: %w", err)
	}
	return certificate, certificate.Leaf.VerifyHostname(full)
}

// retryPause says how long the ACME client waits before it repeats a request; it gives up if that is not positive. By itself it would
// sleep until a rate limit ends, which can take days.
func retryPause(attempt int, _ *http.Request, answer *http.Response) time.Duration {
	const attempts = 5
	if attempt > attempts || answer != nil && answer.StatusCode == http.StatusTooManyRequests {
		return 0
	}
	return 100 * time.Millisecond << attempt
}

// RetryAfter returns how long the authority wants no further request after this error of Obtain, 0 if it has not said so.
func RetryAfter(err error) time.Duration {
	if limited, ok := errors.AsType[*limitError](err); ok {
		return limited.wait
	}
	return 0
}

// limitError is a refusal because of a rate limit.
type limitError struct {
	error
	wait time.Duration
}

func (e *limitError) Unwrap() error { return e.error }

// prove shows the authority that a name is ours. authorization is the URL of the name's ACME authorization.
func prove(ctx context.Context, c *acme.Client, authorization string, dns Records) error {
	z, err := c.GetAuthorization(ctx, authorization)
	if err != nil || z.Status == acme.StatusValid { // proven a short time ago
		return err
	}
	want := "http-01"
	if dns != nil {
		want = "dns-01"
	}
	for _, challenge := range z.Challenges {
		if challenge.Type != want {
			continue
		}
		if dns != nil {
			record := "_acme-challenge." + z.Identifier.Value + "."
			value, err := c.DNS01ChallengeRecord(challenge.Token)
			if err != nil {
				return err
			}
			defer dns.Remove(context.WithoutCancel(ctx), record, value)
			if err := dns.Set(ctx, record, value); err != nil {
				return fmt.Errorf("write the DNS record %s: %w", record, err)
			}
		}
		if _, err := c.Accept(ctx, challenge); err != nil {
			return err
		}
		_, err = c.WaitAuthorization(ctx, z.URI)
		return err
	}
	return fmt.Errorf("the certificate authority does not offer the challenge %s", want)
}

// explain returns an error in the words of the authority, without the URLs around them.
func explain(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("the certificate authority did not answer in time: %w", err)
	}
	if z, ok := errors.AsType[*acme.AuthorizationError](err); ok && len(z.Errors) > 0 {
		err = z.Errors[0]
	}
	if o, ok := errors.AsType[*acme.OrderError](err); ok && o.Problem != nil {
		err = o.Problem
	}
	if p, ok := errors.AsType[*acme.Error](err); ok && p.Detail != "" {
		refused := fmt.Errorf("%w: %s", ErrRefused, p.Detail)
		if wait, limited := acme.RateLimit(p); limited {
			return &limitError{refused, wait}
		}
		return refused
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		return fmt.Errorf("the certificate authority can't be reached: %w", u.Err)
	}
	return err
}

// ErrRefused says that the authority has answered, but gives no certificate. Authorities limit how often that may happen.
var ErrRefused = errors.New("the certificate authority says")
