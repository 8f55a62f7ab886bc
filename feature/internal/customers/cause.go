package customers

import (
	"math"
	"slices"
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

// Covers reports whether block a stops all packets that block b stops. Both must apply to the same VM.
func Covers(a, b *fsm.Block) bool {
	switch {
	case a.Direction != fsm.Both && a.Direction != b.Direction, a.NewOnly && !b.NewOnly:
		return false
	case a.Kind.CutsOff():
		return true
	case a.Kind != b.Kind || a.Rate != b.Rate, a.PublicOnly && !b.PublicOnly:
		return false
	}
	for _, p := range b.Ports {
		within := func(q fsm.PortRange) bool {
			return q.Protocol == p.Protocol && q.First <= p.First && lastPort(p) <= lastPort(q)
		}
		if !slices.ContainsFunc(a.Ports, within) {
			return false
		}
	}
	return true
}

// Overlap reports whether one of two blocks on a VM would keep up a part of the other's effect.
func Overlap(a, b *fsm.Block) bool {
	if a.Direction != fsm.Both && b.Direction != fsm.Both && a.Direction != b.Direction {
		return false
	}
	if a.Kind != fsm.Ports || b.Kind != fsm.Ports {
		return a.Kind == b.Kind || a.Kind.CutsOff() || b.Kind.CutsOff()
	}
	for _, p := range a.Ports {
		for _, q := range b.Ports {
			if p.Protocol == q.Protocol && p.First <= lastPort(q) && q.First <= lastPort(p) {
				return true
			}
		}
	}
	return false
}

func lastPort(p fsm.PortRange) uint16 {
	if p.Last == 0 { // the whole protocol
		return math.MaxUint16
	}
	return p.Last
}
