package migrate

import (
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// Moves has the last move of each VM, by the id of the VM.
var Moves = objects.Extend[Move](shared.Moves)
