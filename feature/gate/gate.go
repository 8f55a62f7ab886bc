// Package gate enforces blocks of kind gate, which protect attacked VMs: connections that the VM has answered pass, new ones pass up to a
// rate, and the rest is discarded. See DESIGN.md.
package gate

import (
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
)

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "gate", New: func(feature.Node) feature.Parts {
		g := newGates(time.Now)
		return feature.Parts{
			Restrictions: []restrict.Any{g},
			Discarded:    g.Discarded,
			Samples:      g.takeLoads,
			Problems: []feature.Problem{{
				Code: "gate_open", Severity: fsm.Warning,
				Advice: "The flood reaches the VM. Limit it (palisade block add VM --direction in --rate 5000pps), or move the VM.",
				Look:   g.Problem,
			}},
		}
	}}
}
