package backups

import (
	"cmp"
	"time"

	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/overview"
)

// scheduleID is the id of the only object in shared.BackupSchedules, and in requests.
const scheduleID = "fleet"

// result is what a voter records about its backups.
type result struct {
	overview.NodeBackup
	// Destination is the value of plan.destination with which the backup was made.
	Destination string `json:"destination,omitempty"`
	// LacksCopies says how many copies of volumes the backup lacks, and why; "" if it has all.
	LacksCopies string `json:"lacks_copies,omitempty"`
}

// fault returns why the voter's last attempt failed, or why its backup can't restore all volumes; "" if neither is so. Unlike an error, the
// latter causes no retry: repeated partial backups would displace the older ones.
func (r *result) fault() string { return cmp.Or(r.Error, r.LacksCopies) }

// results has an object with the id of each voter, and of former voters that are down.
var results = objects.Declare(objects.Spec[result]{Name: "backup-result", Feature: "backups", Limit: 100})

// request is an admin's latest request for a backup outside the schedule.
type request struct {
	At time.Time `json:"at"`
}

var requests = objects.Declare(objects.Spec[request]{
	Name: "backup-request", Feature: "backups", Limit: 1, Formats: []objects.Format[request]{{Since: 20}},
})
