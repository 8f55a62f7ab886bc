package sense

import (
	"github.com/palisade/palisade/internal/objects"
	"github.com/palisade/palisade/internal/objects/shared"
)

var (
	kindCeilings = objects.Extend[Ceilings](shared.Ceilings)
	kindRecord   = objects.Extend[Record](shared.Incidents)
)
