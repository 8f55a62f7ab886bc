package response

import "github.com/palisade/palisade/internal/state/incident"

// estimateSustained returns Sustained for an incident that has ended, and was stored before incidents had that field.
func estimateSustained(found *incident.Incident) int {
	return max(0, int(found.Ended.Sub(found.Began).Seconds()))
}
