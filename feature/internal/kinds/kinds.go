// Package kinds says which kinds of incidents a stored setting for "all kinds" means: those that existed when it was stored. So an upgrade
// that adds a kind does not make a policy or a notification rule act on incidents that its author has never heard of.
package kinds

import (
	"slices"

	"github.com/palisade/palisade/internal/state/incident"
)

// generations has the kinds that each release has added. A release that adds kinds appends a line.
func generations() [][]string {
	return [][]string{
		{
			"reflection", "syn_flood", "fragments", "icmp_flood", "udp_flood", "flood_in", "mail", "guessing", "reflection_out", "syn_flood_out",
			"scan", "fragments_out", "icmp_flood_out", "udp_flood_out", "flood_out",
		},
		{"volume_in", "volume_out", incident.TrafficDay, incident.TrafficMonth},
		{
			incident.Spread, incident.QuotaNear, incident.QuotaUsed, "report_guessing", "report_mail", "report_scan", "report_flood",
			"report_phishing", "report_malware", "report_copyright", "report_child_abuse", "report_other",
		},
	}
}

// Present returns the generation of this build, which new settings store.
func Present() int { return len(generations()) }

// Later returns the kinds that were added after a generation.
func Later(generation int) []string {
	return slices.Concat(generations()[min(generation, Present()):]...)
}

// Known reports whether a kind existed in a generation.
func Known(generation int, kind string) bool {
	return slices.Contains(slices.Concat(generations()[:min(generation, Present())]...), kind)
}
