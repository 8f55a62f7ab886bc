package hostapi

import (
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
)

// Key is a public X25519 key: that of a tunnel, or the one that secrets for a host are encrypted with. As text it is base64, as
// WireGuard's tools write it.
type Key [32]byte

// MarshalText implements encoding.TextMarshaler.
func (k Key) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// String returns the key as base64.
func (k Key) String() string { return base64.StdEncoding.EncodeToString(k[:]) }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *Key) UnmarshalText(text []byte) error {
	b, err := base64.StdEncoding.Strict().DecodeString(string(text))
	if err != nil || len(b) != len(k) {
		return errors.New("a key is 32 bytes in base64")
	}
	copy(k[:], b)
	return nil
}

// Hash is a SHA-256. As text it is hex.
type Hash [32]byte

// MarshalText implements encoding.TextMarshaler.
func (h Hash) MarshalText() ([]byte, error) { return []byte(hex.EncodeToString(h[:])), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *Hash) UnmarshalText(text []byte) error {
	b, err := hex.DecodeString(string(text))
	if err != nil || len(b) != len(h) {
		return errors.New("a hash is 32 bytes in hex")
	}
	copy(h[:], b)
	return nil
}

// NewPrivateKey returns a new X25519 key.
func NewPrivateKey() (*ecdh.PrivateKey, error) { return ecdh.X25519().GenerateKey(rand.Reader) }

// Public returns the public half of a private key.
func Public(k *ecdh.PrivateKey) Key { return Key(k.PublicKey().Bytes()) }

// Seal encrypts variables for the host with this key: the environment of a place, or the private key of a certificate. place is the id of
// that place or certificate, and Open needs the same one.
func Seal(host Key, place string, environment map[string]string) ([]byte, error) {
	public, err := ecdh.X25519().NewPublicKey(host[:])
	if err != nil {
		return nil, fmt.Errorf("the host's key: %w", err)
	}
	to, err := hpke.NewDHKEMPublicKey(public)
	if err != nil {
		return nil, fmt.Errorf("the host's key: %w", err)
	}
	text, err := json.Marshal(environment)
	if err != nil {
		return nil, err
	}
	return hpke.Seal(to, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), info(place), text)
}

// Open reverses Seal.
func Open(host *ecdh.PrivateKey, place string, sealed []byte) (map[string]string, error) {
	key, err := hpke.NewDHKEMPrivateKey(host)
	if err != nil {
		return nil, err
	}
	text, err := hpke.Open(key, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), info(place), sealed)
	if err != nil {
		return nil, fmt.Errorf("the environment is not encrypted for this host and this app: %w", err)
	}
	var environment map[string]string
	return environment, json.Unmarshal(text, &environment)
}

func info(place string) []byte { return []byte("palisade environment of " + place) }
