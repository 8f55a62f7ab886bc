package webhook

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"strings"
)

// secretPrefix begins the secrets of webhooks. The signature, its headers and the form of the secret are those of
// https://www.standardwebhooks.com, for which there are libraries in many languages.
const secretPrefix = "whsec_"

// Key returns the key in the secret of a webhook.
func Key(secret string) ([]byte, error) {
	const minBytes, maxBytes = 24, 64
	text, ok := strings.CutPrefix(secret, secretPrefix)
	key, err := base64.StdEncoding.DecodeString(text)
	if !ok || err != nil || len(key) < minBytes || len(key) > maxBytes {
		return nil, errors.New("want " + secretPrefix + " and 24 to 64 random bytes in base64, for example from: echo " + secretPrefix +
			"$(openssl rand -base64 32)")
	}
	return key, nil
}

// Signature returns the signature of a webhook, in base64.
func Signature(key []byte, id, at string, document []byte) string {
	h := hmac.New(sha256.New, key)
	_, _ = h.Write([]byte(id + "." + at + ".")) // never fails
	_, _ = h.Write(document)
	return base64.StdEncoding.EncodeToString(h.Sum(nil))
}
