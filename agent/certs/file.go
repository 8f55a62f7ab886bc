// Package certs provides the certificates of this node. The API presents a File, which the administrator maintains, or a Fleet
// certificate, which the fleet's own authority signs. A Renewer renews the Fleet certificate, and the certificate that identifies the node
// to its peers, before they expire.
package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/internal/util/files"
)

// TLS returns the TLS configuration of the API. get returns the certificate for each handshake.
func TLS(get func(*tls.ClientHelloInfo) (*tls.Certificate, error)) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS13, GetCertificate: get, NextProtos: []string{"h2", "http/1.1"}}
}

// File is a certificate from files that the administrator maintains. Handshakes read the files again, at most once a second. If the files
// can't be used, the previous certificate stays in use. The agent also runs without a certificate: only the API's TCP listeners need it.
type File struct {
	log       *slog.Logger
	cert, key string
	now       func() time.Time

	mu     sync.Mutex
	cur    *tls.Certificate // nil until one could be read
	looked time.Time
	err    error // of the last read
	// translated is true if cur has an IP address that no interface has, so that clients may call it through NAT.
	translated bool
}

// statInterval is the shortest time between two checks of the files.
const statInterval = time.Second

// NewFile reads the PEM files cert and key.
func NewFile(log *slog.Logger, cert, key string) *File { return newFile(log, cert, key, time.Now) }

func newFile(log *slog.Logger, cert, key string, now func() time.Time) *File {
	c := &File{log: log, cert: cert, key: key, now: now}
	_, _ = c.Get(nil) // logs a failure
	return c
}

// Get returns the certificate for a TLS handshake.
func (c *File) Get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.now().Sub(c.looked) < statInterval {
		return c.present()
	}
	c.looked = c.now()
	pair, err := files.ReadKeyPair(c.cert, c.key)
	repeated := err != nil && c.err != nil && err.Error() == c.err.Error()
	c.err = err
	switch {
	case repeated:
	case err != nil && c.cur == nil:
		c.log.Error("the configured certificate can't be used", "err", err)
	case err != nil: // the two files can't be replaced in one step, so the next check may find a matching pair
		c.log.Warn("the API's new certificate can't be used; the previous one stays in use", "err", err)
	case c.cur == nil || !slices.EqualFunc(pair.Certificate, c.cur.Certificate, bytes.Equal):
		c.cur, c.translated = &pair, hasForeignAddress(pair.Leaf)
		c.log.Info("the API's certificate was read again", "file", c.cert, "until", pair.Leaf.NotAfter)
	}
	return c.present()
}

// Status reads the files again. It returns the certificate in use, nil if there is none, and why the files can't be used now.
func (c *File) Status() (*x509.Certificate, error) {
	cert, _ := c.Get(nil) // c.err has the cause
	c.mu.Lock()
	defer c.mu.Unlock()
	if cert == nil {
		return nil, c.err
	}
	return cert.Leaf, c.err
}

// present returns the certificate in use. The caller holds mu.
func (c *File) present() (*tls.Certificate, error) {
	if c.cur == nil {
		return nil, errors.New("api.tls_cert and api.tls_key can't be used: see this node's log")
	}
	return c.cur, nil
}
