package sharedconfig

import (
	"maps"

	"github.com/palisade/palisade/internal/state/objects"
)

// fleetID is the id of the only object in agreed.
const fleetID = "fleet"

type record struct {
	Keys Keys `json:"keys"`
	// Later has a node's keys that the release with format 16 does not publish. Its leader must not see them.
	Later Keys `json:"later,omitempty"`
}

func recordOf(all Keys) record {
	r := record{Keys: all.ComparedIn(format), Later: maps.Clone(all)}
	maps.DeleteFunc(r.Later, func(key, _ string) bool { return !addedInFormat17(key) })
	return r
}

func (r record) all() Keys {
	all := Keys{}
	maps.Copy(all, r.Keys)
	maps.Copy(all, r.Later)
	return all
}

var (
	// published has the keys of each node that has ever set one. A key that was removed from the file stays, with an empty value.
	published = objects.Declare(objects.Spec[record]{Name: "node-config", Access: objects.Access{Private: true}})
	// agreed has, for each key, the last value that all nodes had.
	agreed = objects.Declare(objects.Spec[record]{Name: "fleet-config", Access: objects.Access{Private: true}})
)

// Kinds returns the kinds of objects on which the results of this package depend.
func Kinds() []string { return []string{published.Name(), agreed.Name()} }
