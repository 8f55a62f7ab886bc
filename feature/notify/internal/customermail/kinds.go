// Package customermail decides which mails customers get, and writes their texts. feature/notify queues and sends them; its DESIGN.md has
// the reasons.
package customermail

import (
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

const settingsID = "fleet"

// kindRecord remembers what each customer knows. Its ids come from notice.id.
var kindRecord = objects.Declare(objects.Spec[record]{
	Name: "customer-notice", Feature: "notify", Limit: 50_000, Access: objects.Access{Private: true},
})

// start says when the mails were turned on. Later changes of the settings do not move it.
type start struct {
	Index uint64    `json:"index"`
	At    time.Time `json:"at"`
}

var kindStart = objects.Declare(objects.Spec[start]{Name: "customer-mail-start", Feature: "notify", Limit: 1})

var _ = objects.Configure(objects.Section{
	Name: "customer_mail", Order: 95, Kind: &shared.CustomerMails.Info, Only: settingsID,
	Put: "put-customer-mail", Delete: "delete-customer-mail",
})

// Settings returns the settings, and whether customers are mailed at all.
func Settings(view *fsm.View) (settings shared.CustomerMail, on bool) {
	return shared.CustomerMails.Get(view, settingsID)
}

// InUse reports whether a Planner has anything to do.
func InUse(view *fsm.View) bool {
	return shared.CustomerMails.Count(view)+kindStart.Count(view)+kindRecord.Count(view) > 0
}
