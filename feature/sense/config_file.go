package sense

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

var (
	_ = objects.Configure(objects.Section{
		Name: "thresholds", Order: 50, Kind: &kindThresholds.Info, Put: "put-ceilings", Delete: objects.DeleteDirectly, Merges: true,
		Canonical: objects.PrefixAfter(ofPrefix),
	})
	_ = objects.Configure(objects.Section{
		Name: "ignored_destinations", Order: 51, Put: "put-ignored-destination", Delete: "delete-ignored-destination",
		Ignored: []string{"destination"}, Canonical: objects.PrefixAfter(""), Entries: ignoredEntries,
	})
)

func ignoredEntries(view *fsm.View) map[string]objects.Entry {
	entries := map[string]objects.Entry{}
	for _, d := range allIgnored(view) {
		slices.Sort(d.Kinds)
		entries[d.Destination] = objects.Entry{Value: ignoredDestination{Kinds: slices.Compact(d.Kinds), Note: d.Note}}
	}
	return entries
}
