package pki

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net"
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
	id        [tokenIDBytes]byte
	secret    [secretBytes]byte
	pin       [sha256.Size]byte
	addresses string // peer addresses of members, separated by commas; may be empty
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
	encoded, members, hasMembers := strings.Cut(encoded, ".")
	addresses, err := base64.RawURLEncoding.Strict().DecodeString(members)
	if hasMembers && (err != nil || !validAddresses(string(addresses)) || strings.ContainsAny(members, "\r\n")) {
		return JoinToken{}, fmt.Errorf("%w: the addresses at its end can't be read; was it cut?", ErrToken)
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
	t := JoinToken{addresses: strings.TrimSuffix(string(addresses), ",")}
	n := copy(t.id[:], raw)
	n += copy(t.secret[:], raw[n:])
	copy(t.pin[:], raw[n:])
	return t, nil
}

// Text is the whole token with its secret.
func (t JoinToken) Text() string {
	raw := bytes.Join([][]byte{t.id[:], t.secret[:], t.pin[:]}, nil)
	text := tokenPrefix + base64.RawURLEncoding.EncodeToString(raw)
	if t.addresses == "" {
		return text
	}
	return text + "." + base64.RawURLEncoding.EncodeToString([]byte(t.addresses+",")) // the trailing comma shows that nothing was cut off
}

func validAddresses(list string) bool {
	list, whole := strings.CutSuffix(list, ",")
	for address := range strings.SplitSeq(list, ",") {
		if _, _, err := net.SplitHostPort(address); err != nil {
			return false
		}
	}
	return whole
}

// WithAddresses returns the token with the peer addresses of members, so that a node needs nothing else to join.
func (t JoinToken) WithAddresses(addresses []string) JoinToken {
	t.addresses = strings.Join(addresses, ",")
	return t
}

// Addresses returns what WithAddresses has added.
func (t JoinToken) Addresses() []string {
	return strings.FieldsFunc(t.addresses, func(r rune) bool { return r == ',' })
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
