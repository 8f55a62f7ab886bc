package customers

import (
	"net/mail"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/objects/shared"
)

// WritesFrom reports whether an e-mail address is a contact of an account: a rule that names the account sends messages to it. The address
// may have a display name. It works on every node. Senders can be forged, so the result must not grant any right.
func WritesFrom(view *fsm.View, account, address string) bool {
	for _, r := range shared.NotifyRules.All(view) {
		if !slices.Contains(r.Owners, account) {
			continue
		}
		for _, id := range r.Recipients {
			to, _ := shared.Recipients.Get(view, id)
			if to.Channel == "email" && strings.EqualFold(mailbox(to.Address), mailbox(address)) {
				return true
			}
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
