package shared

import (
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
)

// looksOpen is how long a measured incident is shown as open after its last traffic, to which its end is then dated.
const looksOpen = time.Minute

// The reasons that policies and quotas give their blocks for too much traffic.
const reasonTraffic, reasonQuota = "traffic", "quota"

// ActiveBlocksOf returns the ids of the blocks against an incident that are in force: those of its policy, and those on its VM for which
// IsAgainst is true.
func ActiveBlocksOf(view *fsm.View, id string) (ids []string) {
	response, _ := Responses.Get(view, id)
	for _, id := range response.Blocks {
		if b, known := view.Block(id); known && b.State == fsm.BlockActive {
			ids = append(ids, id)
		}
	}
	i, _ := Incidents.Get(view, id)
	vm, known := view.VM(i.VM)
	if !known {
		return ids
	}
	for _, b := range view.ApplyingTo(vm) {
		if !slices.Contains(ids, b.ID) && IsAgainst(b, &i) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// IsAgainst reports whether a block that applies to an incident's VM was set while the incident lasted, and for a reason that fits it.
func IsAgainst(b *fsm.Block, i *incident.Incident) bool {
	switch {
	case b.Target.List != "", b.CreatedAt.Before(i.Began), i.Ended != nil && b.CreatedAt.Sub(*i.Ended) > looksOpen:
		return false
	case b.Incident != "": // measured and reported abuse of one kind have the same cause
		return strings.TrimPrefix(b.Incident, incident.Reported) == strings.TrimPrefix(i.Kind, incident.Reported)
	case incident.IsQuota(i.Kind):
		return b.Reason == reasonTraffic || b.Reason == reasonQuota
	}
	// The default reason says nothing, so the direction decides.
	unexplained := b.Reason == fsm.ReasonManual
	if incident.KindOf(i.Kind).FromVM {
		return !b.Protects() && (b.Reason == fsm.ReasonAbuse || unexplained && b.Direction != fsm.In)
	}
	return b.Reason == fsm.ReasonAttack || unexplained && b.Direction != fsm.Out
}
