package hostapi

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
)

// The roles of hosts.
const (
	RoleBack  = "back"
	RoleFront = "front"
)

const tokenPrefix = "pht1." // differs from the prefix of the tokens that admit nodes

// Token admits one host to a fleet once. It says where the fleet is and which certificate authority is the right one, so that the host's
// owner types nothing else.
type Token struct {
	Nodes  []string // host:port of the API for hosts on some nodes
	Pin    Hash     // of the public key of the fleet's certificate authority, see PinOf
	Role   string   // RoleBack or RoleFront
	Secret string   // the bearer token of the request to join; the fleet keeps only SecretHash
}

// NewSecret returns a random secret for a join token or for a host.
func NewSecret() string { return rand.Text() }

// SecretHash returns the hash of a secret. The fleet stores only this hash.
func SecretHash(secret string) Hash { return sha256.Sum256([]byte(secret)) }

type tokenFields struct {
	Nodes  []string `json:"n"`
	Pin    []byte   `json:"p"`
	Role   string   `json:"r"`
	Secret string   `json:"s"`
}

// Text is the whole token with its secret.
func (t Token) Text() string {
	b, err := json.Marshal(tokenFields{t.Nodes, t.Pin[:], t.Role, t.Secret})
	if err != nil {
		return "" // strings and bytes always have a JSON form
	}
	sum := sha256.Sum256(b)
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(append(b, sum[:4]...))
}

// String names the token without its secret.
func (t Token) String() string { return "token of a host for " + strings.Join(t.Nodes, ", ") }

// GoString is String, so that no verb prints the secret.
func (t Token) GoString() string { return t.String() }

// LogValue returns String, so that no log has the secret.
func (t Token) LogValue() slog.Value { return slog.StringValue(t.String()) }

// ParseToken reads the text of a token and ignores space around it. Its errors never quote the text.
func ParseToken(text string) (Token, error) {
	encoded, ok := strings.CutPrefix(strings.TrimSpace(text), tokenPrefix)
	if !ok {
		return Token{}, fmt.Errorf(`this is not the token of a host: those begin with %s; "palisade host invite" makes one`, tokenPrefix)
	}
	damaged := errors.New("the token was cut or changed: copy all of it, on one line")
	b, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	if err != nil || len(b) < 4 {
		return Token{}, damaged
	}
	b, check := b[:len(b)-4], b[len(b)-4:]
	sum := sha256.Sum256(b)
	var f tokenFields
	if !slices.Equal(sum[:4], check) || json.Unmarshal(b, &f) != nil {
		return Token{}, damaged
	}
	t := Token{Nodes: f.Nodes, Role: f.Role, Secret: f.Secret}
	if copy(t.Pin[:], f.Pin) != len(t.Pin) || len(t.Nodes) == 0 || t.Secret == "" {
		return Token{}, damaged
	}
	for _, n := range t.Nodes {
		if _, _, err := net.SplitHostPort(n); err != nil {
			return Token{}, fmt.Errorf("the token names an address that can't be called: %w", err)
		}
	}
	return t, nil
}
