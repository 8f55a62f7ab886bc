package customers

import (
	"net/mail"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// WritesFrom reports whether an e-mail address is a contact of an account: its recipient belongs to the account, or belongs to none and
// is in a rule that names the account. The address may have a display name. It works on every node. Senders can be forged, so the result
// must not grant any right.
func WritesFrom(view *fsm.View, account, address string) bool {
	var inRules []string
	for _, r := range shared.NotifyRules.All(view) {
		if slices.Contains(r.Owners, account) {
			inRules = append(inRules, r.Recipients...)
		}
	}
	for o, to := range shared.Recipients.All(view) {
		isContact := to.Account == account
		if to.Account == "" {
			isContact = slices.Contains(inRules, o.ID)
		}
		if isContact && to.Channel == "email" && strings.EqualFold(mailbox(to.Address), mailbox(address)) {
			return true
		}
	}
	return false
}

func mailbox(address string) string {
	if parsed, err := mail.ParseAddress(address); err == nil {
		return parsed.Address
	}
	return address
}
