// Package filters enforces the blocks that name where packets come from, and so keep some senders away from one VM, one account or all VMs.
// See DESIGN.md.
package filters

import (
	"cmp"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "peers", Describe: describe, New: func(feature.Node) feature.Parts {
		blocks, sources := newEnforcer(), newOldSources()
		return feature.Parts{
			Restrictions: []restrict.Any{blocks, sources},
			Discarded:    discarded(blocks, sources),
			VMDetail:     api.Detail(detail),
			Problems: []feature.Problem{{
				Code: "sources_pass", Severity: fsm.Warning,
				Advice: "A block keeps senders away from a VM, and this node can't enforce it. " +
					"Filter them inside the VM, or move it to another kind of network.",
				Look: func(now time.Time) string { return cmp.Or(blocks.problem(now), sources.Problem(now)) },
			}},
		}
	}}
}
