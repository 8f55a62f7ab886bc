package shared

import (
	"time"

	"github.com/palisade/palisade/internal/state/objects"
)

// Upgrades holds what the fleet stores about its upgrades: at most three objects, with the ids below.
var Upgrades = objects.Declare(objects.Spec[Upgrade]{Name: "upgrade"})

const (
	// UpgradeTimerID is the administrator's setting for finishing upgrades automatically. It is missing until one is set.
	UpgradeTimerID = "timer"
	// UpgradeReadyID exists from the time when all nodes have the new version until the upgrade is final, or a node is downgraded.
	UpgradeReadyID = "ready"
	// UpgradeFirstKindsID marks the objects that were written before format 6 added more kinds of incidents; see package floor.
	UpgradeFirstKindsID = "first-kinds"
)

// Upgrade is the value of an object in Upgrades. The object's id decides which fields are set.
type Upgrade struct {
	// FinishAfter is how long an upgrade waits before it becomes final by itself. Set for UpgradeTimerID.
	FinishAfter string `json:"finish_after,omitempty"`
	// Format is the new data format, and Since is the time from which all nodes can read it. Set for UpgradeReadyID.
	Format uint32    `json:"format,omitempty"`
	Since  time.Time `json:"since,omitzero"`
	// Index is the last log index before the new kinds of incidents. Set for UpgradeFirstKindsID.
	Index uint64 `json:"index,omitempty"`
}

// BillingRate limits how many accounts one billing system may block in an hour.
type BillingRate struct {
	AccountsPerHour int `json:"accounts_per_hour"`
}

// BillingRates has at most one object. feature/billing writes it.
var BillingRates = objects.Declare(objects.Spec[BillingRate]{Name: "billing"})
