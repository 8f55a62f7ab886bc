// Package customers has what feature/customer, which serves the customers' pages, shares with other features: the signed links, which
// feature/notify puts into messages, and the customers' statements that they have fixed something, on which feature/response acts.
package customers

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/sealed"
)

// Fleet is the id of the only Site and the only Key.
const Fleet = language.SiteID

// PagePath precedes the signed part of a link.
const PagePath = "/c/"

// Site has the settings of the customers' pages.
type Site struct {
	URL       string `json:"url" maxLength:"200" example:"https://status.example.net" doc:"Where customers reach the listener customer.listen"`
	Name      string `json:"name" maxLength:"100" example:"Example Hosting" doc:"The hoster's name, as customers know it"`
	Contact   string `json:"contact,omitempty" maxLength:"200" example:"support@example.net" doc:"How customers reach the staff"`
	ValidDays int    `json:"valid_days,omitempty" minimum:"1" maximum:"90" default:"14" doc:"How long a signed URL works"`
	TimeZone  string `json:"time_zone,omitempty" maxLength:"64" example:"Europe/Berlin" doc:"Zone of the times for customers; UTC if empty"`
	Language  string `json:"language,omitempty" maxLength:"35" example:"de" doc:"For accounts that have no language; English if empty"`
	PayURL    string `json:"pay_url,omitempty" maxLength:"500" doc:"Where customers pay; {account} stands for the account's id"`
}

// Key signs links. Every node can check a link, but only voters can make one.
type Key struct {
	Public []byte `json:"public"`
	Sealed []byte `json:"sealed"` // the seed of the private key
}

var signingKind = sealed.Declare(sealed.Kind{
	Name: KindKey.Name(), Title: "key that signs customers' URLs",
	Find: sealed.In(KindKey, func(k *Key) []byte { return k.Sealed }),
	Replace: func(seal func(id string, secret []byte) ([]byte, error)) (fsm.Op, error) {
		key, err := newKey(seal)
		return KindKey.Put(Fleet, key, nil), err
	},
})

// NewKey returns a random key.
func NewKey(secrets feature.Secrets) (Key, error) {
	return newKey(func(id string, secret []byte) ([]byte, error) { return secrets.Seal(signingKind, id, secret) })
}

func newKey(seal func(id string, secret []byte) ([]byte, error)) (Key, error) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return Key{}, err
	}
	seed, err := seal(Fleet, private.Seed())
	return Key{Public: public, Sealed: seed}, err
}

// AccountID returns the id of an object about an account, whose own id can have any characters.
func AccountID(account string) string {
	sum := sha256.Sum256([]byte(account))
	return hex.EncodeToString(sum[:16])
}

// Link leads to the page of one account.
type Link struct {
	URL       string    `json:"url" doc:"Whoever has it sees the page of the account"`
	ExpiresAt time.Time `json:"expires_at"`
}

// ErrNoSite says that the fleet has no pages for customers.
var ErrNoSite = errors.New(`the fleet has no pages for customers yet; see "palisade account site"`)

// The signed part of a link has the time when it was made, in milliseconds; the days for which it works; the account; and the signature.
const headBytes = 8 + 1

// NewLink returns a link for an account. It works only on a voter.
func NewLink(view *fsm.View, secrets feature.Secrets, account string, now time.Time) (Link, error) {
	site, _ := KindSite.Get(view, Fleet)
	key, made := KindKey.Get(view, Fleet)
	if site.URL == "" || !made {
		return Link{}, ErrNoSite
	}
	seed, err := secrets.Open(signingKind, Fleet, key.Sealed)
	if err != nil {
		return Link{}, fmt.Errorf("open the key that signs URLs: %w", err)
	}
	if revoked, _ := shared.Revocations.Get(view, AccountID(account)); !now.After(revoked.Until.Add(time.Millisecond)) {
		now = revoked.Until.Add(time.Millisecond) // the node that revoked may have a faster clock
	}
	signed := append(binary.BigEndian.AppendUint64(nil, uint64(now.UnixMilli())), byte(site.ValidDays))
	signed = append(signed, account...)
	signed = append(signed, ed25519.Sign(ed25519.NewKeyFromSeed(seed), signed)...)
	_, end := times(signed)
	return Link{URL: site.URL + PagePath + base64.RawURLEncoding.EncodeToString(signed), ExpiresAt: end}, nil
}

// AccountOf returns the account for which the signed part of a link was made. ok is false if it is forged, has expired or was revoked.
func AccountOf(view *fsm.View, part string, now time.Time) (account string, ok bool) {
	key, _ := KindKey.Get(view, Fleet)
	data, err := base64.RawURLEncoding.DecodeString(part)
	if err != nil || len(data) <= headBytes+ed25519.SignatureSize || len(key.Public) != ed25519.PublicKeySize {
		return "", false
	}
	signed, signature := data[:len(data)-ed25519.SignatureSize], data[len(data)-ed25519.SignatureSize:]
	if !ed25519.Verify(key.Public, signed, signature) {
		return "", false
	}
	account = string(signed[headBytes:])
	made, end := times(signed)
	if revoked, _ := shared.Revocations.Get(view, AccountID(account)); !made.After(revoked.Until) || !now.Before(end) {
		return "", false
	}
	return account, true
}

func times(signed []byte) (made, end time.Time) {
	made = time.UnixMilli(int64(binary.BigEndian.Uint64(signed))).UTC()
	return made, made.AddDate(0, 0, int(signed[headBytes-1]))
}
