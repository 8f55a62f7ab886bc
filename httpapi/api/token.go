package api

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
)

// tokenPrefix marks a token of Palisade, for people and for programs that search for leaked secrets.
const tokenPrefix = "plt_"

// NewToken returns the text of a new token, and its hash for the fleet (fsm.CreateToken). The text has 256 random bits, so SHA-256 is
// enough against guessing.
func NewToken() (text string, hash [sha256.Size]byte) {
	secret, _ := NewSecret()
	text = tokenPrefix + secret
	return text, sha256.Sum256([]byte(text))
}

// NewSecret returns the text of a new secret, such as a cookie, and its hash for the state.
func NewSecret() (text string, hash [sha256.Size]byte) {
	b := make([]byte, 32)
	_, _ = rand.Read(b) // never fails
	text = base64.RawURLEncoding.EncodeToString(b)
	return text, sha256.Sum256([]byte(text))
}
