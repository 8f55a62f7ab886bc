package kinds

import (
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/floor"
)

// Of returns the generation of an object. stored is the one in its data. Objects have it since format 7. Those of the first two
// generations are told apart by the format that the fleet had when they were written.
func Of(view *fsm.View, o *fsm.Object, stored int) int {
	switch {
	case stored > 0:
		return stored
	case floor.HasFirstKinds(view, o):
		return 1
	}
	return 2
}
