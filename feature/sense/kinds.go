package sense

import (
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

var (
	kindCeilings = objects.Extend[Ceilings](shared.ThresholdSets)
	kindRecord   = objects.Extend[Record](shared.Incidents)
)
