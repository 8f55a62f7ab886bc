package pki

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
)

// KeyBytes is the length of seal keys and gossip keys.
const KeyBytes = 32

const nonceBytes = 12 // of AES-GCM

// ErrSealed is the error of Open for data that was not sealed with this key and for this purpose, or was changed.
var ErrSealed = errors.New("the sealed secret can't be opened: it was sealed with another key, for another purpose, or was changed")

// Seal encrypts a secret with AES-256-GCM. The purpose is not secret. Open needs the same one, so a sealed secret can't be used in the
// place of another. With random nonces one key is enough for 2^32 secrets.
func Seal(key []byte, purpose string, secret []byte) ([]byte, error) {
	return seal(key, randomBytes(nonceBytes), purpose, secret)
}

// SealSame is Seal, but gives the same result for the same secret. It is for writes that may be repeated. An observer can tell whether two
// sealed secrets of one purpose are equal, and nothing else. The nonce is derived from the purpose and the secret with a key of its own,
// after the idea of RFC 5297 (SIV).
func SealSame(key []byte, purpose string, secret []byte) ([]byte, error) {
	sub, err := hkdf.Key(sha256.New, key, nil, "palisade nonces", KeyBytes)
	if err != nil {
		return nil, fmt.Errorf("derive the key of nonces: %w", err)
	}
	mac := hmac.New(sha256.New, sub)
	_ = binary.Write(mac, binary.BigEndian, uint64(len(purpose))) // never fails
	mac.Write([]byte(purpose))
	mac.Write(secret)
	return seal(key, mac.Sum(nil)[:nonceBytes], purpose, secret)
}

func seal(key, nonce []byte, purpose string, secret []byte) ([]byte, error) {
	aead, err := gcm(key)
	if err != nil {
		return nil, err
	}
	return aead.Seal(nonce, nonce, secret, []byte(purpose)), nil
}

// Open decrypts what Seal made. The error is ErrSealed, unless the key has the wrong length.
func Open(key []byte, purpose string, sealed []byte) ([]byte, error) {
	aead, err := gcm(key)
	if err != nil {
		return nil, err
	}
	if len(sealed) < nonceBytes {
		return nil, ErrSealed
	}
	secret, err := aead.Open(nil, sealed[:nonceBytes], sealed[nonceBytes:], []byte(purpose))
	if err != nil {
		return nil, ErrSealed
	}
	return secret, nil
}

func gcm(key []byte) (cipher.AEAD, error) {
	if len(key) != KeyBytes {
		return nil, fmt.Errorf("a seal key has %d bytes, not %d", KeyBytes, len(key))
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("make a cipher: %w", err)
	}
	return cipher.NewGCM(block)
}

// AuthorityPurpose is the purpose under which an authority's key is sealed.
func AuthorityPurpose(fleet, id string) string { return "palisade authority " + fleet + " " + id }

// GossipPurpose is the purpose under which a gossip key is sealed.
func GossipPurpose(fleet, id string) string { return "palisade gossip key " + fleet + " " + id }

// Purpose returns the purpose under which a secret in the replicated state is sealed. kind is the kind of the object that has it, for
// example "list source", and id the id of that object.
func Purpose(kind, fleet, id string) string { return "palisade " + kind + " " + fleet + " " + id }

// NewSecret makes a seal key or a gossip key.
func NewSecret() []byte { return randomBytes(KeyBytes) }

// NewID makes the id of a fleet or of a gossip key: 16 hex digits.
func NewID() string { return hex.EncodeToString(randomBytes(8)) }

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return b
}
