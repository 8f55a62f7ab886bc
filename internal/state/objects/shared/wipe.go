package shared

import "github.com/palisade/palisade/internal/state/objects"

// Wipes has the ids of the retired nodes that have reported the deletion of their keys and data.
var Wipes = objects.Declare(objects.Spec[struct{}]{Name: "node-wipe"})
