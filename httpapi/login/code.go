package login

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"net/url"
	"strings"
	"time"
)

// Parameters of one-time codes (TOTP, RFC 6238) that all authenticator apps support.
const (
	codeDigits      = 6
	codeStep        = 30 * time.Second
	codeSecretBytes = 20
	// recoveryCodes is how many recovery codes a user gets, each of 80 random bits.
	recoveryCodes     = 8
	recoveryCharacter = 16
)

// NewCodeSecret returns a new secret for one-time codes.
func NewCodeSecret() []byte {
	b := make([]byte, codeSecretBytes)
	_, _ = rand.Read(b) // never fails
	return b
}

// CodeText returns a secret as people type it into an app, in base32.
func CodeText(secret []byte) string { return base32Plain().EncodeToString(secret) }

// ParseCodeText is the reverse of CodeText. It ignores spaces and case.
func ParseCodeText(text string) ([]byte, error) {
	return base32Plain().DecodeString(strings.ToUpper(strings.ReplaceAll(text, " ", "")))
}

func base32Plain() *base32.Encoding { return base32.StdEncoding.WithPadding(base32.NoPadding) }

// CodeURI returns the URI of a secret, which apps read from a QR code.
func CodeURI(secret []byte, user string) string {
	const issuer = "Palisade"
	return "otpauth://totp/" + issuer + ":" + url.PathEscape(user) + "?secret=" + CodeText(secret) + "&issuer=" + issuer
}

// CheckCode returns the time step of a one-time code, if the code is right for the present step, or for the step before or after it: clocks
// differ.
func CheckCode(secret []byte, code string, now time.Time) (step uint64, ok bool) {
	at := uint64(now.Unix() / int64(codeStep/time.Second))
	for _, s := range []uint64{at - 1, at, at + 1} {
		if subtle.ConstantTimeCompare([]byte(CodeAt(secret, s)), []byte(code)) == 1 {
			step, ok = s, true
		}
	}
	return step, ok
}

// CodeAt returns the code of a time step of 30 s, as defined by RFC 4226, section 5.3.
func CodeAt(secret []byte, step uint64) string {
	mac := hmac.New(sha1.New, secret)
	_ = binary.Write(mac, binary.BigEndian, step) // a hash never fails
	sum := mac.Sum(nil)
	n := binary.BigEndian.Uint32(sum[sum[len(sum)-1]&0xf:]) & 0x7fff_ffff
	return fmt.Sprintf("%0*d", codeDigits, n%1_000_000)
}

// NewRecoveryCodes returns recovery codes, each of which can be used once instead of a one-time code, and their hashes for the state.
func NewRecoveryCodes() (codes []string, hashes [][sha256.Size]byte) {
	for range recoveryCodes {
		text := strings.ToLower(rand.Text()[:recoveryCharacter])
		codes = append(codes, text[:4]+"-"+text[4:8]+"-"+text[8:12]+"-"+text[12:])
		hashes = append(hashes, sha256.Sum256([]byte(text)))
	}
	return codes, hashes
}

// Typed returns the one-time code that a user typed. Any text other than six digits is taken for a recovery code, and its hash is returned.
func Typed(text string) (code string, recovery [sha256.Size]byte) {
	text = strings.ToLower(strings.Map(func(r rune) rune {
		if r == ' ' || r == '-' {
			return -1
		}
		return r
	}, text))
	if len(text) == codeDigits && strings.Trim(text, "0123456789") == "" {
		return text, recovery
	}
	return "", sha256.Sum256([]byte(text))
}
