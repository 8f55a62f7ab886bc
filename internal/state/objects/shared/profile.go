package shared

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

// Profile says who is behind an account. Customers write these fields, so they are untrusted text and personal data.
type Profile struct {
	Account  string `json:"account"`
	Name     string `json:"name,omitempty"`
	Email    string `json:"email,omitempty"`    // a bare address
	Language string `json:"language,omitempty"` // a tag in lower case, such as de or pt-br
}

// Profiles have ids from ProfileID. feature/profiles writes them. Their events and audit records lack the values.
var Profiles = objects.Declare(objects.Spec[Profile]{
	Name:  fsm.ObjectProfile,
	Limit: 50_000,
	Owner: func(_ string, p *Profile) objects.Owner { return objects.Owner{Account: p.Account} },
	Restore: &objects.Restore[Profile]{
		Title: func(_ string, _ *Profile, o objects.Owner) string { return "the contact data of " + o.String() },
		Rules: objects.RestoreRules{Compared: []string{"name", "email", "language", "set_by_staff"}},
	},
})

// ProfileID returns the id of an account's profile. The account's own id can have any characters.
func ProfileID(account string) string {
	sum := sha256.Sum256([]byte(account))
	return hex.EncodeToString(sum[:16])
}

// ProfileOf returns an account's profile, which is empty if it has none.
func ProfileOf(view *fsm.View, account string) Profile {
	profile, _ := Profiles.Get(view, ProfileID(account))
	return profile
}

// AccountsNamed returns the accounts whose whole name is a text, in any case. With byEmail, a whole e-mail address counts, too. It is for
// searches, and must never select a target.
func AccountsNamed(view *fsm.View, name string, byEmail bool) (accounts []string) {
	if name == "" {
		return nil
	}
	for _, p := range Profiles.All(view) {
		if strings.EqualFold(p.Name, name) || byEmail && strings.EqualFold(p.Email, name) {
			accounts = append(accounts, p.Account)
		}
	}
	return accounts
}
