package identity

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/util/files"
)

// Credentials are a private key and a certificate for it. They are immutable.
type Credentials struct {
	Key    *ecdsa.PrivateKey
	Chain  [][]byte // in DER, the certificate of the node first
	Member pki.Member
	tls    tls.Certificate
}

// NewCredentials returns a key with its certificate. It checks that they belong together.
func NewCredentials(key *ecdsa.PrivateKey, chain [][]byte) (*Credentials, error) {
	if len(chain) == 0 {
		return nil, pki.ErrNoCertificate
	}
	leaf, err := x509.ParseCertificate(chain[0])
	if err != nil {
		return nil, fmt.Errorf("read the certificate: %w", err)
	}
	if !key.PublicKey.Equal(leaf.PublicKey) {
		return nil, errors.New("it is not of this node's key")
	}
	member, err := pki.ReadMember(leaf)
	if err != nil {
		return nil, err
	}
	return &Credentials{
		Key: key, Chain: chain, Member: member,
		tls: tls.Certificate{Certificate: chain, PrivateKey: key, Leaf: leaf},
	}, nil
}

// Save replaces the files of the key and the certificate, each atomically. A renewed certificate has the same key, so the files match even
// after a crash between the two writes.
func (c *Credentials) Save(dir string) error {
	return errors.Join(
		saveKey(dir, c.Key),
		files.ReplaceBytes(filepath.Join(dir, chainFile), pki.EncodeChain(c.Chain)),
	)
}

func saveKey(dir string, key *ecdsa.PrivateKey) error {
	text, err := pki.EncodeKey(key)
	if err != nil {
		return err
	}
	return files.ReplaceBytes(filepath.Join(dir, keyFile), text)
}

func loadCredentials(dir string) (*Credentials, error) {
	key, err := LoadKey(dir)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, chainFile)
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the identity: %w", err)
	}
	chain, err := pki.DecodeChain(text)
	if err != nil {
		return nil, fmt.Errorf("the certificate %s: %w", path, err)
	}
	c, err := NewCredentials(key, chain)
	if err != nil {
		return nil, fmt.Errorf("the certificate %s: %w", path, err)
	}
	return c, nil
}

// LoadKey reads the node's private key from dir.
func LoadKey(dir string) (*ecdsa.PrivateKey, error) {
	path := filepath.Join(dir, keyFile)
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the identity: %w", err)
	}
	key, err := pki.DecodeKey(text)
	if err != nil {
		return nil, fmt.Errorf("the key %s: %w", path, err)
	}
	return key, nil
}

// KeyFor returns the private key in dir, which an earlier attempt to join may have left, or creates one there. If the fleet's answer to a
// request was lost, the node can repeat the request with the same key and token, and is answered again.
func KeyFor(dir string) (*ecdsa.PrivateKey, error) {
	key, err := LoadKey(dir)
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	if key, err = pki.NewKey(); err != nil {
		return nil, err
	}
	if err := saveKey(dir, key); err != nil {
		return nil, fmt.Errorf("keep the node's key: %w", err)
	}
	return key, nil
}
