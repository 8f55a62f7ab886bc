package report

import "github.com/palisade/palisade/internal/state/objects"

var _ = objects.Configure(objects.Section{
	Name: "reports", Order: 1, Kind: &kindSettings.Info, Only: settingsID, Put: "patch-report-settings",
})
