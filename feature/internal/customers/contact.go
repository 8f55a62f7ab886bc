package customers

import (
	"net/mail"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
)

// Kinds of the objects in which feature/notify stores who gets which messages.
const (
	KindRecipient = "notify-recipient"
	KindRule      = "notify-rule"
)

// WritesFrom reports whether an e-mail address is a contact of an account: a rule that names the account sends messages to it. The address
// may have a display name. It works on every node. Senders can be forged, so the result must not grant any right.
func WritesFrom(view *fsm.View, account, address string) bool {
	type rule struct {
		Owners     []string `json:"owners"`
		Recipients []string `json:"recipients"`
	}
	type recipient struct {
		Channel string `json:"channel"`
		Address string `json:"address"`
	}
	for _, r := range feature.Objects[rule](view, KindRule) {
		if !slices.Contains(r.Owners, account) {
			continue
		}
		for _, id := range r.Recipients {
			to, _ := feature.GetObject[recipient](view, KindRecipient, id)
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
