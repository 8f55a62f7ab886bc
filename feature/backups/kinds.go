package backups

import (
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/overview"
)

// scheduleID is the id of the only object in shared.BackupSchedules.
const scheduleID = "fleet"

// result is what a voter records about its backups.
type result struct {
	overview.NodeBackup
	// Destination is the value of plan.destination with which the backup was made.
	Destination string `json:"destination,omitempty"`
}

// results has an object with the id of each voter, and of former voters that are down.
var results = objects.Declare(objects.Spec[result]{Name: "backup-result", Feature: "backups", Limit: 100})
