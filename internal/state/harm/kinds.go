package harm

import "github.com/palisade/palisade/internal/state/objects"

// Stored is a Harm in the replicated state.
type Stored struct {
	Harm
	// Dismissed hides the harm. The record stays for a while, so that whoever finds the harm again does not record it again.
	Dismissed bool `json:"dismissed,omitempty"`
}

const (
	maxRecords = 2_000
	// reserved is the room for records that say how many others did not fit.
	reserved = 100
)

// Records is the kind of the stored records.
var Records = objects.Declare(objects.Spec[Stored]{
	Name: "harm", Limit: maxRecords + reserved,
})
