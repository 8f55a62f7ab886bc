package upgrade

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/util/text"
)

// lost describes what would stop working if all nodes went back to the release with the fleet's present format.
func lost(view *fsm.View) (lines []string) {
	const named = 5
	for kind := range objects.Kinds() {
		for _, format := range kind.Formats {
			if format.Lost == "" || format.Since <= view.Format() {
				continue
			}
			var ids []string
			for o := range kind.Objects(view) {
				if format.Uses(o) {
					ids = append(ids, o.ID)
				}
			}
			if len(ids) > 0 {
				lines = append(lines, format.Lost+": "+text.FirstFew(ids, named, ", "))
			}
		}
	}
	slices.Sort(lines)
	return lines
}
