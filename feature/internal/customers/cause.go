package customers

import (
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// Cause returns the abuse behind a kind of incident. Measured and reported abuse have the same cause, and so have all outgoing floods.
func Cause(kind string) string {
	if strings.HasSuffix(kind, "_out") {
		return "flood"
	}
	return strings.TrimPrefix(kind, incident.Reported)
}

// IsAbuse reports whether incidents of a kind are about something that the customer has to stop.
func IsAbuse(kind string) bool { return incident.KindOf(kind).FromVM && !incident.IsQuota(kind) }

// IsAutomatic reports whether a block was set without a person's decision. A policy's proposal that staff have accepted is not automatic.
func IsAutomatic(view *fsm.View, b *fsm.Block) bool {
	origin := causes.OriginOf(view, b)
	answer, _ := shared.Responses.Get(view, origin.Incident)
	return causes.IsOfQuota(b) || origin.Policy != "" && answer.By == ""
}
