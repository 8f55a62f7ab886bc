package files

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"os"

	"github.com/palisade/palisade/internal/util/text"
)

// ReadCertPool reads the certificates of authorities from a PEM file.
func ReadCertPool(path string) (*x509.CertPool, error) {
	pem, err := readPEM(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s has no certificate in PEM form", path)
	}
	return pool, nil
}

// ReadKeyPair reads a certificate and its key from PEM files.
func ReadKeyPair(certificate, key string) (tls.Certificate, error) {
	c, err := readPEM(certificate)
	if err != nil {
		return tls.Certificate{}, err
	}
	k, err := readPEM(key)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(c, k)
	if err != nil {
		return pair, fmt.Errorf("%s and %s: %w", certificate, key, err)
	}
	return pair, nil
}

// readPEM reads a PEM file. Comments between its blocks may be in any encoding. The PEM decoder would skip a block with anything before its
// first line, such as a byte-order mark.
func readPEM(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(text.NewLenientReader(f))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text.TrimLines(b), nil
}
