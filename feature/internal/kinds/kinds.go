// Package kinds says which kinds of incidents a stored setting for "all kinds" means: those that existed when it was stored. So an upgrade
// that adds a kind does not make a policy or a notification rule act on incidents that its author has never heard of.
package kinds

import (
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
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

// secondFormat is the command format of the release with the second generation.
const secondFormat = 6

// markID is the id of the object that says where the first generation ends; see shared.Upgrade.Index.
const markID = "first-kinds"

// Of returns the generation of an object. stored is the one in its data. The first two generations did not store it, so their objects are
// told apart by the format that the fleet had when they were written.
func Of(view *fsm.View, o *fsm.Object, stored int) int {
	if stored > 0 {
		return stored
	}
	if end, _ := shared.Upgrades.Get(view, markID); view.Format() < secondFormat || o.Revision <= end.Index {
		return 1
	}
	return 2
}

// BeforeFinish returns the op that must be committed before an upgrade becomes final, so that Of stays correct; nil if none is needed.
func BeforeFinish(view *fsm.View) fsm.Op {
	op := shared.Upgrades.Put(markID, shared.Upgrade{Index: view.Index()}, nil)
	if view.Format() >= secondFormat || view.Readable(op) != nil {
		return nil
	}
	return op
}
