package config

import "github.com/palisade/palisade/internal/state/objects"

// lastApplied says what an entry was after the last apply that named it.
type lastApplied struct {
	Section string            `json:"section"`
	Name    string            `json:"name"`
	Hashes  map[string]string `json:"hashes"` // see entry.hashes
}

// run summarizes the last apply that has written anything.
type run struct {
	Index   uint64 `json:"index,omitempty"` // of the state with which the file was compared
	Plan    string `json:"plan,omitempty"`
	Changes int    `json:"changes,omitempty"`
}

const runID = "fleet"

var (
	// kindApplied is private, because a phone number can be guessed from its hash.
	kindApplied = objects.Declare(objects.Spec[lastApplied]{Name: "config-entry", Limit: 20_000, Access: objects.Access{Private: true}})
	// kindRun has one object. Each apply changes it conditionally, so that only one of two simultaneous applies commits.
	kindRun = objects.Declare(objects.Spec[run]{Name: "config-run"})
	// kindBlockName has the names of standing blocks as its ids.
	kindBlockName = objects.Declare(objects.Spec[blockRule]{Name: "config-block"})

	sectionBlocks = objects.Configure(objects.Section{
		Name: "blocks", Order: 40, Put: "add-block", Delete: "lift-block", Entries: blockEntries,
		Ignored: []string{"starts_at", "ends_at", "duration", "confirm_within", "while_held", "upstream"},
	})
)
