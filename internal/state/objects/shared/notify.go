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
	Name: "notify-recipient",
	Formats: []objects.Format[Recipient]{
		{Since: 6, Uses: func(r *Recipient) bool { return r.Channel == "chat" }, Lost: "chats"},
		{Since: 13, Uses: func(r *Recipient) bool { return r.Account != "" }}, // an older leader would send it everybody's events
	},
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
	Name:    "notify-rule",
	Formats: []objects.Format[NotifyRule]{{Since: 6, Uses: func(r *NotifyRule) bool { return r.Days != "" }, Lost: "the days of rules"}},
	Access:  objects.Access{Private: true},
})
