package successor

import "github.com/palisade/palisade/internal/state/objects"

var _ = objects.Configure(objects.Section{
	Name: "successors", Order: 1, Kind: &kindFollow.Info, Only: ofFleet, Put: "put-successors",
})
