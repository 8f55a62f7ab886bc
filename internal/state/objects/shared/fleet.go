package shared

import (
	"time"

	"github.com/palisade/palisade/internal/state/objects"
)

// UpgradeName is the name of Upgrades.
const UpgradeName = "upgrade"

// Upgrade has the fields of three objects. Each of them uses only its own.
type Upgrade struct {
	// FinishAfter is the setting that says when an upgrade becomes final by itself.
	FinishAfter string `json:"finish_after,omitempty"`
	// Format is a command format that all nodes can read, and Since is the time from which they can.
	Format uint32    `json:"format,omitempty"`
	Since  time.Time `json:"since,omitzero"`
	// Index is the log index up to which the fleet had only the first generation of kinds of incidents.
	Index uint64 `json:"index,omitempty"`
}

// Upgrades are written by feature/upgrade.
var Upgrades = objects.Declare(objects.Spec[Upgrade]{Name: UpgradeName})

// BillingRate limits how many accounts one billing system may block in an hour.
type BillingRate struct {
	AccountsPerHour int `json:"accounts_per_hour"`
}

// BillingRates has at most one object. feature/billing writes it.
var BillingRates = objects.Declare(objects.Spec[BillingRate]{Name: "billing"})
