package pki

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"strings"
)

const (
	tokenPrefix  = "pjt1."
	tokenIDBytes = 8
	secretBytes  = 24
	tokenBytes   = tokenIDBytes + secretBytes + sha256.Size
)

// ErrToken is wrapped by the errors for a text that is not a join token.
var ErrToken = errors.New("this is not a valid join token")

// JoinToken admits one node to a fleet once, and tells the node which fleet is the right one. Only Text and Secret return its secret.
type JoinToken struct {
	id     [tokenIDBytes]byte
	secret [secretBytes]byte
	pin    [sha256.Size]byte
}

// NewJoinToken makes a token for the fleet whose authority has this KeyHash.
func NewJoinToken(pin [32]byte) JoinToken {
	t := JoinToken{pin: pin}
	copy(t.id[:], randomBytes(tokenIDBytes))
	copy(t.secret[:], randomBytes(secretBytes))
	return t
}

// ParseJoinToken reads the text of a token and ignores space around it. The error wraps ErrToken and never quotes the text.
func ParseJoinToken(text string) (JoinToken, error) {
	encoded, ok := strings.CutPrefix(strings.TrimSpace(text), tokenPrefix)
	if !ok {
		return JoinToken{}, fmt.Errorf("%w: a join token begins with %s", ErrToken, tokenPrefix)
	}
	// The decoder would skip line breaks inside the text. The check of the length refuses them, so that each token has only one text.
	if want := base64.RawURLEncoding.EncodedLen(tokenBytes); len(encoded) != want {
		return JoinToken{}, fmt.Errorf("%w: it has %d characters after %s, a join token has %d; was it cut?",
			ErrToken, len(encoded), tokenPrefix, want)
	}
	raw, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	if err != nil || len(raw) != tokenBytes {
		return JoinToken{}, fmt.Errorf("%w: it has characters other than A-Z a-z 0-9 - _, or was changed", ErrToken)
	}
	var t JoinToken
	n := copy(t.id[:], raw)
	n += copy(t.secret[:], raw[n:])
	copy(t.pin[:], raw[n:])
	return t, nil
}

// Text is the whole token with its secret.
func (t JoinToken) Text() string {
	raw := bytes.Join([][]byte{t.id[:], t.secret[:], t.pin[:]}, nil)
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(raw)
}

// ID names the token among those of its fleet, in hex. It is not secret.
func (t JoinToken) ID() string { return hex.EncodeToString(t.id[:]) }

// SecretHash is what the fleet keeps of the secret.
func (t JoinToken) SecretHash() [32]byte { return sha256.Sum256(t.secret[:]) }

// Secret is what the joining node sends. The caller owns the result.
func (t JoinToken) Secret() []byte { return bytes.Clone(t.secret[:]) }

// Pin is the KeyHash of the fleet's authority.
func (t JoinToken) Pin() [32]byte { return t.pin }

// String names the token without its secret.
func (t JoinToken) String() string { return "join token " + t.ID() }

// GoString is String, so that no verb prints the secret.
func (t JoinToken) GoString() string { return t.String() }

// LogValue implements slog.LogValuer with the text of String, so that no log has the secret.
func (t JoinToken) LogValue() slog.Value { return slog.StringValue(t.String()) }
