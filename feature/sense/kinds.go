package sense

import (
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

var (
	kindThresholds = objects.Extend[Thresholds](shared.ThresholdSets)
	kindRecord     = objects.Extend[Record](shared.Incidents)
)
