package quota

import (
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

var _ = objects.Configure(objects.Section{
	Name: "traffic_counting", Order: 1, Kind: &shared.CountingSetting.Info, Only: "fleet", Put: "put-traffic-counting",
})
