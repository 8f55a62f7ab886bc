// Package owners remembers who had which VM and address, and when. Whoever reports abuse names an address and a time, and when the report
// arrives, the VM may be sold or gone. The leader writes the history into the replicated state; package tenancy reads it.
package owners

import (
	"encoding/json"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "owners", Describe: describe, New: func(n feature.Node) feature.Parts {
		rec := &recorder{node: n}
		p, overrule := &past{}, &overruler{node: &n}
		inherited, moved := &inheritedBlocks{node: &n, reader: &p.Reader}, &movedAddresses{node: &n}
		return feature.Parts{
			Leading: []feature.Loop{
				{Name: "history", Run: rec.Run}, {Name: "declared addresses", Run: overrule.run}, {Name: "inherited blocks", Run: inherited.run},
				{Name: "moved addresses", Run: moved.run},
			},
			Problems: []feature.Problem{{
				Code: "owners_unrecorded", Severity: fsm.Warning, After: time.Minute,
				Advice: "Ownership changes are not being recorded. Check the leader's log for the cause, and palisade status for a quorum.",
				Look:   func(time.Time) string { return rec.Problem() },
			}, {
				Code: "address_conflict", Severity: fsm.Warning,
				Advice: `The declaration has no effect there. Remove it with "palisade vm set", or correct the platform or billing.`,
				Look:   overrule.problem,
			}, {
				Code: "block_inherited", Severity: fsm.Warning,
				Advice: "Lift the block. If it is meant for the new holder too, add it again first. If the VM has no owner yet, set it.",
				Look:   inherited.problem,
			}, {
				Code: "blocked_address_moved", Severity: fsm.Warning,
				Advice: "If both VMs are one customer's, block the address again. Otherwise block the first VM if that is still needed, or set its owner.",
				Look:   moved.problem,
			}},
			Extras:   feature.Extras{feature.History{Past: p}},
			VMDetail: api.Detail(p.detail),
			Routes: []api.Route{api.Get(
				"/v1/owners", "owners", "Show who had an address or a VM, and when", fsm.ScopeViewer, p.list, wire.CodeAmbiguous,
			)},
			// In an hour, up to one object a second is added. Then the leader joins small ones.
		}
	}}
}

// describe says in "palisade vm show" who had the VM before.
func describe(document json.RawMessage, date func(time.Time) string) (facts []feature.Fact) {
	var of PastOwners
	if json.Unmarshal(document, &of) != nil {
		return nil
	}
	for _, t := range append(of.VM, of.Addresses...) {
		facts = append(facts, feature.Fact{Name: "before", Text: t.Text(date)})
	}
	return facts
}
