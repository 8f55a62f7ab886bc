package placement

import (
	"cmp"
	"fmt"

	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/text"
)

func (p *plan) summarizeVolume(a *state.App, s *summary) {
	if percent := p.VolumeUse(a).Percent; percent >= state.NearlyFull {
		s.fullVolumes = append(s.fullVolumes, fmt.Sprintf("%s (%d %%)", a.ID, percent))
	}
	if c := p.VolumeOf(a).Copies; c.Overdue(p.Now) {
		s.overdueCopies = append(s.overdueCopies, fmt.Sprintf("%s (%s)", a.ID, cmp.Or(c.Last.Fault, "its host is unreachable, paused or busy")))
	}
}

// FullVolumeProblem names the apps whose volumes are nearly full.
func (p *Placer) FullVolumeProblem() string {
	if s := p.last.Load(); s != nil && len(s.fullVolumes) > 0 {
		return "the volumes of these apps are nearly full: " + text.FirstFew(s.fullVolumes, 3, ", ")
	}
	return ""
}

// OverdueCopyProblem names the apps whose daily copies are overdue.
func (p *Placer) OverdueCopyProblem() string {
	if s := p.last.Load(); s != nil && len(s.overdueCopies) > 0 {
		return "the daily copies of these apps are overdue: " + text.FirstFew(s.overdueCopies, 3, ", ")
	}
	return ""
}
