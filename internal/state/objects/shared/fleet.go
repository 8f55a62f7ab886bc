package shared

import (
	"time"

	"github.com/palisade/palisade/internal/state/objects"
)

// Upgrades is the kind of the objects that describe upgrades of the fleet. There is at most one object for each of the ids below.
var Upgrades = objects.Declare(objects.Spec[Upgrade]{Name: "upgrade"})

// The ids of the objects in Upgrades. Each object uses only some fields of Upgrade.
const (
	// UpgradeTimerID stores FinishAfter, if an administrator has set it.
	UpgradeTimerID = "timer"
	// UpgradeReadyID stores Format and Since once all nodes run the new version. It is deleted when the upgrade is final, or when a node is
	// downgraded.
	UpgradeReadyID = "ready"
	// UpgradeFirstKindsID stores Index for a fleet that was raised from a format before 6; see floor.HasFirstKinds.
	UpgradeFirstKindsID = "first-kinds"
)

// Upgrade is the value of an object in Upgrades.
type Upgrade struct {
	// FinishAfter is how long all nodes must have run the new version before the upgrade becomes final automatically.
	FinishAfter string `json:"finish_after,omitempty"`
	// Format is the new data format, and Since is the time from which all nodes can read it.
	Format uint32    `json:"format,omitempty"`
	Since  time.Time `json:"since,omitzero"`
	// Index is the last log index of the old format. Objects up to it know only the kinds of incidents from before format 6.
	Index uint64 `json:"index,omitempty"`
}

// BillingRate limits how many accounts one billing system may block in an hour.
type BillingRate struct {
	AccountsPerHour int `json:"accounts_per_hour"`
}

// BillingRates has at most one object. feature/billing writes it.
var BillingRates = objects.Declare(objects.Spec[BillingRate]{Name: "billing"})
