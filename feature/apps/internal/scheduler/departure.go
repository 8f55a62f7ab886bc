package scheduler

import (
	"context"
	"fmt"
	"slices"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// AskDepartures asks the leader what each leaving host waits for.
const AskDepartures fsm.Question[struct{}, map[string][]string] = "app_departures"

// AnswerDepartures answers AskDepartures.
func (p *Scheduler) AnswerDepartures(context.Context, struct{}) *map[string][]string {
	if s := p.last.Load(); s != nil {
		return &s.departures
	}
	return nil
}

// DepartureProblem names the hosts that can't leave without the help of staff.
func (p *Scheduler) DepartureProblem() string {
	if s := p.last.Load(); s != nil {
		return text.FirstFew(s.stuckHosts, 3, "; ")
	}
	return ""
}

// OldHostProblem names the hosts that must be upgraded.
func (p *Scheduler) OldHostProblem() string {
	if s := p.last.Load(); s != nil && len(s.oldHosts) > 0 {
		return "these hosts run a version before " + hostapi.MinRelease + ", and get no new apps: " + text.FirstFew(s.oldHosts, 3, ", ")
	}
	return ""
}

func (p *plan) summarizeDeparture(h *state.Host, s *summary) {
	if h.State != state.Leaving {
		return
	}
	for _, place := range p.OnHost[h.ID] {
		reason, stuck := p.departureBlocker(place)
		s.departures[h.ID] = append(s.departures[h.ID], reason)
		if stuck {
			s.stuckHosts = append(s.stuckHosts, fmt.Sprintf("the app host %s (%s) can't leave, because %s", h.Name, h.ID, reason))
		}
	}
	slices.Sort(s.departures[h.ID])
	s.departures[h.ID] = slices.Compact(s.departures[h.ID])
}

// departureBlocker says why a replica is still on a leaving app host, and whether staff must act before it can move.
func (p *plan) departureBlocker(place *state.Placement) (reason string, stuck bool) {
	volume, kept := "the volume of "+place.App, p.Kept[place.ID]
	switch {
	case place.Volume == 0:
		return fmt.Sprintf("%s waits for a replacement or is stopping, for %.0f minutes at most", place.App, leavePatience.Minutes()), false
	case p.Lost(place.Host):
		return volume + " can't move while this machine is unreachable", true
	case p.unmovable[place.ID] != "":
		return volume + " can't move: " + p.unmovable[place.ID], true
	case kept != nil && kept.Last.Fault != "":
		return volume + " could not be sent to the fleet: " + kept.Last.Fault, true
	}
	return volume + " is being moved", false
}
