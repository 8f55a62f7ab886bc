package scheduler

import (
	"cmp"
	"fmt"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

func (p *plan) summarizeVolume(a *state.App, s *summary) {
	if percent := p.VolumeUse(a).Percent; percent >= state.NearlyFull {
		s.fullVolumes = append(s.fullVolumes, fmt.Sprintf("%s (%d %%)", a.ID, percent))
	}
	if c := p.VolumeOf(a).Copies; c.Overdue(p.Now) {
		why := cmp.Or(c.Last.Fault, "it is unhealthy, or its app host is unreachable, paused or busy")
		s.overdueCopies = append(s.overdueCopies, fmt.Sprintf("%s (%s)", a.ID, why))
	}
}

// FullVolumeProblem names the apps whose volumes are nearly full.
func (p *Scheduler) FullVolumeProblem() string {
	if s := p.last.Load(); s != nil && len(s.fullVolumes) > 0 {
		return "the volumes of these apps are nearly full: " + text.FirstFew(s.fullVolumes, 3, ", ")
	}
	return ""
}

// OverdueCopyProblem names the apps whose daily copies are overdue.
func (p *Scheduler) OverdueCopyProblem() string {
	if s := p.last.Load(); s != nil && len(s.overdueCopies) > 0 {
		return "the daily copies of these apps are overdue: " + text.FirstFew(s.overdueCopies, 3, ", ")
	}
	return ""
}

// warnOwners records which volumes are nearly full, so that their accounts are notified. A record stays for at least an hour, so a host
// can fill neither the log nor a mailbox.
func (p *plan) warnOwners(view *fsm.View) {
	const hysteresis = 5 // percent
	kind := customers.KindFullVolume
	for o, warning := range kind.All(view) {
		a := p.Apps[o.ID]
		obsolete := a == nil || a.Tenure != warning.Tenure
		if !obsolete && p.Now.Sub(o.ChangedAt) > time.Hour {
			use := p.VolumeUse(a)
			obsolete = use.Size > 0 && use.Percent < state.NearlyFull-hysteresis
		}
		if obsolete {
			p.ops[o.ID] = append(p.ops[o.ID], kind.Delete(o.ID, 0))
		}
	}
	for _, a := range p.Apps {
		percent := p.VolumeUse(a).Percent
		if _, warned := kind.Object(view, a.ID); percent >= state.NearlyFull && !warned {
			p.ops[a.ID] = append(p.ops[a.ID], kind.Put(a.ID, customers.FullVolume{Account: a.Account, Tenure: a.Tenure, Percent: percent}, nil))
		}
	}
}
