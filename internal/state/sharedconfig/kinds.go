package sharedconfig

import (
	"github.com/palisade/palisade/internal/state/objects"
)

// fleetID is the id of the only object in agreed.
const fleetID = "fleet"

type record struct {
	Keys Keys `json:"keys"`
	// Later is only read; see all.
	Later Keys `json:"later,omitempty"`
}

var (
	// published has the keys of each node that has ever set one. A key that was removed from the file stays, with an empty value.
	published = objects.Declare(objects.Spec[record]{Name: "node-config", Access: objects.Access{Private: true}})
	// agreed has, for each key, the last value that all nodes had.
	agreed = objects.Declare(objects.Spec[record]{Name: "fleet-config", Access: objects.Access{Private: true}})
)

// Kinds returns the kinds of objects on which the results of this package depend.
func Kinds() []string { return []string{published.Name(), agreed.Name()} }
