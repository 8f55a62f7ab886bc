package backups

import (
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

var _ = objects.Configure(objects.Section{
	Name: "backups", Order: 90, Kind: &shared.BackupSchedules.Info, Only: scheduleID,
	Put: "put-backup-schedule", Delete: "delete-backup-schedule",
})
