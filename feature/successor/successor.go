// Package successor finds VMs that have replaced others. To reinstall a VM, panels delete it and make another one with the same name,
// MAC address or IP address. For the fleet that is a new VM, without blocks, owner and settings. So people are asked whether those of the
// old VM apply to the new one. The hoster can also set that they are transferred without asking. See DESIGN.md.
package successor

import (
	"context"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
)

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "successor", Commands: &commands{}, New: func(n feature.Node) feature.Parts {
		w := &worker{node: n, memory: newMemory()}
		return feature.Parts{
			Loops:   []feature.Loop{{Name: "VMs", Run: func(ctx context.Context) error { return w.memory.run(ctx, &n) }}},
			Leading: []feature.Loop{{Name: "successors", Run: w.run}},
			Problems: []feature.Problem{{
				Code: "vm_successor", Severity: fsm.Warning,
				Advice: "If both VMs belong to the same customer, run palisade successor accept VM to transfer the blocks, owner and settings. Otherwise run palisade successor decline VM.",
				Look:   func(time.Time) string { text, _ := w.open.Load().(string); return text },
			}, {
				Code: "vm_sold_blocked", Severity: fsm.Warning, After: time.Minute, // quotas and abuse cases lift their own blocks
				Advice: "Lift the blocks that were meant for the seller. To keep one, give it a note with palisade block edit.",
				Look:   func(time.Time) string { text, _ := w.sold.Load().(string); return text },
			}, {
				Code: "vm_changed_client", Severity: fsm.Warning,
				Advice: "If the owner is wrong, correct it in the platform or in billing. If both accounts are one customer, run palisade vm set VM --owner ACCOUNT --same-customer. Otherwise run palisade vm set VM --new-customer, which names the filters and blocks on addresses that it ends, and end the rest of what was meant for the former client.",
				Look:   func(time.Time) string { text, _ := w.moved.Load().(string); return text },
			}},
			Routes: w.routes(),
			// An entry can delete old objects and add new ones. The leader counts the new ones while the old ones still exist, so there must be room
			// for both.
		}
	}}
}
