package upstream

import "github.com/palisade/palisade/internal/state/objects"

var _ = objects.Configure(objects.Section{
	Name: "upstream", Order: 1, Kind: &kindLimit.Info, Only: ofFleet, Put: "put-upstream",
})
