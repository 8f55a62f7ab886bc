package shared

import "github.com/palisade/palisade/internal/state/objects"

// Recipient is a person or a system that gets notifications.
type Recipient struct {
	Channel string `json:"channel"`
	Address string `json:"address"`
	Account string `json:"account,omitempty"` // set if the recipient gets only events of this account
}

// Recipients are written by feature/notify.
var Recipients = objects.Declare(objects.Spec[Recipient]{
	Name:   "notify-recipient",
	Access: objects.Access{Private: true},
})

// NotifyRule says who is notified of events.
type NotifyRule struct {
	Events     []string `json:"events"`
	Recipients []string `json:"recipients"`
	Owners     []string `json:"owners,omitempty"` // the accounts whose events it selects
	Days       string   `json:"days,omitempty"`
}

// NotifyRules are written by feature/notify.
var NotifyRules = objects.Declare(objects.Spec[NotifyRule]{
	Name:   "notify-rule",
	Access: objects.Access{Private: true},
})
