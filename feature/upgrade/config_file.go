package upgrade

import (
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

var _ = objects.Configure(objects.Section{
	Name: "upgrade", Order: 1, Kind: &shared.Upgrades.Info, Only: shared.UpgradeTimerID, Put: "put-upgrade",
})
