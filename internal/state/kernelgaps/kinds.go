package kernelgaps

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

type gaps struct {
	Kinds []fsm.Kind `json:"kinds"`
}

// published has an object with the id of each node that lacks something.
var published = objects.Declare(objects.Spec[gaps]{Name: "kernel-gaps"})
