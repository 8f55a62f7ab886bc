// Package neutron learns from OpenStack's Neutron who holds which address. See DESIGN.md.
package neutron

import (
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: source, Commands: &commands{}, New: func(n feature.Node) feature.Parts {
		return newPoller(&n).parts()
	}}
}

func (p *poller) parts() feature.Parts {
	progressTopic, progress := shared.AskSourceProgress.By(p.await)
	checkTopic, check := askCheck.By(p.checkAndSeal)
	return feature.Parts{
		Leading: []feature.Loop{{Name: "poll", Run: p.run}},
		Answers: map[string]fsm.Answerer{progressTopic: progress, checkTopic: check},
		Routes:  routes(),
		Problems: []feature.Problem{{
			Code: "neutron_unread", Severity: fsm.Warning, After: interval,
			Advice: "Known addresses are kept, and abuse reports about this time wait for a person. Check Neutron and the credential.",
			Look:   func(time.Time) string { return p.progress.problem() },
		}},
	}
}
