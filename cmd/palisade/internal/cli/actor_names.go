package cli

import (
	"slices"
	"strings"

	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/util/console"
)

// NameActors formats an actor, or a message that may name actors, for a table cell. On a terminal it writes unix:0 as root.
// Piped output keeps unix:0.
func NameActors(t console.Terminal, message string) string {
	if language.Interactive(t) {
		message = actors.InText(message)
	}
	return Cell(message)
}

// nameActorsIn does the same for a table. It skips the columns with names and notes of users.
func nameActorsIn(head []string, rows [][]string) {
	for i, column := range head {
		if !strings.HasSuffix(column, " BY") && !slices.Contains([]string{"ACTOR", "BY", "PROBLEM", "WHY"}, column) {
			continue
		}
		for _, row := range rows {
			if i < len(row) {
				row[i] = actors.InText(row[i])
			}
		}
	}
}
