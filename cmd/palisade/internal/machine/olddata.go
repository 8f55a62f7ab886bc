package machine

import (
	"github.com/palisade/palisade/internal/node/backup"
	"github.com/palisade/palisade/internal/state/sharedconfig"
)

// configDifferences compares a node's config with that of the fleet in a backup. Backups from before nodes reported their config have no
// keys, and those from before format 17 lack some sections.
func configDifferences(own sharedconfig.Keys, content *backup.Content) []string {
	view := content.Store.View()
	fleet := sharedconfig.OfFleet(view)
	if len(fleet) == 0 {
		return nil
	}
	return own.ComparedIn(view.Format()).Differences(fleet)
}
