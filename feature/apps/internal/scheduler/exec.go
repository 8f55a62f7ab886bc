package scheduler

import (
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// reconcileExecs ends the execs whose result can't arrive any more, and deletes old ones.
func (p *plan) reconcileExecs() {
	for id, execs := range p.Execs {
		for _, stored := range execs {
			e, place := *stored, p.Places[id]
			switch {
			case !e.Runs():
				if p.Now.Sub(e.Ended) > state.ExecTime {
					p.ops[e.ID] = append(p.ops[e.ID], state.Execs.Delete(e.ID, 0))
				}
				continue
			case p.lostPlace(place) || place.Kept:
				e.Reason = "its replica has ended, or its app host is lost"
			case p.Now.Sub(e.Asked) > state.ExecTime:
				e.Reason = "it has taken more than an hour"
			default:
				continue
			}
			e.Ended = p.Now
			p.ops[e.ID] = append(p.ops[e.ID], e.Put())
		}
	}
}
